package targetinfo

import (
	"fmt"
	"slices"
	"strconv"
	"time"
)

// A Custom is a target of the user's program. sop.Target describes its fields.
type Custom struct {
	Name, Summary string
	Args, Steps   []string
	ArgHelp       []string
	Options       []Option
	Safeguards    []Safeguard
	LeavesStopped bool
	Runbook       *Runbook // nil for a planner
	// Build returns a sop.Procedure, which this package cannot import.
	Build func(Call) (fmt.Stringer, error)
}

// An Option is sop.TargetOption.
type Option struct {
	Name, Help string
	IsSwitch   bool
}

// A Safeguard is sop.TargetSafeguard.
type Safeguard struct{ Name, Risk string }

// A Call is one call of a custom target.
type Call struct {
	Title   string // its name in the journal: the target, its arguments, and its own options
	Args    []string
	Options map[string]string // the target's own that were given
	Began   time.Time
	// These are for a runbook.
	Resume string        // the value of -resume
	Soak   time.Duration // the pause between two members
}

// CustomSafeguards returns the safeguards of all custom targets.
func CustomSafeguards() (all []Safeguard) {
	for _, c := range registered {
		for _, s := range c.Safeguards {
			if !slices.ContainsFunc(all, func(other Safeguard) bool { return other.Name == s.Name }) {
				all = append(all, s)
			}
		}
	}
	return all
}

// HasSubject reports whether the first argument names hosts.
func (c Custom) HasSubject() bool {
	return len(c.Args) > 0 && (c.Args[0] == "HOST" || c.Args[0] == "HOSTS")
}

var registered []Custom

// Register sets the custom targets of this program. It must be called before anything reads them.
func Register(all []Custom) { registered = all }

// Registered returns the custom targets of this program.
func Registered() []Custom { return slices.Clone(registered) }

// CustomNamed returns the custom target with exactly this name.
func CustomNamed(name string) (Custom, bool) {
	i := slices.IndexFunc(registered, func(c Custom) bool { return c.Name == name })
	if i < 0 {
		return Custom{}, false
	}
	return registered[i], true
}

// IsCustomStep reports whether a custom target has declared a step ID.
func IsCustomStep(id string) bool {
	return slices.ContainsFunc(registered, func(c Custom) bool { return slices.Contains(c.Steps, id) })
}

// EnvRegisters is "true" for a child process of a program that has custom targets. The init functions of
// cmd/targets and cmd/etcdtest run before the user's, so they leave its command line to cli.Register.
const EnvRegisters = "ETCDRILL_REGISTERS"

// Registers returns the value of EnvRegisters for a child process of this program.
func Registers() string { return strconv.FormatBool(len(registered) > 0) }

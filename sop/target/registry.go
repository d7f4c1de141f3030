package target

import (
	"slices"
	"strconv"

	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
)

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
func IsCustomStep(id plan.StepID) bool {
	return slices.ContainsFunc(registered, func(c Custom) bool { return slices.Contains(c.Steps, id) })
}

// EnvRegisters is "true" for a child process of a program that has custom targets. The init functions of
// cmd/targets and cmd/etcdtest run before the user's, so they leave its command line to cli.Register.
const EnvRegisters = "ETCDRILL_REGISTERS"

// Registers returns the value of EnvRegisters for a child process of this program.
func Registers() string { return strconv.FormatBool(len(registered) > 0) }

// Safeguards lists every safeguard, by topic. Those of the custom targets come last.
func Safeguards() []safeguard.Declaration {
	all := safeguard.All()
	for _, c := range registered {
		for _, s := range c.Safeguards {
			if !slices.ContainsFunc(all, func(other safeguard.Declaration) bool { return other.Name == s.Name }) {
				all = append(all, safeguard.Declaration{
					Name: s.Name, Topic: "Your own safeguards", Checks: "is declared by your own procedure", Risk: s.Risk,
				})
			}
		}
	}
	return all
}

// Waivable returns the sorted names of the safeguards that -waive can skip.
func Waivable() (names []string) {
	for _, d := range Safeguards() {
		if d.Risk != "" {
			names = append(names, d.Name)
		}
	}
	slices.Sort(names)
	return names
}

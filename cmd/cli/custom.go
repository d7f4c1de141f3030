package cli

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop"
	"github.com/etcdrill/etcdrill/sop/command"
	"github.com/etcdrill/etcdrill/sop/output"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/target"
)

// programWord begins any command line of etcdrill in a program with custom targets: "mage etcdrill status".
// Advice uses it, because the user's magefile may lack the built-in targets, or use their names for others.
const programWord = "etcdrill"

// Register adds procedures of your own to the targets of this program. Call it once, with all of them, from
// an init function of your magefile, and from one of each test package that runs them:
//
//	func init() { cli.Register(ops.Targets...) }
//
// If the command line begins with one of these targets, or with the word etcdrill, Register runs it and exits:
//
//	mage patchHost 10.10.10.11 -plan
//	mage etcdrill scenario:run patch.yml
//
// It does the same in the processes that a lab starts from this program. For any other command line it
// returns. If a declaration is invalid, it prints the error and exits with sop.ExitUsage.
func Register(targets ...sop.Target) {
	registerOrExit(targets)
	line, isOurs := customLine(os.Args[1:])
	runIfOurs(line, isOurs, mageCommand()+" "+programWord)
}

// RegisterWithBuiltIns is Register for a magefile that also imports cmd/targets, without a namespace:
//
//	import (
//		// mage:import
//		_ "github.com/etcdrill/etcdrill/cmd/targets"
//	)
//
//	func init() { cli.RegisterWithBuiltIns(ops.All...) }
//
// It also runs a command line that begins with a built-in target, so "mage addMember HOST -plan" is the same as
// "etcdrill addMember HOST -plan". A line that begins with one of the magefile's own functions is left to Mage.
func RegisterWithBuiltIns(targets ...sop.Target) {
	registerOrExit(targets)
	line, isOurs := customLine(os.Args[1:])
	runIfOurs(line, isOurs || isBuiltInLine(line, askMage), mageCommand())
	printHint(line, "", askMage)
}

func registerOrExit(targets []sop.Target) {
	runHelper()
	if err := register(targets); err != nil {
		fmt.Fprintln(os.Stderr, "Error:", err)
		os.Exit(output.ExitUsage)
	}
}

// runIfOurs runs a command line and exits, if it is for etcdrill or if etcdrill has started this process.
// called is how advice names the program.
func runIfOurs(line []string, isOurs bool, called string) {
	isChild := waitsForRegister() && startedByEtcdrill()
	if !isOurs && !isChild {
		os.Setenv(envMagefile, called)
		return
	}
	if !isChild {
		os.Setenv(envCalled, called)
		if timeout := os.Getenv("MAGEFILE_TIMEOUT"); timeout != "" { // Mage's -t
			line = slices.Concat([]string{"-t=" + timeout}, line)
		}
	}
	os.Args = append(os.Args[:1:1], line...)
	Main()
}

func waitsForRegister() bool { return os.Getenv(target.EnvRegisters) == "true" }

// customLine returns a command line without programWord, and reports whether Register has to run it.
func customLine(args []string) (line []string, isOurs bool) {
	i := firstTarget(args)
	if i == len(args) {
		return args, false
	}
	if strings.EqualFold(args[i], programWord) {
		return slices.Concat(args[:i], args[i+1:]), true
	}
	isCalled := func(c target.Custom) bool { return strings.EqualFold(c.Name, args[i]) }
	return args, slices.ContainsFunc(target.Registered(), isCalled)
}

// firstTarget returns the index of the first word after the options of a compiled magefile.
func firstTarget(args []string) int {
	for i := 0; i < len(args); i++ {
		switch word := args[i]; {
		case word == "-t":
			i++
		case word != "-v" && word != "-h" && !strings.HasPrefix(word, "-t="):
			return i
		}
	}
	return len(args)
}

func register(targets []sop.Target) error {
	if len(target.Registered()) > 0 {
		return errors.New("cli.Register was called twice: pass all targets to one call")
	}
	taken := append(target.All(), target.Target{Name: programWord}, target.Target{Name: "script"})
	var all []target.Custom
	for _, c := range targets {
		if err := cmp.Or(checkDeclaration(c, taken), checkOptions(c), checkSafeguards(c, all)); err != nil {
			return fmt.Errorf("register target %q: %w", c.Name, err)
		}
		if c.Runbook == nil {
			c.Build = customBuilder(c).build
		}
		all = append(all, c)
		taken = append(taken, target.Target{Name: c.Name})
	}
	target.Register(all)
	return nil
}

var (
	targetName   = regexp.MustCompile(`^[a-z][A-Za-z0-9-]+$`)
	argumentName = regexp.MustCompile(`^[A-Z][A-Z0-9_]*$`)
	stepID       = regexp.MustCompile(`^[a-z][a-z0-9-]*$`)
)

func checkDeclaration(c target.Custom, taken []target.Target) error {
	if other, err := command.Find(c.Name, taken); err == nil {
		return fmt.Errorf("the name is taken by %s: choose one that differs in more than case and punctuation",
			other.Name)
	}
	switch {
	case !targetName.MatchString(c.Name):
		return errors.New("a name has two or more letters, digits or hyphens, and begins with a lower-case letter")
	case c.Summary == "":
		return errors.New("its Summary is empty: say what it does, for the help")
	case c.Build == nil:
		return errors.New("its Build is nil: set it to a function that returns the procedure")
	case c.Runbook != nil && c.Runbook.Mistake != nil:
		return c.Runbook.Mistake
	case c.Runbook == nil && len(c.Steps) == 0:
		return errors.New("its Steps are empty: list the IDs of its steps, so that faults can name them")
	case c.LeavesStopped && !c.HasSubject():
		return errors.New("with LeavesStopped, the first argument must be HOST or HOSTS")
	}
	for _, name := range c.Args {
		if !argumentName.MatchString(name) {
			return fmt.Errorf("argument %q is invalid: write one word in capitals, such as HOST", name)
		}
	}
	for _, id := range c.Steps {
		if !stepID.MatchString(string(id)) {
			return fmt.Errorf("step ID %q is invalid: write lower-case words with hyphens, such as hand-over", id)
		}
	}
	return nil
}

func checkOptions(c target.Custom) error {
	everyProcedure, _ := command.Find("removeMember", target.All()) // it has the options of a custom target
	taken := []string{"help"}
	if c.Runbook != nil {
		taken = append(taken, "resume", "soak")
	}
	for _, f := range everyProcedure.Flags {
		taken = append(taken, strings.ToLower(f.Name))
	}
	for _, o := range c.Options {
		switch {
		case !targetName.MatchString(o.Name):
			return fmt.Errorf("option %q is invalid: write a word without the dash, such as ticket", o.Name)
		case slices.Contains(taken, strings.ToLower(o.Name)):
			return fmt.Errorf("the target has an option -%s already: choose another name", o.Name)
		}
		taken = append(taken, strings.ToLower(o.Name))
	}
	return nil
}

// checkSafeguards lets targets share a safeguard, if they agree on whether it can be waived.
func checkSafeguards(c target.Custom, others []target.Custom) error {
	for _, s := range c.Safeguards {
		isBuiltIn := safeguard.Named(s.Name).Name != ""
		switch {
		case !stepID.MatchString(s.Name):
			return fmt.Errorf("safeguard name %q is invalid: write lower-case words with hyphens, such as not-primary", s.Name)
		case isBuiltIn:
			return fmt.Errorf("%s is a built-in safeguard: choose another name", s.Name)
		}
		contradicts := func(o target.OwnSafeguard) bool { return o.Name == s.Name && (o.Risk == "") != (s.Risk == "") }
		for _, other := range others {
			if slices.ContainsFunc(other.Safeguards, contradicts) {
				return fmt.Errorf("safeguard %s has a Risk in only one of this target and %s: "+
					"give it one in both, or use two names", s.Name, other.Name)
			}
		}
	}
	return nil
}

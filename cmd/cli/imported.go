package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/etcdrill/etcdrill/sop/command"
	"github.com/etcdrill/etcdrill/sop/interrupt"
	"github.com/etcdrill/etcdrill/sop/output"
	"github.com/etcdrill/etcdrill/sop/target"
)

// In a magefile that imports cmd/targets, the command line and the process belong to the user.
// So each call runs in a child process of the same binary, which InitImported turns into the
// etcdrill program. Labs and rehearsals start the binary in the same way.

// InitImported is Init for package targets. It returns unless etcdrill started this process, or the
// command line asks for help in the namespace of the imported targets.
func InitImported() {
	runHelper()
	switch {
	case !startedByEtcdrill():
		adaptNamespacedLine()
	case !waitsForRegister():
		Main()
	}
}

func startedByEtcdrill() bool {
	self, _ := os.Executable()
	// A script in a lab inherits the variable, and may call the user's own Mage targets.
	byMage := interrupt.Program(os.Getppid()) == "mage" && filepath.Base(self) != "mage"
	return os.Getenv(envCalled) != "" && !byMage
}

// childEnvironment makes a child process of this binary run as etcdrill. called is how its advice names the program.
func childEnvironment(called string) []string {
	return append(os.Environ(), envCalled+"="+called, target.EnvRegisters+"="+target.Registers())
}

// MageImported is Mage for package targets.
func MageImported(ctx context.Context, target string, params ...any) error {
	c, err := command.Bind(target, params...)
	if err != nil {
		return err
	}
	called, err := checkTyped(c, os.Args[1:])
	if err != nil {
		return exit(output.ExitUsage, err)
	}
	words := append([]string{c.Target}, c.Args...)
	for _, name := range slices.Sorted(maps.Keys(c.Flags)) {
		words = append(words, "-"+name+"="+c.Flags[name])
	}
	return runChild(ctx, called, words)
}

// RunImported runs a command line for package targets.
func RunImported(ctx context.Context, words []string) error { return runChild(ctx, "etcdrill", words) }

// mageCommand is how the user calls their own magefile.
func mageCommand() string {
	if interrupt.Program(os.Getppid()) != "mage" {
		return command.Quoted(os.Args[0])
	}
	if _, err := exec.LookPath("mage"); err == nil {
		return "mage"
	}
	return "go tool mage"
}

// checkTyped checks the part of the user's command line that Mage has not read when it makes a
// call, so that "createCluster -clean false" is refused before it runs. It returns how advice
// names the program, with the namespace that the targets were imported into.
func checkTyped(c command.Call, args []string) (called string, err error) {
	targets := target.All()
	t, _ := command.Find(c.Target, targets) // Bind has found it
	called = "etcdrill"
	for i, word := range args {
		var line []string
		switch at := len(word) - len(t.Name); {
		case at >= 0 && strings.EqualFold(word[at:], t.Name) && (at == 0 || word[at-1] == ':'):
			called = strings.TrimSpace(mageCommand() + " " + word[:at])
			line = slices.Concat([]string{t.Name}, args[i+1:])
		case i+1 < len(args) && !strings.HasPrefix(args[i+1], "-") && strings.HasPrefix(word, "-"):
			// Under an alias the target's name is not there, but its last flag is.
			if f, ok := command.FindFlag(t, word); ok && f.Type == "bool" && c.Has(f.Name) {
				line = slices.Concat([]string{t.Name}, c.Args, args[i:])
			}
		}
		if t.Alone && line != nil {
			if err := command.Check(line, targets); err != nil {
				return "", err
			}
		}
	}
	return called, nil
}

// checkOptionsPassed refuses a request from a Mage function, if it lacks an option that the user has typed.
func checkOptionsPassed(request command.Request, typed []string) error {
	inventory := cmp.Or(request.Inventory, os.Getenv(envInventory))
	for _, c := range request.Calls {
		if option := command.LostOption(c, inventory, typed[firstTarget(typed):]); option != "" {
			return fmt.Errorf("%s was not run, because Mage does not pass %s to it.\n%s", c.Target, option, adviceForLostOption(c, option))
		}
	}
	return nil
}

func adviceForLostOption(c command.Call, option string) string {
	switch strings.TrimLeft(option, "-") {
	case "h", "help":
		return "For the help of your function, run mage -h FUNCTION"
	case "i", "inventory-file":
		return "For your own function, choose the inventory with INVENTORY=FILE"
	}
	if _, isOurs := command.FindFlag(target.Named(c.Target), option); !isOurs {
		return "Call " + c.Target + " itself, as the first and only target; for a dry run, add -plan"
	}
	return fmt.Sprintf("Call %s itself, as the first and only target. Or give your function a parameter for %s, "+
		"and pass the option to each targets.Run", c.Target, option)
}

// runChild runs a command line in a child process. called is how advice names the program.
func runChild(ctx context.Context, called string, words []string) error {
	request, err := command.ReadTyped(words, target.All())
	if err != nil {
		return exit(output.ExitUsage, err)
	}
	if err := checkOptionsPassed(request, os.Args[1:]); err != nil {
		return exit(output.ExitUsage, err)
	}
	self, err := os.Executable()
	if err != nil {
		return failed(err)
	}
	target := request.Calls[0].Target
	if !slices.Contains(unattended, target) {
		var stop context.CancelFunc
		ctx, stop = interrupt.Context(ctx, io.Discard, orphaned()) // the child reports it
		defer stop()
	}
	child := exec.CommandContext(ctx, self, request.Words...)
	child.Env = childEnvironment(cmp.Or(os.Getenv(envMagefile), called))
	if request.Inventory != "" {
		child.Env = append(child.Env, envInventory+"="+request.Inventory)
	}
	child.Stdin, child.Stdout, child.Stderr = os.Stdin, os.Stdout, os.Stderr
	child.Cancel = func() error { return child.Process.Signal(syscall.SIGTERM) }
	err = child.Run()
	if e, ok := errors.AsType[*exec.ExitError](err); ok {
		status := e.ExitCode()
		if w, ok := e.Sys().(syscall.WaitStatus); ok && w.Signaled() {
			status = 128 + int(w.Signal())
		}
		return exitf(status, "%s exited with status %d", target, status)
	}
	return failed(err)
}

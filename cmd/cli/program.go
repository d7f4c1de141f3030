package cli

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"golang.org/x/term"

	"github.com/etcdrill/etcdrill/cmd/internal/screen"
	"github.com/etcdrill/etcdrill/lab/container"
	"github.com/etcdrill/etcdrill/sop/command"
	"github.com/etcdrill/etcdrill/sop/interrupt"
	"github.com/etcdrill/etcdrill/sop/output"
	"github.com/etcdrill/etcdrill/sop/target"
)

// The environment variables that are read, apart from the test hooks.
const (
	envInventory = "INVENTORY"
	envCluster   = "CLUSTER"
	envUser      = "ETCDCTL_USER"
	envPassword  = "ETCDCTL_PASSWORD"
	envCA        = "ETCDCTL_CACERT"
	envCert      = "ETCDCTL_CERT"
	envKey       = "ETCDCTL_KEY"
	envEtcd      = "ETCDRILL_ETCD"
	envDocker    = "DOCKER_HOST"
	envInside    = "ETCDRILL_INSIDE"     // control socket of the lab that this process runs in
	envCalled    = "ETCDRILL_CALLED"     // how the user called the process outside that lab
	envMagefile  = "ETCDRILL_MAGEFILE"   // how the user calls any target of a magefile that has called Register
	envCallerNet = "ETCDRILL_CALLER_NET" // network namespace of the process that has entered the lab for this one
)

// A Program is one run of etcdrill: its command line and its standard streams.
type Program struct {
	// Args is the command line, with the program's name first. Advice repeats it.
	Args           []string
	Stdin          io.Reader
	Stdout, Stderr io.Writer
}

// Current is the Program that this process is.
func Current() Program {
	return Program{Args: os.Args, Stdin: os.Stdin, Stdout: os.Stdout, Stderr: os.Stderr}
}

// Mage runs a target with the parameters of its Mage function; see command.Bind.
func Mage(ctx context.Context, target string, params ...any) error {
	c, err := command.Bind(target, params...)
	if err != nil {
		return err
	}
	return Current().Run(ctx, c)
}

// Run carries out one call. ExitStatus gives the exit status for its error.
func (p Program) Run(ctx context.Context, c command.Call) error {
	ctx = container.WithEngine(ctx, os.Getenv(envDocker))
	isProcedure := target.Named(c.Target).IsProcedure()
	if isProcedure {
		p.Stderr = screen.Open(p.Stderr) // all that is printed during a run must pass the live list
	}
	if !slices.Contains(unattended, c.Target) {
		var stop context.CancelFunc
		ctx, stop = interrupt.Context(ctx, p.Stderr, orphaned())
		defer stop()
	}
	ctx, err := withOwnEtcds(ctx, c)
	if err != nil {
		return exitf(output.ExitUsage, "%s: %w", envEtcd, err)
	}
	if err := enterProjectDir(c); err != nil {
		return failed(err)
	}
	if run, ok := handlers[c.Target]; ok {
		return run(p, ctx, c)
	}
	if isProcedure {
		return p.perform(ctx, c)
	}
	return exitf(output.ExitUsage, "unknown target %q", c.Target)
}

// unattended targets have nothing to stop in order, and go on when their parent process
// exits: a cleanup that a script leaves running must finish.
var unattended = []string{"lab:down", "lab:heal", "lab:list", "lab:doctor", "scenario:list", "test", "lint", "check"}

// handlers carry out the targets that are more than, or other than, a procedure.
var handlers = map[string]func(Program, context.Context, command.Call) error{
	"status":           Program.status,
	"capture":          Program.capture,
	"history":          Program.history,
	"alarm:list":       Program.alarmList,
	"clientEnv":        Program.clientEnv,
	"inventory:check":  Program.inventoryCheck,
	"inventory:init":   Program.inventoryInit,
	"sudoers":          Program.sudoers,
	"rehearse":         Program.drill,
	"fault:list":       Program.faultList,
	"lab:up":           Program.labUp,
	"lab:shell":        Program.labShell,
	"lab:exec":         Program.labExec,
	"lab:fault":        Program.labFault,
	"lab:logs":         Program.labLogs,
	"lab:down":         Program.labDown,
	"lab:list":         Program.labList,
	"lab:doctor":       Program.labDoctor,
	"lab:heal":         Program.labHeal,
	"scenario:run":     Program.scenarioRun,
	"scenario:explore": Program.scenarioExplore,
	"scenario:init":    Program.scenarioInit,
	"scenario:mutants": Program.scenarioMutants,
	"scenario:list":    Program.scenarioList,
	"scenario:report":  Program.scenarioReport,
	"scenario:check":   Program.scenarioCheck,
	"bench":            Program.bench,
	"help":             Program.help,
	"version":          Program.version,
	"completion":       Program.completion,
	"test":             Program.test,
	"lint":             Program.lint,
	"check":            Program.check,
}

// orphaned is closed when the parent process has exited. Inside a lab, the lab
// watches for that.
func orphaned() <-chan struct{} {
	if os.Getenv(envInside) != "" {
		return nil
	}
	return interrupt.Orphaned()
}

// name is how the user calls this program.
func (p Program) name() string {
	if c := os.Getenv(envCalled); c != "" {
		return c
	}
	if interrupt.Program(os.Getppid()) == "mage" {
		return "go tool mage"
	}
	return command.Quoted(p.Args[0])
}

// prefix is what to type before a target to run it on the same cluster.
func (p Program) prefix() string {
	var b strings.Builder
	for _, name := range []string{envInventory, envCluster} {
		if v := os.Getenv(name); v != "" {
			fmt.Fprintf(&b, "%s=%s ", name, command.Quoted(v))
		}
	}
	return b.String() + p.called()
}

// called is what the user types before a target. After the namespace of imported
// targets, as in "mage etcd:", there is no space.
func (p Program) called() string {
	name := p.name()
	if strings.HasSuffix(name, ":") {
		return name
	}
	return name + " "
}

func (p Program) printJSON(v any) error { return json.NewEncoder(p.Stdout).Encode(v) }

func isTerminal(stream any) bool {
	f, ok := stream.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"os"
	"os/signal"
	"runtime/debug"
	"slices"
	"strconv"

	"github.com/etcdrill/etcdrill/cmd/internal/manual"
	"github.com/etcdrill/etcdrill/lab/container"
	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/sop/command"
	"github.com/etcdrill/etcdrill/sop/output"
	"github.com/etcdrill/etcdrill/sop/target"
)

// Main is the whole etcdrill program. It runs the command line of this process and exits.
func Main() {
	request := start()
	log.SetFlags(0)
	if !request.Verbose {
		log.SetOutput(io.Discard) // as under Mage
	}
	os.Exit(Current().runAll(request))
}

// Init must run before a front end other than Main reads the command line. It rewrites os.Args
// in canonical form. It does not return in three cases: this is a helper process of a lab or of
// shell completion, the command line is wrong, or the call is about an embedded lab's cluster
// and has been run inside that lab.
func Init() { start() }

// start is Init, and returns what the command line asks for.
func start() command.Request {
	runHelper()
	targets := target.All()
	if asked, err := manual.Complete(os.Stdout, os.Args[1:], offeredTargets()); asked {
		os.Exit(ExitStatus(err))
	}
	request, err := command.ReadTyped(append(mageOptions(), os.Args[1:]...), targets)
	if err != nil {
		fmt.Fprintln(os.Stderr, command.WithHelp(err, Current().called()))
		os.Exit(output.ExitUsage)
	}
	os.Args = append(os.Args[:1:1], request.Words...)
	selectInventory(request)
	for name, value := range container.Environment() {
		os.Setenv(name, value)
	}
	first := request.Calls[0]
	if t, _ := command.Find(first.Target, targets); t.Site && !first.Bool("rehearse") {
		Current().enterLab()
	}
	return request
}

// selectInventory applies -i. From then on it is INVENTORY, which child processes inherit and advice repeats.
func selectInventory(request command.Request) {
	if request.Inventory != "" {
		os.Setenv(envInventory, request.Inventory)
	}
}

// runHelper does not return if a lab started this binary as one of its own programs.
func runHelper() {
	embedded.Main(os.Args)
	runEtcdTool()
	if status, ran := rig.RunTool(context.Background(), os.Args, os.Environ()); ran {
		os.Exit(status)
	}
}

// mageOptions are the options that Mage also reads from the environment, and that must
// keep a target from running.
func mageOptions() (options []string) {
	if on, _ := strconv.ParseBool(os.Getenv("MAGEFILE_LIST")); on {
		options = append(options, "-l")
	}
	if on, _ := strconv.ParseBool(os.Getenv("MAGEFILE_HELP")); on {
		options = append(options, "-h")
	}
	return options
}

// runAll runs the calls of a request up to the first that fails, and returns the exit status.
func (p Program) runAll(request command.Request) (status int) {
	// Go exits with status 2 after a panic, which scripts would read as a usage error, with nothing changed.
	defer func() {
		switch r := recover().(type) {
		case nil:
			return
		case customPanic:
			fmt.Fprintf(p.Stderr, "Error: %s\nNo change was rolled back. Correct the code, and run the same command again.\n"+
				"To check the cluster: %sstatus\n", r, p.prefix())
		default:
			fmt.Fprintf(p.Stderr, "Error: internal error: %v\n%s", r, debug.Stack())
		}
		status = output.ExitFailed
	}()
	ctx := context.Background()
	if request.Timeout != 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, request.Timeout)
		defer cancel()
	}
	for _, c := range request.Calls {
		err := p.runInterruptibly(ctx, c)
		if err == nil {
			continue
		}
		if !errors.As(err, new(reportedError)) {
			fmt.Fprintln(p.Stderr, "Error:", err)
		}
		if errors.Is(ctx.Err(), context.DeadlineExceeded) {
			fmt.Fprintf(p.Stderr, "stopped by the timeout -t=%s\n", request.Timeout)
			return output.ExitFailed // as under Mage
		}
		return ExitStatus(err)
	}
	return output.ExitOK
}

// runInterruptibly is Run, but the first Ctrl-C also cancels an unattended target, as under Mage.
func (p Program) runInterruptibly(ctx context.Context, c command.Call) error {
	if slices.Contains(unattended, c.Target) {
		var stop context.CancelFunc
		ctx, stop = signal.NotifyContext(ctx, os.Interrupt)
		defer stop()
		context.AfterFunc(ctx, stop)
	}
	return p.Run(ctx, c)
}

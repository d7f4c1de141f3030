package cli

import (
	"context"
	"fmt"
	"io"
	"log"
	"os"
	"runtime/debug"

	"github.com/etcdrill/etcdrill/sop"
	"github.com/etcdrill/etcdrill/sop/command"
)

// Main is the whole etcdrill program. It runs the command line of this process and exits.
func Main() {
	Init()
	log.SetOutput(io.Discard) // libraries log there; mage discards it too
	p := Current()
	calls, _ := command.Parse(p.Args[1:], command.Targets()) // Init has checked it
	if len(calls) == 0 {
		for _, t := range command.Targets() {
			fmt.Fprintf(p.Stdout, "  %-18s %s\n", t.Name, t.Help)
		}
	}
	os.Exit(p.runAll(context.Background(), calls))
}

// runAll runs calls up to the first that fails, and returns the exit status.
func (p Program) runAll(ctx context.Context, calls []command.Call) (status int) {
	// Go exits with status 2 after a panic, which would tell scripts that nothing was changed.
	defer func() {
		if r := recover(); r != nil {
			fmt.Fprintf(p.Stderr, "Error: internal error: %v\n%s", r, debug.Stack())
			status = sop.ExitFailed
		}
	}()
	for _, c := range calls {
		if err := p.Run(ctx, c); err != nil {
			fmt.Fprintln(p.Stderr, "Error:", err)
			return ExitStatus(err)
		}
	}
	return sop.ExitOK
}

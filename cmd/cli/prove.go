package cli

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/etcdrill/etcdrill/lab/throwaway"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/command"
	"github.com/etcdrill/etcdrill/sop/output"
	"github.com/etcdrill/etcdrill/sop/state/snapshotfile"
)

// provesExistingFile reports whether a call only proves a backup. That needs no inventory and no cluster.
func provesExistingFile(c command.Call) bool {
	if c.Target != string(advice.TargetSnapshot) || !c.Bool("prove") {
		return false
	}
	info, err := os.Stat(c.Args[0])
	return err == nil && !info.IsDir()
}

func (p Program) proveFile(ctx context.Context, c command.Call) error {
	file := c.Args[0]
	for _, flag := range []string{"plan", "rehearse", "keep"} {
		if c.Has(flag) {
			return exitf(output.ExitUsage, "%s exists, so -prove only restores it on this host; leave out -%s", file, flag)
		}
	}
	fmt.Fprintf(p.Stderr, "%s exists, so it is restored on this host, and no new snapshot is saved\n", file)
	proof, err := snapshotfile.Prove(ctx, file, throwaway.Restore, time.Now())
	if c.Bool("json") && !proof.Time.IsZero() {
		if unprinted := p.printJSON(proof); err == nil {
			return failed(unprinted)
		}
	}
	if err != nil {
		return failed(fmt.Errorf("%s is not proven: %w", file, err))
	}
	_, err = fmt.Fprintf(p.Stdout, "%s is %s\n", file, proof)
	return failed(err)
}

package cli

import (
	"context"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/command"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure"
	"github.com/etcdrill/etcdrill/sop/runbook"
	"github.com/etcdrill/etcdrill/sop/target"
	"github.com/etcdrill/etcdrill/sop/target/builder"
)

// accessOf returns what a real run of a procedure needs on the hosts.
func accessOf(c command.Call) access {
	declared := target.Named(c.Target).Access
	if declared == nil {
		return access{}
	}
	switch declared(c) {
	case target.AddsHosts:
		return access{newHosts: strings.Split(c.Args[len(c.Args)-1], ",")}
	case target.ReadsHosts:
		return readHosts()
	case target.ReadsData:
		return access{root: true}
	}
	return access{}
}

// build returns the procedure of the session's call. A lab does not pause between members unless -soak says so.
func (s *session) build(ctx context.Context) (plan.Procedure, error) {
	soak := plan.Soak
	if s.inLab {
		soak = 0
	}
	p, err := builder.ForRun(ctx, s.site.Observer(), s.call, s.began, soak, s.Stderr)
	if call, isApply := p.(procedure.Apply); isApply {
		return runbook.ForApply(call), nil
	}
	return p, err
}

// waived are the safeguards that a call skips.
func waived(c command.Call) []string {
	names := c.List("waive")
	if c.Text("stale") == "ignore" && !slices.Contains(names, "stale-clients") {
		names = append(names, "stale-clients")
	}
	return names
}

package cli

import (
	"context"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/targetinfo"
	"github.com/etcdrill/etcdrill/sop/command"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/target/builder"
)

// infoOf returns the help, the flag check and the access of a call's target. It is empty for an unknown target.
func infoOf(c command.Call) targetinfo.Info {
	for _, t := range command.Targets() {
		if t.Name == c.Target {
			return targetinfo.Of(t)
		}
	}
	return targetinfo.Info{}
}

// accessOf returns what a real run of a procedure needs on the hosts.
func accessOf(c command.Call) access {
	declared := infoOf(c).Access
	if declared == nil {
		return access{}
	}
	switch declared(c) {
	case targetinfo.AddsHosts:
		return access{newHosts: strings.Split(c.Args[len(c.Args)-1], ",")}
	case targetinfo.ReadsHosts:
		return readHosts()
	case targetinfo.ReadsData:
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
	return builder.ForRun(ctx, s.site.Observer(), s.call, s.began, soak, s.Stderr)
}

// waived are the safeguards that a call skips.
func waived(c command.Call) []string {
	names := c.List("waive")
	if c.Text("stale") == "ignore" && !slices.Contains(names, "stale-clients") {
		names = append(names, "stale-clients")
	}
	return names
}

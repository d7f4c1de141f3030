package rehearse

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/scenarios/execute"
	"github.com/etcdrill/etcdrill/scenarios/judge"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A twin may lack the state that maintenance procedures act on: history to compact, clients
// that log in, a CA that is being retired or, without a capture, an alarm. It is given that
// state first, as far as possible. The report lists what could not be reproduced.

// maxTwinRevisions is the maximum number of revisions that are written to a twin for compaction.
const maxTwinRevisions = 1000

// planCompaction decides how many revisions the twin writes and compacts. It needs revisions of its own,
// because a restore keeps no history.
func (rh *rehearsal) planCompaction(call []string, spec RehearseSpec) error {
	discarded, err := discardedRevisions(call, spec.Revision)
	if err != nil {
		return err
	}
	rh.revisions = int(min(max(discarded, 1), maxTwinRevisions))
	rh.Limits = append(rh.Limits, "how long compacting production's history takes: the twin compacts "+
		textfmt.Pluralize(rh.revisions, "revision")+" and keeps everything after that")
	return nil
}

// discardedRevisions returns how many revisions a compaction discards in production, at most. The latest
// revision is 0 if it is not known.
func discardedRevisions(args []string, latest int64) (int64, error) {
	isLatestKnown := latest > 0
	if revision, isSet := numberFlag(args, "revision"); isSet {
		if isLatestKnown && revision > latest {
			return 0, fmt.Errorf("production's latest revision is %d, so revision %d does not exist yet", latest, revision)
		}
		return revision, nil
	}
	if keep, isSet := numberFlag(args, "keep"); isSet && isLatestKnown {
		return latest - keep, nil
	}
	return maxTwinRevisions, nil
}

// numberFlag returns the value of -NAME=NUMBER.
func numberFlag(args []string, name string) (value int64, isSet bool) {
	for _, word := range args {
		if text, found := strings.CutPrefix(word, "-"+name+"="); found {
			value, err := strconv.ParseInt(text, 10, 64)
			return value, err == nil
		}
	}
	return 0, false
}

// withHistory first writes revisions, and makes the command compact exactly those.
func (rh *rehearsal) withHistory(call []string, _ *execute.Executor, main *execute.Invocation) []execute.Step {
	var lastWritten int64
	write := func(ctx context.Context, ex *execute.Executor) (err error) {
		lastWritten, err = writeRevisions(ctx, ex, rh.revisions)
		return err
	}
	main.Args = nil
	main.LateArgs = func() []string {
		return append(withoutFlags(call, "revision", "keep"), fmt.Sprintf("-revision=%d", lastWritten))
	}
	return []execute.Step{execute.Action{Name: "write a history to compact", Do: write}}
}

// withEarlierPhases runs the phases of a CA rotation that precede the rehearsed one.
func (rh *rehearsal) withEarlierPhases(call []string, _ *execute.Executor, main *execute.Invocation) []execute.Step {
	phase := judge.CAPhase(call)
	if phase == "" || rh.hasCAPhase {
		return nil // an earlier step of the same list has begun the rotation
	}
	rh.hasCAPhase = true
	main.Args = rig.WithWaivers(main.Args, "unknown-clients")
	trust := execute.Invocation{Command: "rotateCerts -ca=trust"}
	sign := execute.Invocation{Command: "rotateCerts -ca=sign -waive=unknown-clients -reason=rehearsal"}
	switch phase {
	case view.Sign, view.Abandon:
		return []execute.Step{trust}
	case view.Retire:
		return []execute.Step{trust, sign}
	}
	return nil
}

func (rh *rehearsal) withoutGapLimit(_ []string, _ *execute.Executor, main *execute.Invocation) []execute.Step {
	main.LimitGaps = false // an alarm blocks all writes
	return nil
}

// leavesStopped makes the final checks skip the members that the command stops.
func (rh *rehearsal) leavesStopped(_ []string, _ *execute.Executor, main *execute.Invocation) []execute.Step {
	main.Check = func(ctx context.Context, ex *execute.Executor, _ rig.Outcome) error {
		stopped, err := ex.Fill(ctx, hostsLeftStopped(rh.calls()))
		if len(stopped) > 0 {
			ex.ExpectStopped(stopped)
		}
		return err
	}
	return nil
}

// hostsLeftStopped returns the hosts whose members some calls stop, unless a later one starts or removes them.
func hostsLeftStopped(calls [][]string) (stopped []string) {
	for _, call := range calls {
		var named []string
		if len(call) > 1 {
			named = strings.Split(call[1], ",")
		}
		switch call[0] {
		case "stopMember":
			stopped = append(stopped, named...)
		case "startMember", "repairMember", "removeMember", "replaceMember":
			stopped = slices.DeleteFunc(stopped, func(host string) bool { return slices.Contains(named, host) })
		case "startCluster":
			stopped = nil
		default:
			stopped = append(stopped, scenario.HostsLeftStopped(call)...)
		}
	}
	return stopped
}

// removeClientEnv removes etcdctl's environment file from the members' hosts.
func removeClientEnv(ctx context.Context, ex *execute.Executor) error {
	for _, h := range ex.Members {
		if err := ex.Rig.Backend.Host(h).Do(ctx, host.RemoveFile{Path: config.EnvPath}); err != nil {
			return fmt.Errorf("remove etcdctl's environment from %s: %w", h, err)
		}
	}
	return nil
}

// writeRevisions writes one key n times and returns the last revision.
func writeRevisions(ctx context.Context, ex *execute.Executor, n int) (revision int64, err error) {
	etcd, err := ex.Rig.Client(ctx, ex.Members[0])
	if err != nil {
		return 0, err
	}
	defer etcd.Close()
	for i := range n {
		r, err := etcd.Put(ctx, "/etcdrill/past", fmt.Sprintf("%d %s", i, strings.Repeat("x", 200)))
		if err != nil {
			return 0, fmt.Errorf("write a history: %w", err)
		}
		revision = r.Header.Revision
	}
	return revision, nil
}

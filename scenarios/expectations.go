package scenarios

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdrill/etcdrill/lab/check"
	"github.com/etcdrill/etcdrill/lab/embedded"
)

// The names of checks that are neither checkers nor inspections.
const (
	recoversCheck  = "cluster-recovers"
	writeGapCheck  = "max-write-gap"
	inventoryCheck = "inventory-agrees"
)

// checkNames are the checks that a scenario may make.
func (s Scenario) checkNames() []string {
	names := []string{recoversCheck, inventoryCheck, quorumCheck}
	for _, c := range slices.Concat(check.ForLoad(check.Evidence{}), check.ForOperators(check.Evidence{Operators: make([]check.Operator, 1)}),
		[]check.Checker{check.Watches(), check.Leases(), check.Available()}) {
		names = append(names, c.Name)
	}
	for _, i := range append(standing(), s.Inspections...) {
		names = append(names, i.Name)
	}
	if s.restartsAtEnd() {
		names = append(names, restartCheck)
	}
	if s.Start.Postgres != nil {
		names = append(names, s.extras.postgresLimits.checkNames()...)
	}
	if s.extras.workload != "" {
		names = append(names, workloadCheck)
	}
	if s.extras.maxWriteGap > 0 {
		names = append(names, writeGapCheck)
	}
	return names
}

// A memberKind selects members, and is the name of their check.
type memberKind string

const (
	allMembers memberKind = "members"
	onlyVoters memberKind = "voters"
)

func memberCount(which memberKind, want int) Inspection {
	return Inspection{string(which), func(ctx context.Context, ev *evidence) error {
		hosts, err := ev.memberHosts(ctx, which)
		if err == nil && len(hosts) != want {
			err = fmt.Errorf("expected %d, found %d: %s", want, len(hosts), strings.Join(hosts, ", "))
		}
		return err
	}}
}

func membersOn(which memberKind, want []string) Inspection {
	return Inspection{string(which), func(ctx context.Context, ev *evidence) error {
		var inLab []string
		for _, h := range want {
			inLab = append(inLab, ev.rig.backend.Here(h))
		}
		slices.Sort(inLab)
		hosts, err := ev.memberHosts(ctx, which)
		if err == nil && !slices.Equal(hosts, inLab) {
			err = fmt.Errorf("expected %s; found %s", strings.Join(inLab, ", "), strings.Join(hosts, ", "))
		}
		return err
	}}
}

// memberHosts returns the sorted hosts of the member list that a quorum confirms. A member
// on no host of the lab is listed with its peer URL.
func (ev *evidence) memberHosts(ctx context.Context, which memberKind) (hosts []string, err error) {
	if len(ev.intended) == 0 {
		return nil, nil // there is no cluster
	}
	members, err := ev.confirmedMembers(ctx)
	for _, m := range members {
		if which == onlyVoters && m.IsLearner {
			continue
		}
		name := strings.Join(m.PeerURLs, ",")
		for _, h := range ev.rig.backend.Hosts() {
			if peer, err := ev.rig.peerURL(h); err == nil && slices.Contains(m.PeerURLs, peer) {
				name = h
			}
		}
		hosts = append(hosts, name)
	}
	slices.Sort(hosts)
	return hosts, err
}

func (ev *evidence) confirmedMembers(ctx context.Context) ([]*pb.Member, error) {
	ctx, stop := context.WithTimeout(ctx, outage)
	defer stop()
	dial, err := ev.rig.Dial(embedded.Client)
	if err != nil {
		return nil, err
	}
	for {
		for _, h := range slices.Concat(ev.intended, ev.rig.backend.Hosts()) {
			url, err := ev.rig.clientURL(h)
			if err != nil {
				return nil, err
			}
			if list, err := memberList(ctx, dial, url); err == nil {
				return list.Members, nil
			}
		}
		if pause(ctx, 100*time.Millisecond) != nil {
			return nil, errors.New("no member returns a member list that a quorum confirms")
		}
	}
}

func (ev *evidence) hasLearner(ctx context.Context) bool {
	members, _ := ev.confirmedMembers(ctx) // cluster-recovers reports an error
	return slices.ContainsFunc(members, func(m *pb.Member) bool { return m.IsLearner })
}

// acceptVoters is for a change of members that stopped halfway, as the scenario expected.
// The checks then apply to the voters that there are.
func (ev *evidence) acceptVoters(ctx context.Context) {
	if voters, err := ev.memberHosts(ctx, onlyVoters); err == nil { // else cluster-recovers fails
		ev.becomes(voters)
	}
	ev.halfway = true
}

// checkWriteGap measures from the start of the main command to the end of the load, because
// a gap may outlast the command.
func (ev *evidence) checkWriteGap(ctx context.Context, began time.Time, limit time.Duration) {
	if began.IsZero() || ev.history == nil {
		return // the run has failed before
	}
	var err error
	if gap := gapIn(ev.history, window{began, ev.history.Base.Add(ev.history.End())}).Longest; gap > limit {
		err = fmt.Errorf("writes paused for %v, and the limit is %v", gap.Round(time.Millisecond), limit)
	}
	ev.record(ctx, writeGapCheck, err)
}

// expected reports whether a finding is a violation that the scenario expects.
func (s *Summary) expected(f Finding) bool {
	return f.Verdict == Violation && slices.Contains(s.ExpectedViolations, f.Checker)
}

// requireViolations fails a run in which an expected violation did not occur.
func (s *Summary) requireViolations() {
	if s.Verdict != Pass {
		return
	}
	for _, name := range s.ExpectedViolations {
		if !slices.ContainsFunc(s.Checks, func(f Finding) bool { return f.Checker == name && f.Verdict == Violation }) {
			s.blame(Violation, "the check %s was expected to fail, and did not", name)
		}
	}
}

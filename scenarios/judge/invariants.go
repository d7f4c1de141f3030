package judge

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/scenarios/judge/rules"
	"github.com/etcdrill/etcdrill/scenarios/moment"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/plan"
)

// SnapshotSaved checks that an admin host has a snapshot.
func SnapshotSaved(_ context.Context, ev *Evidence, _ moment.Moment, _ string) error {
	for _, dir := range []string{ev.Rig.State(), filepath.Join(ev.Rig.Backend.Dir(), "elsewhere", ".etcdrill")} {
		all, err := filepath.Glob(filepath.Join(dir, "snapshots", "*.db"))
		if err != nil {
			return err
		}
		if len(all) > 0 {
			return nil
		}
	}
	return errors.New("no snapshot was saved before a membership change")
}

// NotInEndpoints checks that no client's file lists the subject's endpoint.
func NotInEndpoints(ctx context.Context, ev *Evidence, _ moment.Moment, subject string) error {
	url, err := ev.Rig.ClientURL(subject)
	if err != nil {
		return err
	}
	leavesItsFile := func(name string) bool {
		return (name == subject && ev.Rig.Layout == nil) || slices.Contains(ev.FormerMembers, name)
	}
	hosts := slices.DeleteFunc(slices.Clone(ev.Rig.Backend.Hosts()), leavesItsFile)
	lists, err := readAllEndpointLists(ctx, ev.Rig, hosts)
	return cmp.Or(rules.NotListed(lists, url), err)
}

// IsVoter checks the subject with rules.IsVoter.
func IsVoter(ctx context.Context, ev *Evidence, _ moment.Moment, subject string) error {
	list, err := readMemberList(ctx, ev.Rig, ev.Members, subject)
	if err != nil {
		return rules.Undecided("no member list: %v", err)
	}
	return rules.IsVoter(list)
}

// OneLearner checks the subject with rules.OneLearner.
func OneLearner(ctx context.Context, ev *Evidence, _ moment.Moment, subject string) error {
	list, err := readMemberList(ctx, ev.Rig, ev.Members, subject)
	if err != nil {
		return rules.Undecided("no member list: %v", err)
	}
	return rules.OneLearner(list)
}

// LearnerAnswers checks the subject with rules.LearnerAnswers.
func LearnerAnswers(ctx context.Context, ev *Evidence, _ moment.Moment, subject string) error {
	return rules.LearnerAnswers(ReadStatuses(ctx, ev.Rig, []string{subject})[0])
}

// StillRuns checks the member that is to be removed with rules.StillRuns.
func StillRuns(ctx context.Context, ev *Evidence, _ moment.Moment, subject string) error {
	if slices.Contains(ev.Damage.broken, subject) {
		return nil
	}
	hosts, err := readHosts(ctx, ev.Rig, []string{subject}, nil)
	if errors.Is(err, host.ErrUnreachable) {
		return rules.Undecided("%s is unreachable", subject)
	}
	if err != nil {
		return err
	}
	return rules.StillRuns(hosts[0])
}

// SubjectIsNotLeader checks that the procedure's subject has handed over the leadership.
func SubjectIsNotLeader(ctx context.Context, ev *Evidence, _ moment.Moment, subject string) error {
	dial, err := ev.Rig.Dial(embedded.Client)
	if err != nil {
		return err
	}
	return ev.checkNotLeader(ctx, dial, subject)
}

// checkNotLeader asks the other members only if that on the host is silent, and only until one leads.
func (ev *Evidence) checkNotLeader(ctx context.Context, dial workload.Dial, name string) error {
	status := readStatus(ctx, ev.Rig, dial, name)
	var others []rules.MemberStatus
	for _, other := range ev.MembersWithout(name) {
		if status.Err != nil && !slices.ContainsFunc(others, rules.MemberStatus.Leads) {
			others = append(others, readStatus(ctx, ev.Rig, dial, other))
		}
	}
	return rules.NotLeader(status, others, ev.StartTerm)
}

// HostIsNotLeader is SubjectIsNotLeader for the host of the step.
func HostIsNotLeader(ctx context.Context, ev *Evidence, m moment.Moment, _ string) error {
	if len(ev.Members) == 1 {
		return nil // no other member could be the leader
	}
	return SubjectIsNotLeader(ctx, ev, m, m.Host)
}

// AllAnswer checks that every member responds before one is restarted.
func AllAnswer(ctx context.Context, ev *Evidence, _ moment.Moment, _ string) error {
	return ev.checkAnswers(ctx, ev.Members)
}

// checkAnswers checks that the members on hosts respond and have a leader.
func (ev *Evidence) checkAnswers(ctx context.Context, hosts []string) error {
	dial, err := ev.Rig.Dial(embedded.Client)
	if err != nil {
		return err
	}
	for _, h := range hosts {
		if err := ev.waitForLeader(ctx, dial, h); err != nil {
			return fmt.Errorf("the member on %s does not answer, and the next is about to be restarted: %w", h, err)
		}
	}
	return nil
}

// waitForLeader waits until the member on a host has a leader. A member serves clients only after it has
// had a leader. So if it responds and has none, an election is in progress, which is not a
// violation.
func (ev *Evidence) waitForLeader(ctx context.Context, dial workload.Dial, name string) error {
	ctx, stop := ev.Meter.WithTimeout(ctx, plan.StandardDeadlines()[plan.Electing])
	defer stop()
	for {
		leader, err := ev.Rig.LeaderOf(ctx, dial, name)
		if err != nil || leader != 0 {
			return err
		}
		if rig.Pause(ctx, 50*time.Millisecond) != nil {
			return errors.New("it has no leader")
		}
	}
}

// RestartedAnswer returns a check that the members restarted so far respond before the next
// one is restarted, however long a fault delays them.
func RestartedAnswer() func(ctx context.Context, ev *Evidence, m moment.Moment, subject string) error {
	var restarted []string
	return func(ctx context.Context, ev *Evidence, m moment.Moment, _ string) error {
		restarted = slices.DeleteFunc(restarted, func(h string) bool { return h == m.Host })
		if err := ev.checkAnswers(ctx, restarted); err != nil {
			return err
		}
		restarted = append(restarted, m.Host)
		return nil
	}
}

// EndpointsListVoters checks the clients' files on every host with rules.ListVoters.
func EndpointsListVoters(ctx context.Context, ev *Evidence, _ moment.Moment, _ string) error {
	voters, learners, err := ev.Rig.AnsweringMembers(ctx)
	if err != nil || len(voters) == 0 {
		return rules.Undecided("no voter answers")
	}
	live := rules.LiveMembers{Voters: voters, Learners: learners, Expected: len(ev.Members), FormerHosts: ev.FormerMembers}
	lists, err := readAllEndpointLists(ctx, ev.Rig, ev.Rig.Backend.Hosts())
	return cmp.Or(rules.ListVoters(lists, live), err)
}

// EnoughVoters checks the voters that answer with rules.EnoughVoters.
func EnoughVoters(ctx context.Context, ev *Evidence, _ moment.Moment, _ string) error {
	voters, _, err := ev.Rig.AnsweringMembers(ctx)
	if err != nil {
		voters = nil
	}
	return rules.EnoughVoters(len(voters), len(ev.Members))
}

package sop

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/host"
)

// Restart is a rolling restart: one member at a time, followers first, and the leader
// last, after a leadership transfer.
//
// Its goal is that every process started after Since. That time is kept in the journal, so
// that an interrupted run resumes instead of starting over.
type Restart struct {
	Since time.Time     // processes that started before this are restarted
	Soak  time.Duration // how long each must run before the next is restarted
}

// String implements Procedure.
func (p Restart) String() string { return "restart" }

func (p Restart) traits() procedureTraits { return procedureTraits{ignoresClients: true} }

// Asks implements ScopeWidener.
func (p Restart) Asks(s *Scope) { s.subjectTools = true }

// Plan implements Procedure.
func (p Restart) Plan(v View) (Plan, error) {
	if !v.Exists() {
		return Plan{}, v.nobody("to diagnose the cluster: status")
	}
	plan := Plan{Needs: slices.Concat(clusterNeeds(), []Safeguard{everyVoterAnswers(), membersAreHosts()})}
	plan.Stages = restartStages(v, p.Since, p.Soak)
	plan.Warnings = restartsStopWrites(v)
	return plan.ifOpen(v), nil
}

// Awaits implements Awaiter: it waits for a member that an interrupted run has just
// restarted, instead of treating it as down.
func (p Restart) Awaits(v View) error { return runningAnswer(v) }

func runningAnswer(v View) error {
	for _, spec := range v.Wanted.Hosts {
		h, ok := v.Host(spec.Name)
		l := v.LookAt(spec.Name)
		if ok && h.Reachable() && h.Facts.Units[v.unit(h.Name)].Runs() && !l.Answers() && l.Denied == "" && !l.failedWith(failedNoClientCertificate) {
			return fmt.Errorf("etcd on %s is running but does not answer yet", spec.Name)
		}
	}
	return nil
}

// restartStages returns one stage for each member.
func restartStages(v View, since time.Time, soak time.Duration) []Stage {
	var stages []Stage
	for _, m := range v.rollingOrder() {
		h := v.HostOf(m)
		stages = append(stages, Stage{"restart " + v.MemberName(h), restartMember(v, h, since, soak)})
	}
	return stages
}

// rollingOrder returns the members sorted by host, with the leader last.
func (v View) rollingOrder() []Member {
	leader, _ := v.Leader()
	order := slices.Clone(v.Members)
	slices.SortStableFunc(order, func(a, b Member) int {
		switch {
		case a.ID == leader.ID:
			return 1
		case b.ID == leader.ID:
			return -1
		}
		return strings.Compare(v.HostOf(a), v.HostOf(b))
	})
	return order
}

// restartMember returns the steps that restart one member. The leadership is checked when the
// step runs, not when the plan is made, because it may have moved in between.
func restartMember(v View, h string, since time.Time, soak time.Duration) []Step {
	return restartUntil(v, h, All(startedAfter(h, since), hasReadItsConf(h)), soak)
}

// hasReadItsConf holds when etcd on a host started after the last change to its configuration.
// So a resumed run restarts a member again if its etcd.conf was changed in between. Both times
// are by the host's clock.
func hasReadItsConf(name string) Condition {
	return func(v View) error {
		facts, err := v.facts(name)
		if err != nil {
			return err
		}
		if conf := v.layout(name).Conf; facts.Files[conf].Changed.After(facts.Units[v.unit(name)].Since) {
			return fmt.Errorf("%s on %s was changed since etcd started", conf, name)
		}
		return nil
	}
}

// restartUntil is like restartMember, but skips the restart if done already holds.
func restartUntil(v View, h string, done Condition, soak time.Duration) []Step {
	steps := []Step{reloadBefore(h, done)}
	if len(v.Voters()) > 1 {
		steps = append(steps, handOver(h, done, changeNeeds("", hasHeir(h))...))
	}
	return append(append(steps, restartNow(v, h, done)...),
		Step{ID: StepSoak, Title: "soak", Host: h, Until: ranFor(h, soak), Sees: &Glimpse{Unit: true}, Patience: Settling, Longer: soak},
	)
}

// handOver returns the step that transfers the leadership away from a member before it becomes
// busy, if it is the leader by then.
func handOver(h string, done Condition, needs ...Safeguard) Step {
	return Step{ID: StepTransferLeader, Title: "transfer the leadership", Host: h, Act: MoveLeader{From: h}, Until: either(done, leadsElsewhere(h)), Sees: &Glimpse{Unit: true}, Patience: Electing, Etcd: true, Needs: needs}
}

// restartsStopWrites returns a warning if the cluster has no quorum while one member restarts.
func restartsStopWrites(v View) []string {
	if n := v.Votes(); n.Voters < 3 {
		return []string{fmt.Sprintf("with %s, the cluster accepts no writes while a member restarts", counted(n.Voters, "voter"))}
	}
	return nil
}

// restartNow returns the steps that restart a follower and wait until it serves requests
// again.
func restartNow(v View, h string, done Condition) []Step {
	m, _ := v.At(h)
	return []Step{
		{ID: StepRestart, Title: "restart etcd", Host: h, Act: On{h, host.Systemctl{Verb: host.Restart, Unit: v.unit(h), NoBlock: true}}, Until: done, Patience: Starting, Etcd: true, Sees: &Glimpse{Unit: true},
			Needs: changeNeeds("", canRestart(h), everyVoterAnswers(h), votersKeepUp(), notLeading(m.ID))},
		{ID: StepWaitMember, Title: "wait until the member answers", Host: h, Until: All(comesUp(h), hasLeader, keptUp(h)), Patience: Starting, Etcd: true, Sees: &Glimpse{Unit: true}},
	}
}

// reloadBefore returns the step that makes systemd reread an edited unit, unless the restart
// is already done. Otherwise systemd would start etcd with the unit's old options.
func reloadBefore(h string, restarted Condition) Step {
	s := daemonReload(h)
	s.Until = either(restarted, s.Until)
	return s
}

// keptUp holds when the member on a host is within MaxLag entries of the leader.
func keptUp(name string) Condition {
	return func(v View) error {
		m, _ := v.At(name)
		leader, ok := v.Leader()
		if !ok {
			return fmt.Errorf("the voters do not agree on a leader")
		}
		l, head := v.LookOf(m.ID), v.LookOf(leader.ID).Index
		if head > l.Applied && head-l.Applied > MaxLag {
			return fmt.Errorf("the member on %s is %d entries behind the leader", name, head-l.Applied)
		}
		return nil
	}
}

// membersAreHosts checks that every member's host is reachable.
func membersAreHosts() Safeguard {
	return Safeguard{Name: "reachable", Show: "ssh HOST true",
		Holds: func(v View) error {
			for _, m := range v.Members {
				name := v.HostOf(m)
				if h, ok := v.Host(name); !ok || !h.Reachable() {
					found, remedy := v.outOfReach(name)
					return &Refusal{Host: name, Found: found, Needed: "SSH access to every member's host", Hint: remedy}
				}
			}
			return nil
		}}
}

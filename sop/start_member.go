package sop

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/host"
)

// StartMember starts members that are stopped, with the data that they have. It needs no
// quorum, so it also brings a whole cluster back. It refuses a member whose data is lost:
// one that returns without its log can make the cluster lose acknowledged writes.
type StartMember struct {
	Hosts []string // inventory names
}

// String implements Procedure.
func (p StartMember) String() string { return "startMember " + strings.Join(p.Hosts, ",") }

func (p StartMember) traits() procedureTraits { return procedureTraits{ignoresClients: true} }

// Plan implements Procedure.
func (p StartMember) Plan(v View) (Plan, error) {
	plan, err := revival(v, p.Hosts)
	if err != nil {
		return Plan{}, err
	}
	var start []Step
	for _, h := range p.Hosts {
		start = append(start, readyUnit(v, h)...)
		start = append(start, startUnit(v, h))
	}
	plan.Stages = append(plan.Stages, Stage{"start etcd", start}, awaitMembers(v, p.Hosts))
	return plan.ifOpen(v), nil
}

// checkHosts refuses a list of hosts that is empty, repeats a host, or names one that the
// inventory does not have.
func (v View) checkHosts(names []string) error {
	hint := "name hosts of the inventory, separated by commas: " + hostList(v.memberStates())
	for i, h := range names {
		if _, ok := v.Wanted.Host(h); !ok {
			if slices.Contains(v.strayHosts(), h) {
				hint = "the cluster knows that host, so add " + h + " to the inventory"
			}
			return refuse("known-host", "", hint, "%q is not in group %s of the inventory", h, v.Wanted.Name)
		}
		if slices.Contains(names[:i], h) {
			return refuse("valid-hosts", h, hint, "%s is given twice", h)
		}
	}
	if len(names) == 0 {
		return refuse("valid-hosts", "", hint, "no host is given")
	}
	return nil
}

// revival is the beginning of a plan that brings members back.
func revival(v View, names []string) (Plan, error) {
	if err := v.checkHosts(names); err != nil {
		return Plan{}, err
	}
	needs := []Safeguard{inventorySound(), notKubeadm(), reachable(names...), sameCluster()}
	for _, h := range names {
		needs = append(needs, hasItsData(h))
	}
	plan := Plan{Needs: needs, Reached: needs, NoCluster: !v.Linear, Parting: names}
	if v.Linear {
		for _, m := range v.LivingVoters() { // a partitioned voter cannot write, and the others are needed all the more
			if v.LookOf(m.ID).Leader == 0 {
				plan.Parting = append(slices.Clip(plan.Parting), v.HostOf(m))
			}
		}
		return plan, nil
	}
	// In the election that follows, a member without its log votes for anyone, even for a
	// member that lacks acknowledged writes.
	var stop []Step
	for _, s := range v.statesWhere(func(s memberState) bool { return s.data == dataMissing || s.crash.kind == crashLostLog }) {
		if s.unit.Runs() && s.expected(v) && !slices.Contains(names, s.host) {
			stop = append(stop, stopUnit(v, s.host))
		}
	}
	if len(stop) > 0 {
		plan.Stages = []Stage{{"stop the members that have lost their data", stop}}
	}
	return plan, nil
}

// readyUnit lets systemd start the unit, now and at boot.
func readyUnit(v View, h string) []Step {
	boots := enable(v, h)
	boots.Until = enabled(h, "enabled", "static", "enabled-runtime", "alias", "indirect", "generated")
	return []Step{
		unmaskUnit(v, h),
		daemonReload(h),
		boots,
		resetFailed(v, h),
	}
}

// resetFailed also clears systemd's start limit, which refuses a start after a crash loop.
func resetFailed(v View, h string) Step {
	notFailed := func(v View) error {
		facts, err := v.facts(h)
		if err == nil && facts.Units[v.unit(h)].Active == "failed" {
			return fmt.Errorf("%s on %s has failed", v.unit(h), h)
		}
		return err
	}
	return Step{ID: StepResetFailed, Title: "reset the failed unit", Host: h, Act: On{h, host.Systemctl{Verb: host.ResetFailed, Unit: v.unit(h)}}, Until: notFailed}
}

// reloadForStart loads a member's new unit files. It resets the unit if an earlier member
// on the host has crashed.
func reloadForStart(v View, h string) []Step {
	facts, _ := v.facts(h) // daemonReload reports a host that was not inspected
	if u := facts.Units[v.unit(h)]; u.Active == "failed" || u.Sub == "auto-restart" {
		return []Step{daemonReload(h), resetFailed(v, h)}
	}
	return []Step{daemonReload(h)}
}

// awaitMembers waits until the members on some hosts serve. etcd serves nobody before it
// has a quorum, so there is no wait if these members and those that they can reach are too few
// for one.
func awaitMembers(v View, names []string) Stage {
	stage := Stage{Title: "wait for the members"}
	up := v.statesWhere(func(s memberState) bool {
		return !s.member.Learner && !disconnected(v, s.host) && (s.alive || slices.Contains(names, s.host) || s.waitsForQuorum())
	})
	if !v.Linear && len(up) < Quorum(v.size()) || v.denied() != nil {
		return stage
	}
	for _, h := range names {
		follows := func(v View) error {
			if !v.Linear || v.stateOf(h).look.Leader == 0 {
				return fmt.Errorf("the member on %s has no leader yet", h)
			}
			return nil
		}
		step := Step{ID: StepWaitMember, Title: "wait until the member answers", Host: h, Until: All(staysUp(h), follows), Patience: Starting, Etcd: true, Sees: &Glimpse{Unit: true}}
		if !v.Linear && len(names) > 1 {
			step.Until, step.Sees, step.Also = unlessOneExits(step.Until, names), nil, names
		}
		stage.Steps = append(stage.Steps, step)
	}
	return stage
}

// unlessOneExits is c, but reports any of the named members that exits. The others may wait for
// its vote in vain.
func unlessOneExits(c Condition, names []string) Condition {
	return func(v View) error {
		err := c(v)
		for _, h := range names {
			if f, exits := errors.AsType[*Falling](staysUp(h)(v)); exits && err != nil {
				return f
			}
		}
		return err
	}
}

// size is the number of voters. Without any member list it is that of the inventory.
func (v View) size() int {
	if v.Exists() {
		return len(v.Voters())
	}
	return cmp.Or(len(storedVoters(v)), len(v.Wanted.Hosts))
}

// hasItsData: the host has the data of a current member of this cluster.
func hasItsData(name string) Safeguard {
	return Safeguard{Name: "member-data", Show: "ls -A DATA",
		Holds: func(v View) error {
			s := v.stateOf(name)
			if !s.reachable || s.alive {
				return nil // the first is for safeguard reachable
			}
			if err := v.hiddenOn(name, dataDirs(v.Spec(name))...); err != nil {
				return err
			}
			var found string
			switch {
			case s.data == dataMissing:
				found = "there is no member data in " + v.Spec(name).DataDir
			case s.crash.kind == crashLostLog && !v.Linear: // it would vote for any member
				found = "the member has lost its raft log"
			case s.data == dataForeign:
				found = fmt.Sprintf("the data on this host belongs to cluster %s, but this is cluster %s", ID(s.owner.Cluster), ID(v.ownID()))
			case s.data == dataRemoved:
				found = fmt.Sprintf("the data on this host belongs to member %s, which is not this host's current member", ID(s.owner.Member))
			default:
				return nil
			}
			return &Refusal{Host: name, Found: found, Needed: "the member's own data", Hint: "if the data disk is not mounted, mount it; " +
				"otherwise status shows how to rebuild the member"}
		}}
}

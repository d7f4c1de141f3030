package life_test

import (
	"errors"
	"path"
	"slices"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/testdata/incident"
)

// An advised command may fail only for a reason that status could not know, and that the oracle knows.

// unknownToStatus is what status could not know when it advised a command.
type unknownToStatus struct {
	data              bool // it ran without root, so it could not read the members' data
	started           bool // systemd has started a member since status began
	startedOutOfSight bool // wiped members out of reach have left their crash loop since then
	rejoined          bool // the wiped member that the command removes has joined again by itself
}

// excuses reports whether the incident justifies the error of an advised command.
func (s *life) excuses(a advice.Command, err error, unknown unknownToStatus) bool {
	if r, refused := errors.AsType[*plan.Refusal](err); refused {
		return s.excusesRefusal(r, unknown)
	}
	// A start may reveal a fault that nothing showed before. The next status has to know it.
	f, exits := errors.AsType[*guard.CrashLoop](err)
	if !exits || !a.Calls(advice.TargetStartMember, advice.TargetRepairMember) || slices.Contains(s.crashed, f.Host) {
		return false
	}
	s.crashed = append(s.crashed, f.Host)
	return s.MayCrash(slices.Index(fake.Hosts, f.Host))
}

func (s *life) excusesRefusal(r *plan.Refusal, unknown unknownToStatus) bool {
	anyDataIsFaulty := unknown.data && slices.ContainsFunc(s.listed(), s.dataIsFaulty)
	switch r.Safeguard {
	case "member-data", "own-data":
		return unknown.data && s.dataIsFaulty(r.Host)
	case "last-copy", "remembered-cluster", "same-hash":
		return anyDataIsFaulty
	case "second-cluster":
		return anyDataIsFaulty || unknown.started || unknown.startedOutOfSight
	case "settings-readable":
		return unknown.data && s.hidesDeletedConfig(r.Host)
	case "inventory-agrees":
		return unknown.started
	case "nothing-pending":
		return unknown.rejoined
	}
	return false
}

// hidesDeletedConfig reports whether only root can see that the configuration on a host was deleted.
func (s *life) hidesDeletedConfig(host string) bool {
	return s.deleted[host] != nil && s.World.Machines[host].Files[path.Dir(s.World.ConfPath)].Mode&0o001 == 0
}

// dataIsFaulty reports whether a host may lack the intact data of a current member.
func (s *life) dataIsFaulty(host string) bool {
	n := slices.Index(fake.Hosts, host)
	if n < 0 {
		return false
	}
	neverStarted := s.walOn(s.World.Machines[host]) == nil
	return neverStarted || s.MayCrash(n) || s.Affects(n, incident.LoseWrites, incident.ForceNew, incident.DeleteConfig)
}

package output

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/engine"
	"github.com/etcdrill/etcdrill/sop/internal/recovery"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/status/diagnose"
)

// A safety is the line that says whether it is safe to leave.
type safety struct {
	isSafe bool
	text   string
}

func safe(why string) safety    { return safety{isSafe: true, text: "Safe to walk away: " + why} }
func notSafe(why string) safety { return safety{text: "NOT safe to walk away: " + why} }

// verdict returns that line. It says "Safe" only if the rules of status find no failure in what the run was asked
// to repair, or has changed. Otherwise it also returns those failures.
func (o Ending) verdict(began plan.Plan, open []plan.Step) (line string, failures []diagnose.Diagnosed) {
	if errors.Is(o.Err, engine.ErrNoNewConnections) { // it still answers the run
		return notSafe("a member accepts no new connection; undo what the command has done there.").text, nil
	}
	ofCluster := o.safetyOfCluster(open)
	if !ofCluster.isSafe || !o.observed() || o.expectsNoCluster() {
		return ofCluster.text, nil
	}
	if len(o.unseenFences(began)) > 0 {
		return notSafe("etcd is running, but a fence may be left; see above.").text, nil
	}
	duty := o.responsibility(began, open)
	if duty.isEmpty() {
		return ofCluster.text, nil
	}
	var ids []string
	for _, d := range diagnose.ApplyRules(o.withoutOutdatedDials()) {
		if isFailure(d) && duty.covers(d) {
			failures = append(failures, d)
			ids = append(ids, d.Rule.ID)
		}
	}
	if len(failures) == 0 {
		return ofCluster.text, nil
	}
	outcome := "the cluster is running"
	if o.Err == nil {
		outcome = o.achieved()
	}
	found := strings.Join(slices.Compact(ids), ", ")
	return notSafe(fmt.Sprintf("%s, but status finds %s; see above.", outcome, found)).text, failures
}

// isFailure also counts the two warnings of status under which writes have stopped, or are about to.
func isFailure(d diagnose.Diagnosed) bool {
	isError := d.Severity == advice.SeverityCritical || d.Severity == advice.SeverityError
	return isError || d.Rule.ID == "disk-nearly-full" || d.Rule.ID == "postgres-without-leader"
}

// A responsibility is what a run was asked to repair, or has changed.
type responsibility struct {
	members     map[string]bool // by host
	clients     map[string]bool // by host
	clusters    map[string]bool // of PostgreSQL
	allClusters bool
}

// responsibility counts a member as changed if the plan starts, restarts or defragments it. It leaves out one that
// is stopped on purpose, and a host whose steps the last lines call pending.
func (o Ending) responsibility(began plan.Plan, open []plan.Step) responsibility {
	r := responsibility{members: map[string]bool{}, clients: map[string]bool{}, clusters: map[string]bool{}}
	target := plan.TargetOf(o.Procedure)
	if recovery.StartsMembers(target) {
		r.allClusters = true
		for _, name := range o.membersToStart() {
			r.members[name] = true
		}
	}
	if !o.Result.Changed {
		return r
	}
	for _, s := range began.Steps() {
		action := plan.TraitsOfAction(s.Act)
		switch cluster := s.PostgresCluster; {
		case s.Act == nil:
		case cluster != "":
			r.clusters[cluster] = true
			r.clients[action.Host] = true
		case action.StartsEtcd:
			r.members[action.Host] = true
		case plan.StopsOrRestartsEtcd(o.Result.View, s.Act):
			delete(r.members, action.Host)
		case action.Kind == plan.ActDefragment:
			r.members[action.Host] = true
		}
	}
	delete(r.clients, "")
	if o.Err != nil {
		for _, s := range open {
			delete(r.members, s.Host)
			delete(r.clients, s.Host)
		}
	}
	return r
}

// membersToStart returns the hosts that a command which starts members has named, or else all.
func (o Ending) membersToStart() (hosts []string) {
	if p, is := plan.ProcedureAs[maintenance.StartMember](o.Procedure); is {
		return p.Hosts
	}
	if p, is := plan.ProcedureAs[membership.RepairMember](o.Procedure); is {
		return p.Hosts
	}
	return o.Result.View.Wanted.HostNames()
}

func (r responsibility) isEmpty() bool { return !r.allClusters && len(r.members)+len(r.clusters) == 0 }

func (r responsibility) covers(d diagnose.Diagnosed) bool {
	isChanged := func(cluster string) bool { return r.clusters[cluster] }
	switch {
	case len(d.PostgresClusters) > 0:
		return r.allClusters || slices.ContainsFunc(d.PostgresClusters, isChanged)
	case d.Client.Name != "" || d.Explains(safeguard.PostgresSound):
		return r.clients[d.Host]
	}
	return r.members[d.Host]
}

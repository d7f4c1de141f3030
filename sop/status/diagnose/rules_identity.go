package diagnose

import (
	"fmt"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/varname"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/health/census"
	"github.com/etcdrill/etcdrill/sop/procedure/rollout"
	"github.com/etcdrill/etcdrill/sop/status/remedy"
	"github.com/etcdrill/etcdrill/sop/view"
)

// health.Compare says which source is wrong about who a member is. The remedy follows from that:
//
//	the configuration, or a voter's URL in the member list   repairMember
//	either of these, before the member has joined            addMember again, or remove the entry
//	the data of a minority                                   rebuild the member
//	the peer URLs in the data of a majority                  restore; see changedAddresses
//	the inventory                                            a person corrects it
//
// The diagnosis IDs only label these differences.

// wrongIdentity describes a member whose sources disagree on a property.
func wrongIdentity(p health.Property) func(view.View, view.MemberState) *advice.Finding {
	return func(v view.View, s view.MemberState) *advice.Finding {
		if p == health.ClusterID || p == health.MemberID {
			return wrongData(v, s)
		}
		c := health.Compare(v, s, p)
		f := &advice.Finding{Message: "the sources disagree on the " + c.String()}
		switch listedElsewhere := p == health.PeerURL && c.IsWrongIn(health.InMemberList); {
		case listedElsewhere && s.Member.Learner:
			f.Recommend(remedy.RemoveMember(v, s.Member))
		case listedElsewhere && s.WorksAsListed(v):
			f.Instruct("The member works at the listed URL. If that is intended, correct the host's name or etcd_peer_port in " +
				view.FilesWithVariables(v, varname.PeerPort) + ".")
			f.Advise(f.Remedy().OnlyIf("the inventory is right"))
		case p == health.ClientURL && v.MayBeProxied(s):
			f.Cause = advice.UnknownCauseWith("the configuration was changed after etcd started, and a proxy may serve the client URL")
			f.Instruct("If a proxy forwards to listen-client-urls, restart etcd on one member by hand, and check that it answers.")
			f.Advise(f.Remedy().OnlyIf("no proxy serves " + v.ClientURL(s.Host)))
		}
		return f
	}
}

// wrongData is about a host that does not have the data of its member. The member is rebuilt without a
// question only if nothing suggests that its data is still somewhere.
func wrongData(v view.View, s view.MemberState) *advice.Finding {
	f := &advice.Finding{Message: health.DataProblem(v, s),
		Advice: advice.Steps{advice.Do(remedy.RebuildMembers(v)...).Losing(foreignDataLoss(s))}}
	if s.Crash.Line != "" {
		f.Message += ": " + s.Crash.Line
	}
	inDoubt := v.MemberStatesWhere(func(o view.MemberState) bool { // the remedy rebuilds these too
		return o.Host != s.Host && remedy.MustRebuild(v, o) && health.DataMayBeElsewhere(v, o)
	})
	if len(inDoubt) > 0 {
		f.Advise(f.Remedy().OnlyIf("the latest data of " + view.JoinHosts(inDoubt) + " is gone"))
	}
	switch c, _ := view.CopyOn(v, s.Host); {
	case v.ServesOtherCluster(s) || !s.Reachable:
		f.Add("The host is in use by another cluster. Remove its member from this cluster with %s, "+
			"and remove the host from the inventory.", advice.Etcdctl("member", "remove", view.ID(s.Member.ID)))
		f.Advise(advice.Do())
	case s.Report.Answers() && health.StrayProcess(v, s) != 0: // the member's own data may be intact
		stopStrayProcess(f, s, health.StrayProcess(v, s), advice.StatusAsRoot())
	case c.ContainedIn != 0:
		f.Cause = advice.KnownCause("The host serves an earlier state of this cluster's data under another ID, " +
			"as after a restore on that host alone.")
	case s.Crash.Kind == view.CrashPort && health.MisplacedData(v, s) == "" && s.Data == view.DataMissing:
		explainByCrash(f, v, s) // etcd listens before it opens its data
		f.Advise(advice.Say("Stop its unit, so that it does not start without its data."), f.Instructions())
		f.Advise(f.Remedy().OnlyIf("the latest data of " + view.JoinHosts(append(inDoubt, s)) + " is gone"))
	case health.DataMayBeElsewhere(v, s):
		f.Cause = advice.UnknownCauseWith("the data may be deleted, on a disk that is not mounted, or in another directory than data-dir says")
		inDoubt = append([]view.MemberState{s}, inDoubt...)
		f.Advise(advice.Say(remedy.FindDataHint(v, inDoubt...)),
			f.Remedy().OnlyIf("the latest data of "+view.JoinHosts(inDoubt)+" is gone"))
	case s.Data == view.DataForeign && !c.Empty:
		f.Advise(f.Remedy().OnlyIf("you no longer need cluster " + view.ID(s.Owner.Cluster)))
	}
	return f
}

// misplacedData describes the directories that have members' data, and are not in use.
func misplacedData(v view.View) (seen []advice.Note) {
	for _, s := range v.MemberStates() {
		if line := health.MisplacedData(v, s); line != "" {
			seen = append(seen, advice.SeenOn(s.Host, line)...)
		}
	}
	return seen
}

func foreignDataLoss(s view.MemberState) string {
	if s.Data != view.DataForeign {
		return ""
	}
	return "nothing of this cluster; the other cluster's data on " + s.Host + " is set aside"
}

// unstartedMembers is about joins that have failed, or were never tried.
func unstartedMembers(v view.View) (all []advice.Finding) {
	for _, r := range census.MembersWhere(v, func(r census.Member) bool { return r.Listed && !r.Alive }) {
		s, m := r.MemberState, r.Member
		isFounder := m.Started() && v.Linear && health.HasNotJoined(v, s)
		hasRun := m.Started() || (r.InInventory && s.IsExpected(v) && !m.Learner)
		if hasRun && !isFounder { // a rule for members applies
			continue
		}
		f := advice.Finding{Host: s.Host, Advice: advice.Steps{advice.Do(remedy.RemoveMember(v, m))}}
		switch {
		case !r.InInventory || health.Compare(v, s, health.PeerURL).IsWrongIn(health.InMemberList):
			f.Cause = advice.KnownCause("The member was added with a peer URL that no host of the inventory has.")
		case !s.Reachable:
			f = unlessRebooting(f, s.Host)
		default:
			f = failedJoin(v, s)
		}
		if f.Message = guard.DescribeMembers([]view.Member{m}) + " has never joined"; s.Crash.Line != "" {
			f.Message += ": " + s.Crash.Line
		}
		if !v.Linear {
			f.Recommend()
		}
		all = append(all, f)
	}
	return all
}

// failedJoin goes on with a join. addMember writes the configuration again, but does not replace data.
func failedJoin(v view.View, s view.MemberState) advice.Finding {
	add := []advice.Command{remedy.AddMember(v, s.Host)}
	f := advice.Finding{Host: s.Host, Advice: advice.Steps{advice.Do(append(remedy.ClearHost(v, s), add...)...)}}
	if s.Member.Started() { // a founding member is a voter already
		add = remedy.RebuildMembers(v)
		f.Recommend(add...)
	} else if s.Data == view.DataMissing || s.Crash.Kind == view.CrashNone && !s.HasLostData() {
		f.Recommend(remedy.FirstAccepted(v, add, f.Commands())...)
	}
	for _, c := range health.Differences(v, s) {
		if c.IsWrongIn(health.InConfig) {
			f.Cause = advice.KnownCause(fmt.Sprintf("The member's configuration has the wrong %s.", c.Property))
		}
	}
	conf, _ := view.InstallationOn(v, s.Host).Configured() // one that cannot be read shows nothing
	foundsCluster := conf.State == config.StateNew && !s.Member.Started() && s.Data != view.DataMissing
	switch missing := unitStartCause(v, s); {
	case missing != "": // a new member would get the same unit
		f.Cause = advice.KnownCause(missing)
		f.Advise(advice.Say("Correct that on "+s.Host+"."), advice.Do(add...).Afterwards())
	case foundsCluster && census.NeverStarted(v, s):
		f.Cause = advice.KnownCause("It was started with initial-cluster-state new, " +
			"so it has begun another cluster. To join, it needs existing.")
	case s.Member.Started() && s.Data == view.DataForeign:
		f.Cause = advice.KnownCause("Its first start had another initial-cluster or token than those of the " +
			"others, so it has another cluster ID.")
	case s.Data == view.DataForeign || s.Data == view.DataRemoved:
		f.Cause = advice.KnownCause("The host has old data: " + health.DataProblem(v, s) + ".")
	case f.Cause.Text != "":
	case s.Crash.Line != "":
		f.Cause = advice.KnownCause(exitsAsLogged)
		explainByCrash(&f, v, s)
	case !s.Unit.Runs():
		f.Cause = advice.KnownCause("etcd does not run on the member's host.")
	}
	return f
}

func inventoryURLsWrong(v view.View) []advice.Finding {
	example := health.InventoryURLMismatch(v)
	if example == "" {
		return notRolledOut(v, varname.Port, varname.PeerPort)
	}
	f := advice.Finding{
		Message: "no member matches the inventory, for example in the " + example,
		Advice: advice.Steps{advice.Say("If the members are right, correct etcd_scheme, etcd_port, etcd_peer_port or the host names in " +
			view.FilesWithVariables(v, varname.Scheme, varname.Port, varname.PeerPort) + ". " +
			"To move the members to other addresses, use migrate.")},
	}
	for _, h := range v.Wanted.Hosts {
		if scheme, differs := view.OtherScheme(v, h.Name); differs {
			f.Instruct("Set etcd_scheme: " + scheme + " in " +
				view.FilesWithVariables(v, varname.Scheme) + ". " + rollout.SchemeIsKept + ".")
		}
	}
	if host, how := guard.OnlyOnLocalhost(v); host != "" && !v.Exists() {
		f.Instruct("On " + host + ", " + how + ". Then write the inventory with inventory:init.")
	}
	return []advice.Finding{f}
}

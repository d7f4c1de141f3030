package clientadvice

import (
	"slices"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/health/census"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/dcs"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/probe"
	"github.com/etcdrill/etcdrill/sop/plan/show"
	"github.com/etcdrill/etcdrill/sop/view"
)

// InstancesWith returns the rows that have one of some conflicts. An outage of etcd explains any of them.
func InstancesWith(v view.View, conflicts ...census.Conflict) []census.Instance {
	if !v.Linear || len(v.Alarms()) > 0 {
		return nil
	}
	return slices.DeleteFunc(census.Instances(v), func(r census.Instance) bool {
		return !slices.Contains(conflicts, r.Conflict())
	})
}

// TwoPrimariesHint is for a cluster whose Patronis do not share one leader key.
const TwoPrimariesHint = "Restart no Patroni of that cluster: one that finds no leader key can become a second primary."

// AdviseMissingKey restarts a Patroni that may follow a leader in another etcd only if it finds one in this etcd.
func (s SiteClients) AdviseMissingKey(f *advice.Finding) {
	c := s.WithFile(f.Host, f.Client.File)
	if seesLeader := c.Row.Answer.IsPresent() && !c.Row.Status.Unlocked; !seesLeader {
		works := AccessByFile(s.view)[ClientFile{f.Host, c.Path}] == accessWorks
		if !works || !s.explainByUnloadedFile(f, c) {
			s.RestartOf(c).Offer(f, "that does not help")
		}
		return
	}
	f.Cause = advice.UnknownCauseWith("it sees a leader, so it may still use the etcd, namespace or scope " +
		"that its file had at its start")
	const undo = "Undo any change of those settings, and check that its name is unique."
	edit := EditFile(f.Host, c.Path)
	if !s.wouldJoinAsReplica(c) {
		f.Advise(advice.Say(TwoPrimariesHint+" "+undo), advice.Do(edit).Afterwards())
		return
	}
	f.Advise(advice.Say(undo), advice.Choices{{
		Keeps:    "the process as it runs",
		OnlyIf:   "its file is wrong",
		Commands: []advice.Command{edit},
	}})
	s.RestartOf(c).Offer(f, "its file is right, and it is a replica of the primary that uses this etcd")
}

// StuckAtStart is the finding for a Patroni that runs, and has not got past its start.
func (s SiteClients) StuckAtStart(r census.Instance, access etcdAccess, needsNewerPatroni bool) advice.Finding {
	c := s.WithFile(r.Host, r.Config.Path)
	f := advice.Finding{
		Host:     r.Host,
		Client:   c.Subject(),
		Message:  "Patroni on " + r.Host + " runs, but has not finished starting",
		Evidence: advice.SeenOn(r.Host, r.String()),
		Advice:   advice.Steps{advice.Say("If etcd has just come back, wait. Otherwise check the settings for etcd in " + r.Config.Path + ".")},
	}
	switch {
	case !r.File.WasRead():
		f.Recommend(advice.StatusAsRoot())
		return f
	case r.Key.IsPresent():
		f.Message = "Patroni on " + r.Host + " runs, but " + r.Answer.Text
		f.Cause = advice.UnknownCause()
		f.Instruct("Check restapi.listen in " + r.Config.Path + ".")
	case needsNewerPatroni:
		f.Cause = advice.UnknownCauseWith("it has a login while authentication is off, " +
			"and with etcd 3.6 and later that needs Patroni " + dcs.FirstToLogIn)
		f.Instruct("If Patroni is older, upgrade it, or remove the user from " + r.Config.Path + ".")
	case access == accessWorks && s.explainByUnloadedFile(&f, c):
		f.Evidence = nil
		return f
	}
	s.RestartOf(c).Offer(&f, "you have corrected that")
	return f
}

// NobodyLeadsOnV2 reports whether each member has answered each instance of a scope with the section etcd that it
// does not serve the v2 API.
func NobodyLeadsOnV2(v view.View, prefix string) bool {
	isRefused := map[ClientFile]bool{}
	for _, r := range ProbesByClient(v) {
		isRefused[FileOf(r[0])] = !slices.ContainsFunc(r, func(p view.ClientProbe) bool {
			return p.Outcome != probe.Rejected || p.Stage != probe.StageAPI
		})
	}
	return !slices.ContainsFunc(census.Instances(v), func(r census.Instance) bool {
		return r.Config.Prefix == prefix && r.Config.Store == "etcd" && !isRefused[ClientFile{r.Host, r.Config.Path}]
	})
}

// leaveV2Hint is the same for all instances of a scope. It is empty if clustersWithBothAPIs gives that advice.
func leaveV2Hint(v view.View, prefix string) advice.Text {
	isOnV3 := func(r census.Instance) bool { return r.Config.Prefix == prefix && r.Config.Store == "etcd3" }
	if slices.ContainsFunc(census.Instances(v), isOnV3) {
		return advice.Text{}
	}
	return advice.Say("To leave it, ").Join(show.PatroniOfScope(v, prefix).MoveToV3()).Add(".")
}

// IsDatabaseGone reports whether no instance on this etcd has, or may have, the database of a scope's keys.
func IsDatabaseGone(scope view.PatroniScope) bool {
	hasDatabase := func(i view.ScopeInstance) bool { return i.SystemID == scope.Initialize }
	return scope.Leader == "" && len(scope.Unread) == 0 && !slices.ContainsFunc(scope.Instances, hasDatabase)
}

package diagnose

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/version"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/health/census"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/dcs"
	"github.com/etcdrill/etcdrill/sop/internal/recovery"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/plan/show"
	"github.com/etcdrill/etcdrill/sop/status/diagnose/clientadvice"
	"github.com/etcdrill/etcdrill/sop/status/remedy"
	"github.com/etcdrill/etcdrill/sop/view"
)

// These rules go by what the instances of a PostgreSQL cluster report. The probe cannot see such faults.

// patroniStartFailures finds the instances that have not got through their start, or that would not.
func patroniStartFailures(v view.View) (all []advice.Finding) {
	site, access := clientadvice.ClientsOf(v), clientadvice.AccessByFile(v)
	for _, r := range clientadvice.InstancesWith(v, census.NoConflict, census.NotListening) {
		needsNewerPatroni := r.Store.IsPresent() && hasUnusedLogin(v, r)
		switch probed := access[clientadvice.ClientFile{Host: r.Host, Path: r.Config.Path}]; {
		case probed == clientadvice.AccessFails: // another rule reports that
		case r.Conflict() == census.NotListening:
			all = append(all, site.StuckAtStart(r, probed, needsNewerPatroni))
		case needsNewerPatroni && r.Status.Version != "" && !r.Status.LogsIn():
			all = append(all, advice.Finding{
				Host: r.Host,
				Message: fmt.Sprintf("Patroni %s on %s would not start again: it has a login, and authentication is off",
					r.Status.Version, r.Host),
				Cause: advice.KnownCause("With etcd 3.6 and later, that needs Patroni " + dcs.FirstToLogIn + "."),
				Advice: advice.Steps{advice.Say("Upgrade Patroni, or remove the user from " + r.Config.Path + "."),
					advice.Do(clientadvice.EditFile(r.Host, r.Config.Path)).OnlyIf("you remove the user")},
			})
		}
	}
	return all
}

// hasUnusedLogin reports whether a Patroni gets the answer "authentication is not enabled", in the form
// that its older versions take for an error.
func hasUnusedLogin(v view.View, r census.Instance) bool {
	auth := v.ObservedAuth
	if !auth.Known || auth.Enabled {
		return false
	}
	hasNewMessage := func(l view.Look) bool { return version.Etcd(l.Version).Has(version.RewordsAuthNotEnabled) }
	return r.Config.Etcd.User != "" && slices.ContainsFunc(v.Looks, hasNewMessage)
}

// clustersWithoutLeader finds the PostgreSQL clusters in which every Patroni that answers can use etcd,
// and sees no leader key.
func clustersWithoutLeader(v view.View) (all []advice.Finding) {
	if !v.Linear || len(v.Alarms()) > 0 {
		return nil
	}
	for _, p := range step.PatroniClusters(v) {
		isLeaderless, isPaused := len(p.Reports) > 0 && p.Leader == "", false
		for name, m := range p.Reports {
			isLeaderless = isLeaderless && m.Unlocked && clientadvice.ReportedLoss(v.HostOrZero(name), m, clientadvice.AccessNotChecked) == ""
			isPaused = isPaused || m.Paused
		}
		if !isLeaderless || isLeftPaused(v, p.Name) {
			continue
		}
		list := show.PatroniOn(v, p.Hosts...).Ctl("list")
		f := advice.Finding{
			PostgresClusters: []string{p.Name},
			Message:          "PostgreSQL cluster " + p.Name + " has no leader",
			Advice: advice.Steps{advice.Say("If a failover is in progress, wait for it. Patroni promotes no replica "+
				"that lags too far, is not synchronous in synchronous mode, or has the tag nofailover. "+
				"To see the instances: %s", list)},
		}
		if f.Evidence = clientWarnings(v, p.Hosts); f.Evidence != nil {
			f.Cause = advice.KnownCause("The likely cause is in what Patroni has logged.")
		}
		isDecided := false
		if isPaused {
			f.Message += ", and is paused"
			f.Instruct("Before you resume, start Patroni on the primary's host, and have it restart its "+
				"PostgreSQL. Otherwise a replica is promoted, whatever it lacks. To see the instances: %s", list)
			isDecided = adviseStartOfPrimary(v, &f, p.Name)
		}
		// If all instances are stopped under a pause, nothing here shows which one to start.
		pg := clientadvice.ClientsOf(v).PostgresCluster(p)
		if pg.IsFenced() {
			f.Cause = advice.KnownCause("Each running replica is fenced, so Patroni promotes none.")
		}
		hasChoices := !isPaused || len(pg.Primaries)+len(pg.Replicas) > 0
		if hasChoices && !isDecided {
			f.Advise(append(pg.RepairChoices(), pg.FailoverChoices()...))
		}
		if !isPaused {
			adviseByRule(v, &f, p.Name)
		}
		all = append(all, f)
	}
	return all
}

// scopesLeftPaused finds the scopes that a recovery has not resumed.
func scopesLeftPaused(v view.View) (all []advice.Finding) {
	for _, p := range recovery.PausedScopes(v) {
		f := advice.Finding{Message: "PostgreSQL cluster " + p.Name() + " is left paused"}
		f.Evidence = advice.SeenOn("", p.Describe()...)
		f.PostgresClusters = []string{p.Cluster(v)}
		if p.IsUnused() {
			f.Severity = advice.SeverityInfo
			f.Message += ", and has no instance"
			if hosts := hostsNaming(v, p.Prefix); len(hosts) > 0 {
				f.Message += " in use; Patroni on " + strings.Join(hosts, ", ") + " still names it"
			} else {
				f.Advise(advice.Do(remedy.DeleteKeys(p.Prefix)...).OnlyIf("that cluster no longer exists"))
			}
			all = append(all, f)
			continue
		}
		f.Recommend(remedy.Resume(v, p.ResumedBy()))
		if r, refused := errors.AsType[*plan.Refusal](p.Obstacle(v)); refused && !p.NeedsRoot() {
			f.Message += ": " + r.Found
			f.AddText(r.Hint.AsSentence())
			f.Advise(f.Remedy().Afterwards())
		}
		if choices := remedy.PrimaryChoices(v, p); len(choices) > 0 {
			f.Advice = advice.Steps{choices}
		}
		all = append(all, f)
	}
	return all
}

// postgresRule covers what makes a run end as not safe, if no other rule reports it, and a cluster
// that can get two primaries at the next restart of a Patroni.
func postgresRule() Rule {
	return Rule{ID: "postgres-not-safe", Severity: advice.SeverityError, detect: clustersWithBothAPIs,
		Cause: advice.KnownCause("etcd serves, but the clients of a PostgreSQL cluster cannot rely on it.")}
}

func unexplainedPostgresProblems(v view.View, known []Diagnosed) (all []advice.Finding) {
	isAboutClients := func(d Diagnosed) bool {
		return d.Severity != advice.SeverityInfo && (d.Explains(safeguard.PostgresSound) || strings.HasPrefix(d.Rule.ID, "vip-"))
	}
	if len(v.Alarms()) > 0 || slices.ContainsFunc(known, isAboutClients) {
		return nil
	}
	for _, problem := range step.PostgresProblems(v) {
		p := health.PostgresState(v, problem.Cluster)
		list := show.PatroniOn(v, p.Hosts...).Ctl("list")
		pg := clientadvice.ClientsOf(v).PostgresCluster(p)
		f := advice.Finding{
			PostgresClusters: []string{p.Name},
			Message:          problem.Text,
			Advice: advice.Steps{
				advice.Say("See the logs of Patroni and vip-manager, and: %s", list),
				pg.RepairChoices(),
			},
		}
		if len(pg.Primaries) == 0 {
			for _, c := range pg.Down {
				f.CausedBy = append(f.CausedBy, advice.Program{Host: c.Host.Name, Client: c.Subject().Name})
			}
		}
		if len(problem.Remedy) > 0 {
			f.Advice = advice.Steps{advice.Say(problem.Manual).AsSentence(), advice.Do(problem.Remedy...).Afterwards()}
		}
		all = append(all, f)
	}
	return all
}

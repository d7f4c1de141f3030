package diagnose

import (
	"slices"
	"sync"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/probe"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/status/diagnose/clientadvice"
	"github.com/etcdrill/etcdrill/sop/view"
)

// clientProbeRules are about whether Patroni and vip-manager can use the cluster.
func clientProbeRules() []Rule {
	explains := []string{safeguard.PostgresSound}
	return []Rule{
		{ID: "client-rejected", Severity: advice.SeverityError, explains: explains, detect: clientsRejected, quotesOneHost: true,
			meaning: "A request with a client's settings fails, although the member serves others.",
			Cause:   advice.UnknownCause()},
		{ID: "client-cannot-connect", Severity: advice.SeverityError, explains: explains, detect: clientsCannotConnect, quotesOneHost: true,
			meaning: "A client's host cannot connect to a member.",
			Cause:   advice.UnknownCauseWith("a member that serves others does not answer connections from the client's host")},
		{ID: "patroni-without-etcd", Severity: advice.SeverityError, explains: explains, detect: patronisWithoutEtcd,
			Cause: advice.KnownCause("A Patroni that cannot use etcd takes no part in a failover, " +
				"and demotes its primary unless failsafe mode or a pause prevents that.")},
		{ID: "patroni-start-fails", Severity: advice.SeverityWarning, detect: patroniStartFailures, quotesOneHost: true,
			meaning: "Patroni runs, but has not finished starting.",
			Cause:   advice.UnknownCauseWith("Patroni opens its REST API only once it has reached etcd")},
		{ID: "postgres-left-paused", Severity: advice.SeverityError, explains: explains, detect: scopesLeftPaused,
			Cause: advice.KnownCause("etcdrill has paused Patroni, and has not resumed it yet. " +
				"That needs proof of which instance has all committed rows.")},
		{ID: "postgres-fenced", Severity: advice.SeverityError, explains: explains, detect: fencesLeft,
			Cause: advice.KnownCause("A repair or pausePatroni has fenced an instance, and has not lifted that fence yet. " +
				"Patroni cannot fail over to that instance.")},
		{ID: PostgresExcluded, Severity: advice.SeverityError, explains: explains, detect: excludedInstances,
			Cause: advice.KnownCause("A waiver has given up the rows of an instance. " +
				"Patroni might take it for a healthy replica, and a failover to it would lose rows.")},
		{ID: "postgres-paused", Severity: advice.SeverityInfo, detect: replicasHeldByPause,
			isUnfinishedChange: true,
			meaning:            "You have paused Patroni, and so it does not start a replica that is stopped.",
			Cause:              advice.KnownCause(pauseStartsNothing)},
		{ID: "postgres-without-leader", Severity: advice.SeverityWarning, explains: explains, detect: clustersWithoutLeader,
			meaning: "A PostgreSQL cluster has no leader.",
			Cause:   advice.UnknownCauseWith("etcd serves, and no Patroni holds the leader key")},
	}
}

func clientsRejected(v view.View) (all []advice.Finding) {
	site, stages := sync.OnceValue(func() clientadvice.SiteClients { return clientadvice.ClientsOf(v) }), map[clientadvice.ClientFile]probe.Stage{}
	repairs := map[clientadvice.ClientFile]clientadvice.ClientRepair{}
	for _, r := range clientadvice.ProbesByClient(v) {
		rejected := r.With(probe.Rejected)
		if len(rejected) == 0 {
			continue
		}
		f, file := rejected.Finding("cannot use etcd on"), clientadvice.FileOf(rejected[0])
		if r.FailsOnlyAtStart(v) {
			f = rejected.Finding("works, but at its next start would get no member list from")
			f.Severity = advice.SeverityWarning
		}
		repairs[file] = site().ExplainRejection(&f, r.Reasons())
		stages[file] = rejected[0].Stage
		all = append(all, withoutCommandsIfNote(f))
	}
	if len(all) > 0 {
		clientadvice.OfferTrust(v, site().PrimariesFirst(all), repairs)
		site().OfferLogins(all, stages)
	}
	return all
}

// withoutCommandsIfNote keeps the note about a client that does not run, or that has other members, short.
func withoutCommandsIfNote(f advice.Finding) advice.Finding {
	if f.Severity == advice.SeverityInfo {
		f.Advice = advice.Steps{f.Instructions()}
	}
	return f
}

func clientsCannotConnect(v view.View) (all []advice.Finding) {
	site := sync.OnceValue(func() clientadvice.SiteClients { return clientadvice.ClientsOf(v) })
	for _, r := range clientadvice.PatronisWithWrongEndpoints(v) {
		all = append(all, site().WrongEndpointsFinding(r))
	}
	for _, r := range clientadvice.ProbesByClient(v) {
		unreachable := r.With(probe.Unreachable)
		if !r.IsLockedOut(v) { // the finding about the partition says enough
			unreachable = slices.DeleteFunc(slices.Clone(unreachable), func(p view.ClientProbe) bool {
				return isCutOff(v, p.Host) || isCutOff(v, p.MemberHost)
			})
		}
		if len(unreachable) == 0 {
			continue
		}
		f, p := unreachable.Finding("cannot connect to etcd on"), unreachable[0]
		explainConnection(&f, health.FailedConnection{From: p.Host, To: p.Endpoint, Problem: p.Reason}, "client")
		f.Instruct("Check " + p.Kind.SettingNames().Endpoints + " in " + p.File + ", listen-client-urls of the members, " +
			"the names in /etc/hosts or DNS, and the firewall and the routes between these hosts.")
		if !r.IsLockedOut(v) { // it fails over to another member
			f.Severity = advice.SeverityInfo
		}
		if p.MemberHost == "" {
			site().AdviseProxy(&f, p)
		} else if !explainByFirewall(&f, v, unreachable) {
			site().RestartOf(site().WithFile(p.Host, p.File)).Offer(&f, "you have corrected the endpoints")
		}
		all = append(all, withoutCommandsIfNote(f))
	}
	return all
}

// patronisWithoutEtcd goes by what each instance reports, which needs neither root nor a probe.
func patronisWithoutEtcd(v view.View) (all []advice.Finding) {
	if !v.Linear || len(v.Alarms()) > 0 {
		return nil
	}
	site, results := clientadvice.ClientsOf(v), clientadvice.AccessByFile(v)
	for _, r := range site.Rows {
		h, access := v.HostOrZero(r.Host), results[clientadvice.ClientFile{Host: r.Host, Path: r.Config.Path}]
		if !r.Answer.IsPresent() || access == clientadvice.AccessFails { // other rules report those
			continue
		}
		switch loss := clientadvice.ReportedLoss(h, r.Status, access); {
		case loss == "" || !r.MayUseCluster():
		case v.LoopHangs(h, r.Config):
			all = append(all, site.HungLoopFinding(site.WithFile(r.Host, r.Config.Path), loss))
		default:
			all = append(all, site.LossFinding(v, site.WithFile(r.Host, r.Config.Path), loss, access))
		}
	}
	return all
}

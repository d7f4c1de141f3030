package diagnose

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/health/census"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/dcs"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/probe"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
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

// clientResults are the probes of one client.
type clientResults []view.ClientProbe

// probesByClient groups the probes. If a Patroni's file cannot be read, it may not use the member that
// its host cannot connect to. That failure counts only if Patroni reports a problem too.
func probesByClient(v view.View) (all []clientResults) {
	for _, p := range v.ClientProbes() {
		if p.Outcome == probe.NotChecked && p.Link == probe.LinkFails && isMainPatroni(v, p) && reportsTrouble(v, p.Host) {
			p.Outcome = probe.Unreachable
		}
		if n := len(all); n == 0 || all[n-1][0].Host != p.Host || all[n-1][0].File != p.File {
			all = append(all, nil)
		}
		all[len(all)-1] = append(all[len(all)-1], p)
	}
	return all
}

// isMainPatroni reports whether a probe is of the Patroni whose state its host reports.
func isMainPatroni(v view.View, p view.ClientProbe) bool {
	return p.File == v.HostOrZero(p.Host).PatroniClient().Path
}

// reportsTrouble reports whether the Patroni on a host shows any sign of having lost etcd.
func reportsTrouble(v view.View, name string) bool {
	m, err := v.PatroniStatusOn(name)
	return err == nil && (m.Failsafe || m.Unlocked || !m.Fresh(v.HostOrZero(name).Facts.Clock, step.MaxPatroniSilence))
}

func (r clientResults) with(outcome probe.Outcome) clientResults {
	return slices.DeleteFunc(slices.Clone(r), func(p view.ClientProbe) bool { return p.Outcome != outcome })
}

// isLockedOut reports whether a request failed and none succeeded or may have.
func (r clientResults) isLockedOut(v view.View) bool {
	return len(r.with(probe.Rejected))+len(r.with(probe.Unreachable)) > 0 && len(r.with(probe.Accepted)) == 0 && len(r.unchecked(v)) == 0
}

// unchecked returns the probes that were not made although their member serves.
func (r clientResults) unchecked(v view.View) clientResults {
	return slices.DeleteFunc(r.with(probe.NotChecked), func(p view.ClientProbe) bool {
		isDown := p.MemberHost != "" && !census.MemberOn(v, p.MemberHost).Alive
		return !v.Linear || isDown
	})
}

func (r clientResults) memberHosts() string {
	var hosts []string
	for _, p := range r {
		hosts = append(hosts, cmp.Or(p.MemberHost, view.WithoutScheme(p.Endpoint)))
	}
	slices.Sort(hosts)
	return strings.Join(slices.Compact(hosts), ", ")
}

// finding describes failed probes of one client. It is only a note if the client is not in use.
func (r clientResults) finding(failure string) advice.Finding {
	p := r[0]
	f := advice.Finding{
		Host:    p.Host,
		Client:  advice.Client{Name: p.Kind.Title(), File: p.File},
		Message: fmt.Sprintf("%s %s %s: %s", p.Client(), failure, r.memberHosts(), p.Reason),
	}
	if p.Idle {
		f.Severity, f.Message = advice.SeverityInfo, f.Message+"; this client does not run"
	}
	return f
}

func clientsRejected(v view.View) (all []advice.Finding) {
	site, stages := sync.OnceValue(func() siteClients { return clientsOf(v) }), map[clientFile]probe.Stage{}
	repairs := map[clientFile]clientRepair{}
	for _, r := range probesByClient(v) {
		rejected := r.with(probe.Rejected)
		if len(rejected) == 0 {
			continue
		}
		f, file := rejected.finding("cannot use etcd on"), fileOf(rejected[0])
		if r.failsOnlyAtStart(v) {
			f = rejected.finding("works, but at its next start would get no member list from")
			f.Severity = advice.SeverityWarning
		}
		repairs[file] = site().explainRejection(&f, r.reasons())
		stages[file] = rejected[0].Stage
		all = append(all, withoutCommandsIfNote(f))
	}
	if len(all) > 0 {
		offerTrust(v, site().primariesFirst(all), repairs)
		site().offerLogins(all, stages)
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
	site := sync.OnceValue(func() siteClients { return clientsOf(v) })
	for _, r := range patronisWithWrongEndpoints(v) {
		all = append(all, site().wrongEndpointsFinding(r))
	}
	for _, r := range probesByClient(v) {
		unreachable := r.with(probe.Unreachable)
		if !r.isLockedOut(v) { // the finding about the partition says enough
			unreachable = slices.DeleteFunc(slices.Clone(unreachable), func(p view.ClientProbe) bool {
				return isCutOff(v, p.Host) || isCutOff(v, p.MemberHost)
			})
		}
		if len(unreachable) == 0 {
			continue
		}
		f, p := unreachable.finding("cannot connect to etcd on"), unreachable[0]
		explainConnection(&f, health.FailedConnection{From: p.Host, To: p.Endpoint, Problem: p.Reason}, "client")
		f.Instruct("Check " + p.Kind.SettingNames().Endpoints + " in " + p.File + ", listen-client-urls of the members, " +
			"the names in /etc/hosts or DNS, and the firewall and the routes between these hosts.")
		if !r.isLockedOut(v) { // it fails over to another member
			f.Severity = advice.SeverityInfo
		}
		if p.MemberHost == "" {
			site().adviseProxy(&f, p)
		} else if !explainByFirewall(&f, v, unreachable) {
			site().restartOf(site().withFile(p.Host, p.File)).offer(&f, "you have corrected the endpoints")
		}
		all = append(all, withoutCommandsIfNote(f))
	}
	return all
}

// An etcdAccess is what the probes show about one Patroni.
type etcdAccess int

const (
	accessNotChecked etcdAccess = iota
	accessWorks
	accessFails // on every member
)

// A clientFile identifies a client by its configuration.
type clientFile struct{ host, path string }

func accessByFile(v view.View) map[clientFile]etcdAccess {
	all := map[clientFile]etcdAccess{}
	for _, r := range probesByClient(v) {
		switch file := (clientFile{r[0].Host, r[0].File}); {
		case r.failsOnlyAtStart(v):
			all[file] = accessWorks
		case r.isLockedOut(v):
			all[file] = accessFails
		case len(r.with(probe.Accepted)) > 0:
			all[file] = accessWorks
		}
	}
	for _, r := range patronisWithWrongEndpoints(v) {
		all[clientFile{r.Host, r.Config.Path}] = accessFails
	}
	return all
}

// maxLoopTime is the longest time between two reads of etcd by a Patroni that has it. It allows for twice
// the default loop_wait, because a Patroni without etcd is not asked for its own.
const maxLoopTime = 25 * time.Second

// reportedLoss returns how a Patroni reports that it cannot use etcd, or "". Replicas report failsafe
// mode too when only their primary has lost etcd, and a primary still reports it after etcd is back.
func reportedLoss(h view.HostView, m dcs.Report, access etcdAccess) string {
	silence := h.Facts.Clock.Sub(m.LastSeen).Round(time.Second)
	isOverdue := !m.Fresh(h.Facts.Clock, maxLoopTime)
	mayHaveRecovered := access == accessWorks && !m.Unlocked && !isOverdue
	switch {
	case !m.Fresh(h.Facts.Clock, step.MaxPatroniSilence):
		return fmt.Sprintf("last reached etcd %v ago", silence)
	case m.Failsafe && m.Leads() && !mayHaveRecovered:
		return "keeps its primary running in failsafe mode"
	case m.Unlocked && isOverdue:
		return fmt.Sprintf("sees no leader key, and last reached etcd %v ago", silence)
	}
	return ""
}

// confirmsAccess reports whether a Patroni's own report shows that it uses etcd. The probe cannot show that,
// because it logs in again and opens a new connection.
func confirmsAccess(h view.HostView, m dcs.Report) bool {
	return !m.Unlocked && m.Fresh(h.Facts.Clock, maxLoopTime)
}

// patronisWithoutEtcd goes by what each instance reports, which needs neither root nor a probe.
func patronisWithoutEtcd(v view.View) (all []advice.Finding) {
	if !v.Linear || len(v.Alarms()) > 0 {
		return nil
	}
	site, results := clientsOf(v), accessByFile(v)
	for _, r := range site.rows {
		h, access := v.HostOrZero(r.Host), results[clientFile{r.Host, r.Config.Path}]
		if !r.Answer.IsPresent() || access == accessFails { // other rules report those
			continue
		}
		switch loss := reportedLoss(h, r.Status, access); {
		case loss == "" || !r.MayUseCluster():
		case v.LoopHangs(h, r.Config):
			all = append(all, site.hungLoopFinding(site.withFile(r.Host, r.Config.Path), loss))
		default:
			all = append(all, site.lossFinding(v, site.withFile(r.Host, r.Config.Path), loss, access))
		}
	}
	return all
}

// patroniName names an instance in a message, with its file if its host has several.
func patroniName(c siteClient) string {
	if c.Client != c.host.PatroniClient() {
		return "Patroni on " + c.host.Name + " (" + c.Path + ")"
	}
	return "Patroni on " + c.host.Name
}

func (s siteClients) hungLoopFinding(c siteClient, loss string) advice.Finding {
	f := advice.Finding{
		Host:    c.host.Name,
		Client:  c.subject(),
		Message: "the loop of " + patroniName(c) + " hangs: its /liveness answers 503, and it " + loss,
		Cause:   advice.KnownCause("Patroni's loop has stopped running, so it renews no key and takes no part in a failover."),
	}
	f.Instruct("Find out what it waits for, such as a query to PostgreSQL, a disk or a script. " +
		"Its sessions in pg_stat_activity have an application_name that begins with Patroni.")
	s.restartOf(c).offer(&f, "the loop does not run again after you have removed the cause")
	return f
}

func (s siteClients) lossFinding(v view.View, c siteClient, loss string, access etcdAccess) advice.Finding {
	f := advice.Finding{Host: c.host.Name, Client: c.subject(), Message: patroniName(c) + " " + loss,
		Advice: advice.Steps{advice.Say("If etcd has just come back, wait for Patroni's next loop.")}}
	if access != accessWorks {
		f.Add("Otherwise read Patroni's log on that host.")
		if !c.row.File.WasRead() {
			f.Recommend(advice.StatusAsRoot())
		} else {
			s.restartOf(c).offer(&f, "Patroni does not recover after you have removed the cause")
		}
		return f
	}
	f.Message += ", although a new connection with its settings works"
	if !s.explainByUnloadedFile(&f, c) {
		if on, known := v.AuthEnabled(); known && !on {
			f.Add("The process may hold old settings, or its loop may be blocked.")
		} else {
			f.Add("The process may hold old settings, or a token of the cluster from before a restore.")
		}
		s.restartOf(c).offer(&f, "that does not help")
	}
	return f
}

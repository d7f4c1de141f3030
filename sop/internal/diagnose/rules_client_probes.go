package diagnose

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/internal/advice"
	"github.com/etcdrill/etcdrill/sop/internal/census"
	"github.com/etcdrill/etcdrill/sop/internal/clients"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/probe"
	"github.com/etcdrill/etcdrill/sop/internal/safeguard"
	"github.com/etcdrill/etcdrill/sop/internal/show"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/internal/view"
	"github.com/etcdrill/etcdrill/sop/patroni"
)

// clientProbeRules are about whether Patroni and vip-manager can use the cluster.
func clientProbeRules() []Rule {
	explains := []string{safeguard.PostgresSound}
	return []Rule{
		{ID: "client-rejected", Severity: advice.SeverityError, explains: explains, detect: clientsRejected,
			meaning: "A request with a client's settings fails, although the member serves others.",
			Cause:   advice.UnknownCause},
		{ID: "client-cannot-connect", Severity: advice.SeverityError, explains: explains, detect: clientsCannotConnect,
			meaning: "A client's host cannot connect to a member.",
			Cause:   advice.UnknownCauseWith("a member that serves others does not answer connections from the client's host")},
		{ID: "patroni-without-etcd", Severity: advice.SeverityError, explains: explains, detect: patronisWithoutEtcd,
			Cause: "A Patroni that cannot use etcd takes no part in a failover, and demotes its primary unless failsafe mode or a pause prevents that."},
		{ID: "patroni-start-fails", Severity: advice.SeverityWarning, detect: patroniStartFailures,
			meaning: "Patroni runs, but has not finished starting.",
			Cause:   advice.UnknownCauseWith("Patroni opens its REST API only once it has reached etcd")},
		{ID: "postgres-left-paused", Severity: advice.SeverityError, explains: explains, detect: scopesLeftPaused,
			Cause: "A restore or a rebuild has paused Patroni, and has not resumed it yet. That needs proof of which instance has all committed rows."},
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
	for _, p := range view.ClientProbes(v) {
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
	return p.File == view.PatroniClient(view.HostOrZero(v, p.Host)).Path
}

// reportsTrouble reports whether the Patroni on a host shows any sign of having lost etcd.
func reportsTrouble(v view.View, name string) bool {
	m, err := view.PatroniStatusOn(v, name)
	return err == nil && (m.Failsafe || m.Unlocked || !m.Fresh(view.HostOrZero(v, name).Facts.Clock, step.MaxPatroniSilence))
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
		return !v.Linear || !census.MemberOn(v, p.MemberHost).Alive
	})
}

func (r clientResults) memberHosts() string {
	var hosts []string
	for _, p := range r {
		hosts = append(hosts, p.MemberHost)
	}
	slices.Sort(hosts)
	return strings.Join(slices.Compact(hosts), ", ")
}

// finding describes failed probes of one client. It is only a note if the client is not in use.
func (r clientResults) finding(failure, manual string) advice.Finding {
	p := r[0]
	f := advice.Finding{Host: p.Host, Manual: manual, Message: fmt.Sprintf("%s %s %s: %s", p.Client(), failure, r.memberHosts(), p.Reason)}
	if p.Idle {
		f.Severity, f.Message = advice.SeverityInfo, f.Message+"; this client does not run"
	}
	return f
}

func clientsRejected(v view.View) (all []advice.Finding) {
	for _, r := range probesByClient(v) {
		if rejected := r.with(probe.Rejected); len(rejected) > 0 {
			cause, manual := explainRejection(v, rejected[0])
			f := rejected.finding("cannot use etcd on", manual)
			f.Cause = "The request fails at " + string(rejected[0].Stage) + ": " + cause + "."
			if p := rejected[0]; isPatroniWithoutV2(p) {
				f.Hint = leaveV2Hint(v, show.PatroniWithFile(v, p.Host, p.File).Config.Prefix)
			}
			all = append(all, f)
		}
	}
	return all
}

// isPatroniWithoutV2 reports whether a rejected Patroni lacks only the v2 API.
func isPatroniWithoutV2(p view.ClientProbe) bool {
	return p.Kind == clients.Patroni && p.API == probe.V2 && p.Stage == probe.StageAPI
}

// explainRejection says what the stage of a failed probe means, and names its files and settings.
func explainRejection(v view.View, p view.ClientProbe) (cause, manual string) {
	names, in := p.Kind.SettingNames(), " in "+p.File
	ofMember := func(key string) string {
		return key + " in " + health.SettingFile(v, p.MemberHost, key) + " on " + p.MemberHost
	}
	switch {
	case p.KeyDenied:
		return "the client's user may not read one", "Let Patroni's user read that file before any member is restarted. " +
			"A running Patroni works only as long as its open connections last."
	case p.Stage == probe.StageFiles:
		return "the client cannot load them",
			fmt.Sprintf("Restore that file, or correct %s, %s and %s%s.", names.CA, names.Cert, names.Key, in)
	case p.Stage == probe.StageScheme:
		return "only one side uses TLS", "Make " + names.Scheme + in + " agree with " + ofMember("listen-client-urls") + "."
	case p.Stage == probe.StageServerCert:
		return "the client does not accept it",
			fmt.Sprintf("Check that %s (%s%s) has the CA of the members, and that %s on %s is valid for %s.",
				p.CA, names.CA, in, view.LayoutOn(v, p.MemberHost).Cert, p.MemberHost, view.HostOfURL(p.Endpoint))
	case p.Stage == probe.StageClientCert:
		return "the member does not accept it", fmt.Sprintf("Check %s (%s%s) against client-cert-auth and %s.",
			cmp.Or(p.Cert, "the missing certificate"), names.Cert, in, ofMember("trusted-ca-file"))
	case p.Stage == probe.StageLogin:
		return "the member does not accept it", "Correct " + names.User + " and " + names.Password + in + ", or create that user."
	case p.Stage == probe.StagePermission:
		return "the client's user may not read its keys", "Give the role of " + names.User + in + " access to those keys."
	case isPatroniWithoutV2(p):
		return "the client uses the v2 API", "etcd 3.6 and later have no v2 API."
	case p.API == probe.V2:
		return "the client uses the v2 API", "Install vip-manager 2 or newer, which uses etcd's v3 API. " +
			"If Patroni still uses v2, move both together: docs/tasks/patroni-v3-api.md."
	}
	return "the member's HTTP gateway does not serve it", "Patroni needs true for " + ofMember("enable-grpc-gateway") +
		", and a certificate there that also allows client authentication. Restart one member at a time."
}

func clientsCannotConnect(v view.View) (all []advice.Finding) {
	for _, r := range probesByClient(v) {
		if unreachable := r.with(probe.Unreachable); len(unreachable) > 0 {
			f := unreachable.finding("cannot connect to etcd on", "Check "+r[0].Kind.SettingNames().Endpoints+" in "+r[0].File+
				", listen-client-urls of the members, the names in /etc/hosts or DNS, and the firewall and the routes between these hosts.")
			if !r.isLockedOut(v) { // it fails over to another member
				f.Severity = advice.SeverityInfo
			}
			all = append(all, f)
		}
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
		case r.isLockedOut(v):
			all[file] = accessFails
		case len(r.with(probe.Accepted)) > 0:
			all[file] = accessWorks
		}
	}
	return all
}

// maxLoopTime is the longest time between two reads of etcd by a Patroni that has it. It allows for twice
// the default loop_wait, because a Patroni without etcd is not asked for its own.
const maxLoopTime = 25 * time.Second

// reportedLoss returns how a Patroni reports that it cannot use etcd, or "". Replicas report failsafe
// mode too when only their primary has lost etcd, and a primary still reports it after etcd is back.
func reportedLoss(h view.HostView, m patroni.Member, access etcdAccess) string {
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
func confirmsAccess(h view.HostView, m patroni.Member) bool {
	return !m.Unlocked && m.Fresh(h.Facts.Clock, maxLoopTime)
}

// patronisWithoutEtcd goes by what each instance reports, which needs neither root nor a probe.
func patronisWithoutEtcd(v view.View) (all []advice.Finding) {
	if !v.Linear || len(v.Alarms()) > 0 {
		return nil
	}
	results := accessByFile(v)
	for _, r := range census.Instances(v) {
		h, access := view.HostOrZero(v, r.Host), results[clientFile{r.Host, r.Config.Path}]
		if !r.Answer.IsPresent() || access == accessFails { // other rules report those
			continue
		}
		if loss := reportedLoss(h, r.Status, access); loss != "" && r.MayUseCluster() {
			all = append(all, lossFinding(h, r.Config, loss, access))
		}
	}
	return all
}

func lossFinding(h view.HostView, i clients.PatroniInstance, loss string, access etcdAccess) advice.Finding {
	name := "Patroni on " + h.Name
	if i.Client != view.PatroniClient(h) {
		name += " (" + i.Path + ")"
	}
	f := advice.Finding{Host: h.Name, Message: name + " " + loss,
		Manual: "If etcd has just come back, wait for Patroni's next loop. Otherwise read Patroni's log on that host."}
	if access == accessWorks {
		f.Message += ", although a new connection with its settings works"
		f.Manual += " The process may hold old settings, or a token of the cluster from before a restore. A restart of Patroni " +
			"ends that, but a restart of any instance demotes a primary that depends on failsafe mode."
	}
	return f
}

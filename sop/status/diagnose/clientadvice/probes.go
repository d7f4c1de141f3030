package clientadvice

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/health/census"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/dcs"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/probe"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/view"
)

// ClientResults are the probes of one client.
type ClientResults []view.ClientProbe

// ProbesByClient groups the probes. If a Patroni's file cannot be read, it may not use the member that
// its host cannot connect to. That failure counts only if Patroni reports a problem too.
func ProbesByClient(v view.View) (all []ClientResults) {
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

// With returns the probes that have one outcome.
func (r ClientResults) With(outcome probe.Outcome) ClientResults {
	return slices.DeleteFunc(slices.Clone(r), func(p view.ClientProbe) bool { return p.Outcome != outcome })
}

// IsLockedOut reports whether a request failed and none succeeded or may have.
func (r ClientResults) IsLockedOut(v view.View) bool {
	return len(r.With(probe.Rejected))+len(r.With(probe.Unreachable)) > 0 && len(r.With(probe.Accepted)) == 0 && len(r.Unchecked(v)) == 0
}

// Unchecked returns the probes that were not made although their member serves.
func (r ClientResults) Unchecked(v view.View) ClientResults {
	return slices.DeleteFunc(r.With(probe.NotChecked), func(p view.ClientProbe) bool {
		isDown := p.MemberHost != "" && !census.MemberOn(v, p.MemberHost).Alive
		return !v.Linear || isDown
	})
}

func (r ClientResults) memberHosts() string {
	var hosts []string
	for _, p := range r {
		hosts = append(hosts, cmp.Or(p.MemberHost, view.WithoutScheme(p.Endpoint)))
	}
	slices.Sort(hosts)
	return strings.Join(slices.Compact(hosts), ", ")
}

// Finding describes failed probes of one client. It is only a note if the client is not in use.
func (r ClientResults) Finding(failure string) advice.Finding {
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

// An etcdAccess is what the probes show about one Patroni.
type etcdAccess int

// What the probes say of a client's access to etcd.
const (
	AccessNotChecked etcdAccess = iota
	accessWorks
	AccessFails // on every member
)

// A ClientFile identifies a client by its configuration.
type ClientFile struct{ Host, Path string }

// AccessByFile says for each client whether its probes of the members have worked.
func AccessByFile(v view.View) map[ClientFile]etcdAccess {
	all := map[ClientFile]etcdAccess{}
	for _, r := range ProbesByClient(v) {
		switch file := (ClientFile{r[0].Host, r[0].File}); {
		case r.FailsOnlyAtStart(v):
			all[file] = accessWorks
		case r.IsLockedOut(v):
			all[file] = AccessFails
		case len(r.With(probe.Accepted)) > 0:
			all[file] = accessWorks
		}
	}
	for _, r := range PatronisWithWrongEndpoints(v) {
		all[ClientFile{r.Host, r.Config.Path}] = AccessFails
	}
	return all
}

// maxLoopTime is the longest time between two reads of etcd by a Patroni that has it. It allows for twice
// the default loop_wait, because a Patroni without etcd is not asked for its own.
const maxLoopTime = 25 * time.Second

// ReportedLoss returns how a Patroni reports that it cannot use etcd, or "". Replicas report failsafe
// mode too when only their primary has lost etcd, and a primary still reports it after etcd is back.
func ReportedLoss(h view.HostView, m dcs.Report, access etcdAccess) string {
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

// ConfirmsAccess reports whether a Patroni's own report shows that it uses etcd. The probe cannot show that,
// because it logs in again and opens a new connection.
func ConfirmsAccess(h view.HostView, m dcs.Report) bool {
	return !m.Unlocked && m.Fresh(h.Facts.Clock, maxLoopTime)
}

// patroniName names an instance in a message, with its file if its host has several.
func patroniName(c SiteClient) string {
	if c.Client != c.Host.PatroniClient() {
		return "Patroni on " + c.Host.Name + " (" + c.Path + ")"
	}
	return "Patroni on " + c.Host.Name
}

// HungLoopFinding is the finding for a Patroni whose main loop hangs.
func (s SiteClients) HungLoopFinding(c SiteClient, loss string) advice.Finding {
	f := advice.Finding{
		Host:    c.Host.Name,
		Client:  c.Subject(),
		Message: "the loop of " + patroniName(c) + " hangs: its /liveness answers 503, and it " + loss,
		Cause:   advice.KnownCause("Patroni's loop has stopped running, so it renews no key and takes no part in a failover."),
	}
	f.Instruct("Find out what it waits for, such as a query to PostgreSQL, a disk or a script. " +
		"Its sessions in pg_stat_activity have an application_name that begins with Patroni.")
	s.RestartOf(c).Offer(&f, "the loop does not run again after you have removed the cause")
	return f
}

// LossFinding is the finding for a Patroni that has lost its access to etcd.
func (s SiteClients) LossFinding(v view.View, c SiteClient, loss string, access etcdAccess) advice.Finding {
	f := advice.Finding{Host: c.Host.Name, Client: c.Subject(), Message: patroniName(c) + " " + loss,
		Advice: advice.Steps{advice.Say("If etcd has just come back, wait for Patroni's next loop.")}}
	if access != accessWorks {
		f.Add("Otherwise read Patroni's log on that host.")
		if !c.Row.File.WasRead() {
			f.Recommend(advice.StatusAsRoot())
		} else {
			s.RestartOf(c).Offer(&f, "Patroni does not recover after you have removed the cause")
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
		s.RestartOf(c).Offer(&f, "that does not help")
	}
	return f
}

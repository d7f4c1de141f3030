package clientadvice

import (
	"slices"
	"strings"
	"sync"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/clients"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/probe"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A client may be rejected for several reasons. A restart after the repair of only one would end a process that
// still works with its earlier files, so a finding has them all, and a restart waits until it can help.

// Reasons returns a probe for each reason for which the members reject a client.
func (r ClientResults) Reasons() (all ClientResults) {
	for _, p := range r.With(probe.Rejected) {
		earlier := all
		for _, failure := range p.Failures() {
			p.Stage, p.Reason, p.Link = failure.Stage, failure.Reason, failure.Link
			if !slices.ContainsFunc(earlier, func(known view.ClientProbe) bool { return known.Stage == p.Stage }) {
				all = append(all, p)
			}
		}
	}
	return all
}

// A ClientRepair is what the reasons for the rejection of one client require together.
type ClientRepair struct {
	needsRestart  bool
	hasCertAdvice bool
	// needsOpenConnections is set if the client works only until a member is restarted.
	needsOpenConnections bool
	addsMembersCA        []advice.Command // to the client's CA file
	untrustedCA          *foreignCA       // nil unless the members could trust it
}

// ExplainRejection gives a finding the cause and the advice for each reason.
func (s SiteClients) ExplainRejection(f *advice.Finding, reasons ClientResults) ClientRepair {
	first := reasons[0]
	r := rejection{site: s, client: s.WithFile(first.Host, first.File), probe: first, finding: f, repair: &ClientRepair{}}
	request := "The request"
	if first.ByPatronictl {
		request = "The request of Patroni's own client"
	}
	causes := []string{request + " fails at " + string(first.Stage) + ": " + r.advise() + "."}
	for _, p := range reasons[1:] {
		next := r
		next.probe = p
		next.finding = &advice.Finding{}
		causes = append(causes, "It also fails at "+string(p.Stage)+": "+next.advise()+".")
		if !isAboutLogin(p) { // the next status has the choices for that
			appendAdvice(f, *next.finding)
		}
	}
	f.Cause = advice.KnownCause(strings.Join(causes, " "))
	r.repair.needsOpenConnections = first.KeyDenied
	isInUse := r.client.Host.RunsClient(r.client.Client) || !first.Idle
	awaitsMembers := r.repair.untrustedCA != nil && !canIssueCertificates(s.view)
	if r.repair.needsRestart && isInUse && !awaitsMembers {
		s.RestartOf(r.client).follow(f)
	}
	return *r.repair
}

// appendAdvice leaves out commands that depend on a condition.
func appendAdvice(f *advice.Finding, next advice.Finding) {
	if f.Condition() == "" && next.Condition() == "" {
		f.Advise(advice.Do(slices.Concat(f.Commands(), next.Commands())...).Afterwards())
	}
	f.AddText(next.Instructions())
	f.AddChoices(next.Choices()...)
}

func isAboutLogin(p view.ClientProbe) bool {
	return p.Stage == probe.StageLogin || p.Stage == probe.StagePermission
}

// restartMustWait reports whether a client might still be rejected after the advised repair, or might stop
// working if that repair is left out or goes wrong. The next status then tries its files again.
func (s SiteClients) restartMustWait(c SiteClient) bool {
	if !c.Results.IsLockedOut(s.view) {
		return false
	}
	reasons := c.Results.Reasons()
	if len(reasons) == 0 {
		return false
	}
	followsHandshake := func(p view.ClientProbe) bool { return p.Link == probe.LinkWorks }
	if slices.ContainsFunc(reasons[1:], followsHandshake) {
		return true
	}
	if c.Kind != clients.VIPManager || !c.Host.RunsClient(c.Client) || isAboutLogin(reasons[0]) {
		return false
	}
	changed, _ := c.ChangedFile()
	holdsVIP := s.view.HasAddress(c.Host.Name, step.VIPOf(s.view, c.Host.Name))
	return holdsVIP || changed != ""
}

// unloadedTLSFile describes the TLS files of a running vip-manager, if one has changed since its start.
// Patroni reads those files for each connection.
func (c SiteClient) unloadedTLSFile() probe.TLSFiles {
	unit := c.Host.Facts.Units[c.Unit]
	if c.Kind != clients.VIPManager || !unit.Runs() || unit.Since.IsZero() {
		return probe.TLSFiles{}
	}
	for _, p := range c.Results {
		if p.Files.ChangedAt.After(unit.Since) {
			return p.Files
		}
	}
	return probe.TLSFiles{}
}

// UnloadedTLSFiles finds the vip-managers that work with earlier TLS files, and would work with the present ones.
// It leaves out those that have a failure.
func UnloadedTLSFiles(v view.View, failures []advice.Finding) (all []advice.Finding) {
	site := sync.OnceValue(func() SiteClients { return ClientsOf(v) })
	for _, r := range ProbesByClient(v) {
		h := v.HostOrZero(r[0].Host)
		c := SiteClient{Client: plan.ClientReading(h, r[0].File), Host: h, Results: r}
		file := c.unloadedTLSFile().Newest
		if file == "" || len(r.With(probe.Accepted)) < len(r) {
			continue
		}
		pg, _ := v.Wanted.PostgresOn(h.Name)
		isItsFailure := func(f advice.Finding) bool { return f.Host == h.Name && f.Client.File == c.Path }
		if slices.ContainsFunc(failures, isItsFailure) || step.VIPHealthy(h.Name, pg.Cluster)(v) != nil {
			continue
		}
		f := advice.Finding{
			Host:     h.Name,
			Severity: advice.SeverityInfo,
			Cause: advice.KnownCause("vip-manager reads its TLS files only at its start, " +
				"which takes the VIP down for a moment."),
			Client:  c.Subject(),
			Message: r[0].Client() + " has not loaded the present " + file + ", with which the members accept it",
		}
		site().RestartOf(c).follow(&f)
		all = append(all, f)
	}
	return all
}

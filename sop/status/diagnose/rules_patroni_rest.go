package diagnose

import (
	"fmt"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/internal/version"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/health/census"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/status/diagnose/clientadvice"
	"github.com/etcdrill/etcdrill/sop/view"
)

// These rules are about access to Patroni's REST API. status sends no request that could change something,
// so it concludes from the settings whether a change would be accepted.

func patroniRESTRules() []Rule {
	return []Rule{{
		ID:       "patroni-api-unusable",
		Severity: advice.SeverityWarning,
		Cause: advice.KnownCause("Without Patroni's REST API, etcdrill cannot verify a pause, " +
			"and cannot resume Patroni after a restore."),
		explains: []string{safeguard.PatroniAPI},
		detect:   unusableRESTAPIs,
	}, {
		ID:       "patroni-api-credentials",
		Severity: advice.SeverityWarning,
		Cause: advice.KnownCause("Patroni's REST API rejects what the section ctl presents. patronictl and the " +
			"other Patronis use that section, for example for a switchover and in failsafe mode."),
		detect: rejectedCtlSections,
	}}
}

// runningInstances returns the instances whose Patroni runs, and may use this etcd.
func runningInstances(v view.View) (all []census.Instance) {
	for _, r := range census.Instances(v) {
		if mayUseThisEtcd(r) && r.Process.IsPresent() {
			all = append(all, r)
		}
	}
	return all
}

func restObstacle(v view.View, r census.Instance) (view.RESTObstacle, bool) {
	return view.RESTObstacleOf(v, v.HostOrZero(r.Host), r.Config)
}

func unusableRESTAPIs(v view.View) (all []advice.Finding) {
	for _, r := range runningInstances(v) {
		if o, exists := restObstacle(v, r); exists && !o.NeedsRoot {
			f := advice.Finding{
				Host:    r.Host,
				Message: fmt.Sprintf("the REST API of Patroni on %s cannot be used: %s", r.Host, o.Problem),
			}
			f.Instruct("Check " + o.Check + ".")
			if !o.LacksProgram {
				adviseRESTEdit(v, &f, r)
			}
			all = append(all, f)
		}
	}
	return all
}

func rejectedCtlSections(v view.View) (all []advice.Finding) {
	for _, r := range runningInstances(v) {
		add := func(problem, instruction string) {
			f := advice.Finding{Host: r.Host, Message: "Patroni on " + r.Host + " has " + problem}
			f.Instruct(instruction + ".")
			adviseRESTEdit(v, &f, r)
			all = append(all, f)
		}
		if r.Config.REST.ReadsNeedCert && lacksCtlCertificate(r) {
			add("restapi.verify_client: required, and no ctl.certfile", "Set ctl.certfile and ctl.keyfile")
		}
		if r.Config.REST.HasWrongLogin && r.Config.Unreadable == nil {
			add("another user or password in ctl.authentication than in restapi.authentication", "Make them the same")
		}
	}
	return all
}

// adviseRESTEdit edits the file that has the settings of the API. A reload applies them, and leaves PostgreSQL running.
func adviseRESTEdit(v view.View, f *advice.Finding, r census.Instance) {
	c := clientadvice.ClientsOf(v).WithFile(r.Host, r.Config.Path)
	if file := r.Config.RESTVariablesFile(c.Host.Facts); file != "" {
		f.Add("Variables override Patroni's file. Patroni reads them at its next start; pause it before a restart.")
		f.Advise(advice.Do(clientadvice.EditFile(r.Host, file)).Afterwards())
		return
	}
	f.Advise(advice.Do(clientadvice.EditFile(r.Host, r.Config.Path), c.Reload()).Afterwards())
}

// lacksCtlCertificate is false for a Patroni before 3.1, which presents the API's own certificate instead.
func lacksCtlCertificate(r census.Instance) bool {
	release, isKnown := version.ParseRelease(r.Status.Version)
	changed, _ := version.ParseRelease("3.1.0")
	return r.Config.REST.UsesServerCert && r.Config.Unreadable == nil && isKnown && release.Compare(changed) >= 0
}

// uncheckedRESTAPIs says which APIs only root can read, and which are set up to deny changes. The latter may be
// what the site wants, so it needs no action.
func uncheckedRESTAPIs(v view.View) (needRoot, others []advice.Note) {
	var deniesHost, deniesCtl []string
	for _, r := range runningInstances(v) {
		if o, exists := restObstacle(v, r); exists && o.NeedsRoot {
			needRoot = append(needRoot, advice.NoteOn(r.Host, "Patroni on %s was not asked, because that needs root: %s",
				r.Host, o.Problem))
		}
		if view.DeniesOwnHost(v, v.HostOrZero(r.Host), r.Config) {
			deniesHost = textfmt.AppendNew(deniesHost, r.Host)
		}
		if !r.Config.REST.ReadsNeedCert && lacksCtlCertificate(r) {
			deniesCtl = textfmt.AppendNew(deniesCtl, r.Host)
		}
	}
	if len(deniesHost) > 0 {
		others = append(others, advice.Notef("Patroni on %s denies changes from its own host, which restapi.allowlist "+
			"lacks. patronictl restart fails there, and a recovery starts PostgreSQL with systemd",
			strings.Join(deniesHost, ", ")))
	}
	if len(deniesCtl) > 0 {
		others = append(others, advice.Notef("Patroni on %s has restapi.verify_client: optional, and no ctl.certfile. "+
			"So it denies the changes of a patronictl that uses its file, and failsafe mode cannot work",
			strings.Join(deniesCtl, ", ")))
	}
	return needRoot, others
}

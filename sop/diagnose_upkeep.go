package sop

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/internal/version"
	"github.com/etcdrill/etcdrill/sop/pki"
)

// upkeepRules are about a cluster that serves.
func upkeepRules() []rule {
	return []rule{
		{id: "tls-expiring", severity: SeverityWarning, explains: []string{"certificates"}, detect: certificatesExpiring,
			cause: "A certificate expires soon; after that, no peer or client can connect to the member."},
		{id: "ca-rotation-unfinished", severity: SeverityWarning, detect: rotationUnfinished,
			cause: "A CA rotation was started and not finished."},
		{id: "versions-mixed", severity: SeverityWarning, explains: []string{"versions"}, detect: versionsMixed,
			cause: "An upgrade or a downgrade was started and not finished."},
		{id: "clock-skew", severity: SeverityWarning, explains: []string{"clocks"}, detect: clockSkew,
			cause: "A host's clock is more than a second off, which affects leases and certificates."},
		{id: "unit-disabled", severity: SeverityInfo, detect: unitsDisabled,
			cause: "The member runs, but will not start after a reboot."},
		{id: "voter-count", severity: SeverityInfo, detect: messages(View.voterCount, ""),
			cause: "A cluster needs three voters to tolerate one failure, and five to tolerate two."},
		{id: "slow-disk", severity: SeverityInfo, detect: messages(View.slowDisks, ""),
			cause: "Slow syncs of the write-ahead log delay writes and can cause elections."},
		{id: "data-set-aside", severity: SeverityInfo, detect: dataSetAside,
			cause: "Procedures move old data aside instead of deleting it, and it takes space until you delete it."},
	}
}

func certificatesExpiring(v View) (all []finding) {
	for _, s := range v.statesWhere(func(s memberState) bool { return s.alive }) {
		cert, err := v.pem(pemFile{s.host, v.layout(s.host).Cert})
		if err != nil || !v.layout(anyHost).TLS || v.certProblem(s.host) != nil {
			continue
		}
		left := min(certificatesLast, v.halfLife())
		ends, f := pki.NotAfter(cert), finding{host: s.host, remedy: []advice{runTarget(targetRotateCerts)}}
		what := "the certificate on " + s.host
		if caEnds := pki.NotAfter(v.Admin.Signer); len(v.Admin.Signer) > 0 && caEnds.Sub(v.Taken) < left {
			ends, what, f.remedy = caEnds, "the CA of "+s.host, []advice{runTarget(targetRotateCerts).withValue(flagCA, "trust")}
		}
		if f.message = what + " expires on " + ends.UTC().Format("2006-01-02 15:04 MST"); ends.Sub(v.Taken) < left {
			all = append(all, f)
		}
	}
	return all
}

func rotationUnfinished(v View) (all []finding) {
	for _, text := range v.Admin.rotationFindings() {
		all = append(all, finding{message: text, manual: "Run the next phase when the clients are ready for it."})
	}
	return all
}

func versionsMixed(v View) []finding {
	r, running := v.firstRefusal([]Safeguard{oneMinor()}, nil), v.Versions()
	if r == nil || !v.Linear {
		return nil
	}
	slices.SortFunc(running, func(a, b string) int {
		x, _ := version.Parse(a)
		y, _ := version.Parse(b)
		return slices.Compare([]int{x.Major, x.Minor, x.Patch}, []int{y.Major, y.Minor, y.Patch})
	})
	f := finding{message: "the members run etcd " + strings.Join(running, " and "), remedy: []advice{runTarget(targetUpgrade, running[len(running)-1])}}
	if i := slices.IndexFunc(v.Looks, func(l Look) bool { return l.Downgrading }); i >= 0 {
		f.message += ", and a downgrade to " + v.Looks[i].DowngradeTo + " is in progress"
		if len(running) > 1 {
			f.remedy = []advice{runTarget(targetUpgrade, running[0]).with(flagDowngrade)}
		}
	}
	return []finding{f}
}

func clockSkew(v View) (all []finding) {
	for _, r := range refusalsIn(clocksAgree().Holds(v)) {
		all = append(all, finding{host: r.Host, message: r.Host + ": " + r.Found, manual: "Set up time synchronization on that host and on the admin host."})
	}
	return all
}

func unitsDisabled(v View) (all []finding) {
	for _, s := range v.statesWhere(func(s memberState) bool { return s.alive && s.unit.Enabled == "disabled" }) {
		all = append(all, finding{host: s.host, message: v.unit(s.host) + " on " + s.host + " is disabled", remedy: starting(s)})
	}
	return all
}

// voterCount reports a number of voters that is too small, or even.
func (v View) voterCount() []string {
	switch n := len(v.Voters()); {
	case n > 0 && n < 3:
		return []string{fmt.Sprintf("production needs three voters or more, and there are %d", n)}
	case n > 0 && n%2 == 0:
		return []string{fmt.Sprintf("%d voters tolerate no more failures than %d", n, n-1)}
	}
	return nil
}

func dataSetAside(v View) (all []finding) {
	for _, text := range v.asides() {
		all = append(all, finding{message: text})
	}
	return all
}

package rules

import (
	"maps"
	"regexp"
	"slices"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// withCertSafeguards refuses a plan before its first change if one of its writes would be refused.
func withCertSafeguards(p plan.Procedure, pl plan.Plan, v view.View) plan.Plan {
	for _, s := range pl.Steps() {
		for _, need := range step.CertSafeguards(s.Act, plan.TraitsOf(p).CertPurpose) {
			if s.Until(v) != nil && need.Holds(v) != nil {
				pl.Needs = append(slices.Clip(pl.Needs), need)
			}
		}
	}
	return pl
}

// IsSameFile reports whether a path is a file on a host, or what that file is known to link to.
func IsSameFile(v view.View, name, file, path string) bool {
	return path != "" && (path == file || path == v.HostOrZero(name).Facts.Files[file].Real)
}

// certServers are the programs that may serve with a member's certificate, and read it only at a start or a reload.
var certServers = []struct {
	program string
	setting *regexp.Regexp // its submatch is the path
}{
	{"PostgreSQL", regexp.MustCompile(`(?m)^[^#\n]*\bssl_cert_file\b["']?\s*[:=]?\s*["']?([^\s"',}]+)`)},
	{"Patroni's REST API", regexp.MustCompile(`(?m)^restapi:.*(?:\n[ \t#].*|\n)*?\bcertfile:\s*["']?([^\s"',}]+)`)},
}

// withCertUserWarnings names the other programs that use a certificate which a plan replaces.
func withCertUserWarnings(pl plan.Plan, v view.View) plan.Plan {
	for _, s := range pl.Steps() {
		name, cert := plan.HostOfAct(s.Act), plan.TLSFileOf(s.Act, v)
		if cert == "" || !v.HostOrZero(name).Facts.Files[cert].Exists || s.Until(v) == nil {
			continue
		}
		for _, program := range serversWithCert(v, name, cert) {
			keeps := advice.NoteOn(name, "%s on %s uses %s too, and keeps the old certificate until it is reloaded",
				program, name, cert)
			plan.WarnOfFollowUp(&pl, v, keeps.Advise("; a reload of Patroni does that"))
		}
	}
	return pl
}

// serversWithCert goes by the files that were read on a host, which include Patroni's.
func serversWithCert(v view.View, name, cert string) (programs []string) {
	files := slices.Collect(maps.Values(v.HostOrZero(name).Facts.Files))
	for _, server := range certServers {
		for _, f := range files {
			m := server.setting.FindSubmatch(f.Content)
			if m != nil && IsSameFile(v, name, cert, string(m[1])) {
				programs = append(programs, server.program)
				break
			}
		}
	}
	return programs
}

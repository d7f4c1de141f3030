package engine

import (
	"maps"
	"regexp"
	"slices"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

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
			if m != nil && isSameFile(v, name, cert, string(m[1])) {
				programs = append(programs, server.program)
				break
			}
		}
	}
	return programs
}

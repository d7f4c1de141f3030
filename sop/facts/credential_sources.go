package facts

import (
	"crypto/x509"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/certs"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/pki"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/view"
)

// caKey returns the path of a key beside the CA certificate, or "".
func caKey(s advice.CredentialSource) string {
	dir, stem := path.Dir(s.Installation.CA), strings.TrimSuffix(path.Base(s.Installation.CA), path.Ext(s.Installation.CA))
	for _, name := range []string{stem + ".key", stem + "-key.pem", "ca.key", "ca-key.pem"} {
		if slices.Contains(s.Facts.Dirs[dir].Entries, name) {
			return path.Join(dir, name)
		}
	}
	return ""
}

// clientPair returns a pair that is valid for clients, and its name in files/pki. A peer's is,
// because peers connect to each other.
func clientPair(s advice.CredentialSource) (name, cert, key string) {
	name, v := path.Base(s.Installation.Name), s.Installation.Next.Values
	if c := certs.Leaf(s.Facts.Files[s.Installation.Cert].Content); c != nil && !certs.Allows(c, x509.ExtKeyUsageClientAuth) {
		return name + "-peer", v["peer-cert-file"], v["peer-key-file"]
	}
	return name, s.Installation.Cert, s.Installation.Key
}

// FetchCredentials says where the CA, and with client also a client certificate, were seen. It
// returns the commands that copy them to dir, for the files that are not there yet.
func FetchCredentials(sources []advice.CredentialSource, dir pki.Dir, client bool) (where advice.Text, commands []advice.Command) {
	sources = slices.DeleteFunc(slices.Clone(sources), func(s advice.CredentialSource) bool {
		d := s.Facts.Dirs[path.Dir(s.Installation.CA)]
		return !s.Installation.Own() || !s.Installation.TLS || !slices.Contains(d.Entries, path.Base(s.Installation.CA)) && !s.Facts.Files[s.Installation.CA].Exists && d.Problem == ""
	})
	if len(sources) == 0 {
		return advice.Text{}, nil
	}
	s := sources[max(0, slices.IndexFunc(sources, func(s advice.CredentialSource) bool { return caKey(s) != "" }))]
	fetch := func(from, to string) {
		if info, err := os.Stat(to); err != nil || info.Size() == 0 { // a command that failed leaves an empty file
			commands = append(commands, advice.Command{Copy: &advice.RemoteFile{Source: s, From: from, To: to}})
		}
	}
	where = advice.Say(fmt.Sprintf("On %s, the CA certificate is %s.", s.Host, s.Installation.CA))
	ours, _ := dir.LoadCert()
	if c, theirs := certs.Leaf(ours), s.Facts.Files[s.Installation.CA].Content; c != nil && len(theirs) > 0 && !pki.HoldsCerts(theirs, ours) && !pki.HoldsCerts(ours, theirs) {
		return where.Add(fmt.Sprintf(" %s has another CA: move it aside, or keep this inventory in another directory. Then repeat the command.", dir)), nil
	}
	fetch(s.Installation.CA, dir.CACertPath())
	if name, cert, key := clientPair(s); client && cert != "" {
		where = where.Add(fmt.Sprintf(" The member's own %s can serve as a client certificate.", cert))
		if _, err := dir.Load(); err != nil { // a CA with its key issues one
			fetch(cert, dir.CertPath(name))
			fetch(key, dir.KeyPath(name))
		}
	}
	switch {
	case caKey(s) != "":
		where = where.Add(fmt.Sprintf(" The CA's key seems to be %s. It is needed only to issue certificates, as addMember and rotateCerts do; "+
			"skip its command if it must stay on that host.", caKey(s)))
		fetch(caKey(s), dir.CAKeyPath())
	case slices.ContainsFunc(sources, func(s advice.CredentialSource) bool { return s.Facts.Dirs[path.Dir(s.Installation.CA)].Problem != "" }):
		where = where.Add(" Only root can see whether the CA's key is beside it: %s.", advice.StatusAsRoot())
	default:
		where = where.Add(" The CA's key was not seen beside it on any member. Without that key, etcdrill writes signing requests for new certificates.")
	}
	if len(commands) > 0 {
		commands = slices.Insert(commands, 0, advice.RunLocal("mkdir", "-p", filepath.Dir(dir.CACertPath()), filepath.Dir(dir.CertPath("NAME"))))
	}
	return where, commands
}

// credentialsOnHosts is FetchCredentials for an observed cluster.
func credentialsOnHosts(v view.View) (where advice.Text, commands []advice.Command) {
	var sources []advice.CredentialSource
	for _, name := range guard.ReachableHostNames(v) {
		sources = append(sources, advice.CredentialSource{Host: name, Installation: view.InstallationOn(v, name), Facts: v.HostOrZero(name).Facts})
	}
	return FetchCredentials(sources, v.Admin.PKIDir, !v.Exists())
}

// WithCredentialSources adds to a finding where the missing files are.
func WithCredentialSources(v view.View, f advice.Finding) []advice.Finding {
	switch where, commands := credentialsOnHosts(v); {
	case !where.IsEmpty():
		f.AddText(advice.Say("Or take the files from a member. ").Join(where))
		f.Recommend(append(commands, advice.Status())...)
		f.Advise(f.Remedy().OnlyIf("you take the files from a member"))
	case slices.ContainsFunc(guard.ReachableHostNames(v), func(h string) bool { return plan.IsHiddenError(view.InstallationOn(v, h).Problem) }):
		f.Add("With -sudo, status says where these files are on the hosts.")
		f.Recommend(advice.StatusAsRoot())
	}
	return []advice.Finding{f}
}

// AddCredentialSources does the same for a refusal that these files would resolve.
func AddCredentialSources(r *plan.Refusal, v view.View) {
	if !slices.Contains([]string{safeguard.CA, safeguard.CAKey, safeguard.CertificateGiven}, r.Safeguard) && health.ClientCertificateProblem(v) == "" {
		return
	}
	if where, commands := credentialsOnHosts(v); !where.IsEmpty() {
		if !r.Hint.IsEmpty() {
			where = r.Hint.Add(". ").Join(where)
		}
		r.Hint = where
		r.HintCommands = commands
	}
}

// ClientCertificateUnusable returns a finding if the admin host's client certificate prevents all
// queries to members.
func ClientCertificateUnusable(v view.View) []advice.Finding {
	problem := health.ClientCertificateProblem(v)
	if problem == "" {
		return nil
	}
	return WithCredentialSources(v, advice.Finding{Message: "no member can be queried: " + problem,
		Advice: advice.Steps{advice.Say(ClientCertificateAdvice)}})
}

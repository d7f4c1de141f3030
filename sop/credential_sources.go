package sop

import (
	"crypto/x509"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/certs"
	"github.com/etcdrill/etcdrill/sop/internal/member"
	"github.com/etcdrill/etcdrill/sop/pki"
)

// An admin host without the cluster's CA or a client certificate can often get them from the
// members' hosts. etcdrill only prints the commands for that. It recognizes a CA's key by its
// file name, and never reads it.

// A credentialSource is a member's host.
type credentialSource struct {
	host  string
	in    *member.Installation
	facts host.Facts
}

// caKey returns the path of a key beside the CA certificate, or "".
func (s credentialSource) caKey() string {
	dir, stem := path.Dir(s.in.CA), strings.TrimSuffix(path.Base(s.in.CA), path.Ext(s.in.CA))
	for _, name := range []string{stem + ".key", stem + "-key.pem", "ca.key", "ca-key.pem"} {
		if slices.Contains(s.facts.Dirs[dir].Entries, name) {
			return path.Join(dir, name)
		}
	}
	return ""
}

// clientPair returns a pair that is valid for clients, and its name in files/pki. A peer's is,
// because peers connect to each other.
func (s credentialSource) clientPair() (name, cert, key string) {
	name, v := path.Base(s.in.Name), s.in.Next.Values
	if c := certs.Leaf(s.facts.Files[s.in.Cert].Content); c != nil && !certs.Allows(c, x509.ExtKeyUsageClientAuth) {
		return name + "-peer", v["peer-cert-file"], v["peer-key-file"]
	}
	return name, s.in.Cert, s.in.Key
}

// fetchCredentials says where the CA, and with client also a client certificate, were seen. It
// returns the commands that copy them to dir, for the files that are not there yet.
func fetchCredentials(sources []credentialSource, dir pki.Dir, client bool) (where string, commands []advice) {
	sources = slices.DeleteFunc(slices.Clone(sources), func(s credentialSource) bool {
		d := s.facts.Dirs[path.Dir(s.in.CA)]
		return !s.in.Own() || !s.in.TLS || !slices.Contains(d.Entries, path.Base(s.in.CA)) && !s.facts.Files[s.in.CA].Exists && d.Problem == ""
	})
	if len(sources) == 0 {
		return "", nil
	}
	s := sources[max(0, slices.IndexFunc(sources, func(s credentialSource) bool { return s.caKey() != "" }))]
	fetch := func(from, to string) {
		if info, err := os.Stat(to); err != nil || info.Size() == 0 { // a command that failed leaves an empty file
			commands = append(commands, advice{copy: &remoteFile{s, from, to}})
		}
	}
	where = fmt.Sprintf("On %s, the CA certificate is %s.", s.host, s.in.CA)
	ours, _ := dir.LoadCert()
	if c, theirs := certs.Leaf(ours), s.facts.Files[s.in.CA].Content; c != nil && len(theirs) > 0 && !pki.HoldsCerts(theirs, ours) && !pki.HoldsCerts(ours, theirs) {
		return where + fmt.Sprintf(" %s has another CA: move it aside, or keep this inventory in another directory. Then repeat the command.", dir), nil
	}
	fetch(s.in.CA, dir.CACertPath())
	if name, cert, key := s.clientPair(); client && cert != "" {
		where += fmt.Sprintf(" The member's own %s can serve as a client certificate.", cert)
		if _, err := dir.Load(); err != nil { // a CA with its key issues one
			fetch(cert, dir.CertPath(name))
			fetch(key, dir.KeyPath(name))
		}
	}
	switch {
	case s.caKey() != "":
		where += fmt.Sprintf(" The CA's key seems to be %s. It is needed only to issue certificates, as addMember and rotateCerts do; "+
			"skip its command if it must stay on that host.", s.caKey())
		fetch(s.caKey(), dir.CAKeyPath())
	case slices.ContainsFunc(sources, func(s credentialSource) bool { return s.facts.Dirs[path.Dir(s.in.CA)].Problem != "" }):
		where += " Only root can see whether the CA's key is beside it: status -sudo."
	default:
		where += " The CA's key was not seen beside it on any member. Without that key, etcdrill writes signing requests for new certificates."
	}
	if len(commands) > 0 {
		commands = slices.Insert(commands, 0, runHere("mkdir", "-p", filepath.Dir(dir.CACertPath()), filepath.Dir(dir.CertPath("NAME"))))
	}
	return where, commands
}

// credentialsOnHosts is fetchCredentials for an observed cluster.
func credentialsOnHosts(v View) (where string, commands []advice) {
	var sources []credentialSource
	for _, name := range v.reachableNames() {
		sources = append(sources, credentialSource{name, v.installation(name), v.hostView(name).Facts})
	}
	return fetchCredentials(sources, v.Admin.pkiDir, !v.Exists())
}

// withCredentialSources adds to a finding where the missing files are.
func withCredentialSources(v View, f finding) []finding {
	switch where, commands := credentialsOnHosts(v); {
	case where != "":
		f.manual, f.remedy = f.manual+" Or take the files from a member. "+where, append(commands, checkAgain())
	case slices.ContainsFunc(v.reachableNames(), func(h string) bool { return isHidden(v.installation(h).Problem) }):
		f.manual, f.remedy = f.manual+" With -sudo, status says where these files are on the hosts.", []advice{checkAgain().with(flagSudo)}
	}
	return []finding{f}
}

// addCredentialSources does the same for a refusal that these files would resolve.
func (r *Refusal) addCredentialSources(v View, c Caller) {
	if !slices.Contains([]string{"ca", "ca-key", certificateGiven}, r.Safeguard) && clientCertificateProblem(v) == "" {
		return
	}
	if where, commands := credentialsOnHosts(v); where != "" {
		r.Hint, r.commands = strings.TrimPrefix(r.Hint+". "+where, ". "), c.commands(v, commands)
	}
}

// A remoteFile is a file to copy from a host to the admin host.
type remoteFile struct {
	on       credentialSource
	from, to string
}

// command makes a copy that only the user can read.
func (f remoteFile) command(v View, c Caller) string {
	read := v.onHost(f.on.host, quoteWords([]string{"cat", f.from}))
	if c.Embedded { // its hosts are directories, by name or by address
		root := filepath.Join(c.LabHosts, f.on.host)
		if _, err := os.Stat(root); err != nil && len(f.on.facts.Addrs) > 0 {
			root = filepath.Join(c.LabHosts, f.on.facts.Addrs[0])
		}
		read = quoteWords([]string{"cat", filepath.Join(root, f.from)})
	}
	return "(umask 077; " + read + " > " + quoteArgument(f.to) + ")"
}

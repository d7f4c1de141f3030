package fake

import (
	"cmp"
	"context"
	"crypto/x509"
	"encoding/pem"
	"net"
	"slices"
	"strings"

	"go.etcd.io/etcd/api/v3/authpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/etcdrill/etcdrill/internal/version"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/logins"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/probe"
	"github.com/etcdrill/etcdrill/sop/view"
)

// Probe implements probe.Simulator. A member answers by the settings that it started with.
func (h *Host) Probe(ctx context.Context, r probe.Request) probe.Result {
	result := withStage(h.request(ctx, r))
	if result.Stage == probe.StageServerCert { // the probe goes on with its own CA
		r.CA = ""
		if next := withStage(h.request(ctx, r)); next.Outcome == probe.Rejected && next.Stage != result.Stage {
			result.Further = []probe.Failure{next.Failure()}
		}
	}
	return result
}

func withStage(result probe.Result) probe.Result {
	says := func(text string) bool { return strings.Contains(result.Reason, text) }
	switch {
	case result.Outcome == probe.Unreachable:
		result.Stage = probe.StageConnection
	case result.Outcome != probe.Rejected, result.Stage != "":
	case result.KeyDenied:
		result.Stage = probe.StageFiles
	case says("does not look like"):
		result.Stage = probe.StageScheme
	case says("remote error"), says("CommonName"):
		result.Stage = probe.StageClientCert
	case result.Link == probe.LinkFails:
		result.Stage = probe.StageServerCert
	case says("permission denied"):
		result.Stage = probe.StagePermission
	case result.Denied:
		result.Stage = probe.StageLogin
	default:
		result.Stage = probe.StageAPI
	}
	return result
}

func (h *Host) request(ctx context.Context, r probe.Request) probe.Result {
	if err := h.enter(ctx); err != nil {
		return probe.Result{Outcome: probe.NotChecked, Reason: err.Error()}
	}
	m := h.m
	defer m.W.Mu.Unlock()
	result := h.answer(r)
	files := map[string]host.File{r.CA: m.File(r.CA), r.Cert: m.File(r.Cert), r.Key: m.File(r.Key)}
	result.Files = probe.DescribeFiles(r, files, result.Outcome)
	return result
}

func (h *Host) answer(r probe.Request) probe.Result {
	m := h.m
	if h.Op.Plain {
		key := host.Facts{Files: map[string]host.File{r.Key: {}}}
		if r.Key != "" {
			m.hide(&key)
		}
		r.Anonymous = r.Anonymous || key.Files[r.Key].Problem != ""
	}
	if user := r.Opener.User; user != "" && !h.Op.Plain {
		if t := m.try(host.Trial{User: user, Reads: []string{r.CA, r.Cert, r.Key}}); t.Status == host.TrialDenied {
			return probe.Result{Outcome: probe.Rejected, Link: probe.LinkFails, Reason: t.Said, KeyDenied: true}
		}
	}
	name, port, _ := net.SplitHostPort(r.Address())
	if view.IsHostLocal(r.URL) {
		name = m.Name
	}
	if problem := m.dial(net.JoinHostPort(name, port)); problem != "" {
		return probe.Result{Outcome: probe.Unreachable, Link: probe.LinkFails, Reason: problem}
	}
	p := m.W.Machines[name].Proc
	if proxy := m.W.Machines[name].proxies[Atoi(port)]; proxy != nil {
		p = proxy.pick(m.W)
	}
	switch {
	case r.API == probe.TCP:
		return probe.Result{Outcome: probe.NotChecked, Link: probe.LinkWorks, Reason: "no request was sent"}
	case p == nil || !p.Ready:
		return probe.Result{Outcome: probe.Unreachable, Link: probe.LinkFails, Reason: "i/o timeout"}
	case !p.servesAPI(r.API):
		return probe.Result{Outcome: probe.Rejected, Link: probe.LinkWorks, Reason: "the member does not serve the " + string(r.API) + " (status 404)"}
	case r.Anonymous:
		return probe.Result{Outcome: probe.NotChecked, Reason: probe.ErrNeedsRoot.Error(), NeedsRoot: true}
	}
	if reason := m.handshakeError(r, p); reason != "" {
		return probe.Result{Outcome: probe.Rejected, Link: probe.LinkFails, Reason: reason}
	}
	if reason := m.rejection(r, p); reason != "" {
		return probe.Result{Outcome: probe.Rejected, Link: probe.LinkWorks, Reason: reason, Denied: strings.HasPrefix(reason, "etcdserver: ")}
	}
	result := probe.Result{Outcome: probe.Accepted, Link: probe.LinkWorks, Origin: probe.Origin{Cluster: p.C.ID, Member: p.ID}}
	if err := p.memberListDenial(r); err != nil {
		result.Outcome, result.Stage, result.Reason = probe.Rejected, probe.StageMemberList, err.Error()
	}
	return result
}

// memberListDenial is for a client that may read its keys.
func (p *Process) memberListDenial(r probe.Request) error {
	release, user := version.Etcd(p.Version), p.C.Users[r.User]
	isRoot := user != nil && slices.Contains(user.Roles, view.RootName)
	switch {
	case !p.C.Auth || !r.ListsMembers || r.API != probe.Gateway:
		return nil
	case r.ListsBeforeLogin && release.Has(version.ListsMembersAfterLogin):
		return rpctypes.ErrUserEmpty
	case !isRoot && release.Has(version.ListsMembersOnlyToRoot):
		return rpctypes.ErrPermissionDenied
	}
	return nil
}

// A proxy forwards each connection to the next of its members that serves, as etcd's gateway does.
type proxy struct {
	hosts []string
	turn  int
}

func (p *proxy) pick(w *world) *Process {
	for range p.hosts {
		p.turn++
		if member := w.Machines[p.hosts[p.turn%len(p.hosts)]].Proc; member != nil && member.Ready {
			return member
		}
	}
	return nil
}

// RunProxy starts a proxy for the members on some hosts, or replaces the one on that port.
func (m *Machine) RunProxy(port int, hosts ...string) {
	m.W.Mu.Lock()
	defer m.W.Mu.Unlock()
	m.Listeners[port] = "proxy"
	if m.proxies == nil {
		m.proxies = map[int]*proxy{}
	}
	m.proxies[port] = &proxy{hosts: hosts}
}

// setting returns the value of a setting that the process started with, or "".
func (p *Process) setting(key string) string {
	for _, s := range p.Conf.Other {
		if s.Key == key && s.Section != "peer-transport-security" {
			return strings.Trim(s.Value, "\"' \n")
		}
	}
	return ""
}

func (p *Process) servesAPI(api probe.API) bool {
	switch api {
	case probe.V2:
		return view.MinorVersion(p.Version) < "3.6" && p.setting("enable-v2") == "true"
	case probe.Gateway:
		return p.setting("enable-grpc-gateway") != "false"
	}
	return true
}

// Accepts reports whether the member on a machine would serve a request from another.
func (m *Machine) Accepts(from *Machine, r probe.Request) bool {
	m.W.Mu.Lock()
	defer m.W.Mu.Unlock()
	m.W.Tick()
	return m.Proc != nil && m.Proc.Ready && from.handshakeError(r, m.Proc) == "" && from.rejection(r, m.Proc) == ""
}

// handshakeError returns why a connection from this machine to a member fails, or "".
func (m *Machine) handshakeError(r probe.Request, p *Process) string {
	switch {
	case r.UsesTLS() != strings.HasPrefix(p.Conf.ClientURL, "https:"):
		return "tls: first record does not look like a TLS handshake"
	case !r.UsesTLS():
		return ""
	case r.Cert == "" && p.Conf.CAFile != "":
		return "remote error: tls: certificate required"
	}
	return cmp.Or(m.Distrust[r.Address()], m.W.Handshake(TLSParty{Trust: m.File(r.CA).Content, Cert: m.File(r.Cert).Content}, p))
}

// rejection returns why a member rejects a request from this machine, or "".
func (m *Machine) rejection(r probe.Request, p *Process) string {
	certName := ""
	if r.UsesTLS() && r.Cert != "" && p.setting("client-cert-auth") == "true" {
		certName = m.commonName(r.Cert)
	}
	user := p.C.Users[r.User]
	switch {
	case !p.C.Auth || r.API == probe.V2: // the v2 API has users of its own
		return ""
	case r.API == probe.Gateway && certName != "":
		return "the HTTP gateway answers with status 400: CommonName of client sending a request against gateway will be ignored and not used as expected"
	case r.User == "" && certName == "":
		return rpctypes.ErrUserEmpty.Error()
	case r.User == "":
		user = p.C.Users[certName]
	case !user.Accepts(r.Password):
		return rpctypes.ErrAuthFailed.Error()
	}
	if user == nil || !slices.Contains(user.Roles, view.RootName) && !p.C.mayRead(user, r.Reads) {
		return rpctypes.ErrPermissionDenied.Error()
	}
	return ""
}

// commonName returns the common name of a certificate. If a test has made none, it is the
// host's name, as with Pigsty.
func (m *Machine) commonName(file string) string {
	if block, _ := pem.Decode(m.File(file).Content); block != nil {
		if cert, err := x509.ParseCertificate(block.Bytes); err == nil {
			return cert.Subject.CommonName
		}
	}
	return m.Name
}

func (c *Cluster) mayRead(u *User, key string) bool {
	return slices.ContainsFunc(u.Roles, func(role string) bool {
		return slices.ContainsFunc(c.Roles[role], func(p *authpb.Permission) bool {
			return p.PermType != authpb.WRITE && logins.PermissionCovers(p, key, strings.HasSuffix(key, "/"))
		})
	})
}

// GiveClientsLogin puts a user in the files of every Patroni and vip-manager, and creates it in
// etcd with access to their keys. It does not enable authentication.
func (g *Rig) GiveClientsLogin(user string) {
	c := g.Etcd()
	g.World.Mu.Lock()
	defer g.World.Mu.Unlock()
	c.Users[user] = &User{Password: "hush", Roles: []string{user}}
	c.Roles[user] = []*authpb.Permission{{PermType: authpb.READWRITE, Key: []byte("/pg/"), RangeEnd: []byte("/pg0")}}
	for _, m := range g.World.Machines {
		if m.Patroni != nil {
			m.Replace(config.PatroniPath, "  password: 'hush'", "  username: "+user+"\n  password: 'hush'")
			m.Replace(config.VIPManagerPath, "etcd-password:", "etcd-user: "+user+"\netcd-password:")
		}
	}
}

// Replace changes the first occurrence of a text in a file, and keeps the file's time.
func (m *Machine) Replace(file, old, text string) {
	n := *m.Files[file]
	n.Content = []byte(strings.Replace(string(n.Content), old, text, 1))
	m.Files[file] = &n
}

// LockedOutClients names each running Patroni and vip-manager that etcd would turn away with the login that
// it has loaded, which need not be the one in its file.
func (g *Rig) LockedOutClients() (names []string) {
	c := g.Etcd()
	g.World.Mu.Lock()
	defer g.World.Mu.Unlock()
	g.World.Tick()
	admits := func(name, password, key string) bool {
		user := c.Users[name]
		return !c.Auth || user.Accepts(password) && (slices.Contains(user.Roles, view.RootName) || c.mayRead(user, key))
	}
	for _, m := range g.World.Machines {
		if p := m.Patroni; p != nil && p.On {
			loaded, _ := config.ParsePatroni([]byte(p.Read)) // an invalid file has no login
			if !admits(loaded.User, loaded.Password, p.Pg.key("")) {
				names = append(names, "Patroni on "+m.Name)
			}
		}
		if v := m.VIP; v != nil && v.On && !admits(v.login[0], v.login[1], m.Patroni.Pg.key("leader")) {
			names = append(names, "vip-manager on "+m.Name)
		}
	}
	slices.Sort(names)
	return names
}

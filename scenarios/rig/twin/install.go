package twin

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/internal/parallel"
	"github.com/etcdrill/etcdrill/scenarios/rig/layout"
	"github.com/etcdrill/etcdrill/sop/capture"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/pki"
)

const day = 24 * time.Hour

func (b *builder) createCA(context.Context) (err error) {
	if !b.TLS() || b.Admin.CA == "" && !slices.ContainsFunc(b.Hosts, runsAtFirst) {
		return nil
	}
	created := b.lab.Now.Add(-3 * day) // before any expired certificate begins
	switch expires := b.labTime(b.Admin.CAExpires); {
	case b.Admin.CAExpires.IsZero():
	case expires.Before(b.lab.Now.Add(day)):
		b.note("the expiry of the CA: the twin's is valid")
	case expires.Before(created.Add(pki.CAValidity)):
		created = expires.Add(-pki.CAValidity)
	}
	if b.ca, err = pki.NewCA(rand.Reader, created); err != nil {
		return err
	}
	return b.lab.PKI.Save(b.ca)
}

// runsAtFirst reports whether etcd runs on a host while the twin is built.
func runsAtFirst(h capture.Host) bool {
	return isInitialMember(h) || h.Data == capture.Foreign || h.Member != nil && !h.Member.Unstarted
}

func has(h capture.Host, part capture.Part) bool { return slices.Contains(h.Has, part) }

// install gives each host what it has in the end, and what its member needs to run at first.
func (b *builder) install(ctx context.Context) error {
	return parallel.Each(b.hostsWhere(func(h capture.Host) bool { return h.Installation != nil }), func(h capture.Host) error {
		in, runs := h.Installation, runsAtFirst(h)
		version := cmp.Or(h.Running, h.Version)
		if runs || hasStartableUnit(h) { // the unit must start the lab's etcd, whichever path the capture names
			version = cmp.Or(version, b.lab.Etcd)
		}
		acts := b.programs(h, version, b.lab.Etcd)
		files := runs || slices.ContainsFunc([]capture.Part{capture.Unit, capture.Config, capture.InvalidConfig, capture.Certificate}, func(p capture.Part) bool { return has(h, p) })
		if !files && !has(h, capture.User) && h.Reach == "" || in.User != config.User {
			removal, err := layout.RemoveUser(ctx, b.on(h))
			if acts = append(acts, removal...); err != nil {
				return err
			}
		}
		if in.User != "root" && (files || has(h, capture.User)) {
			acts = append(acts, host.AddUser{Name: in.User, Home: config.HomeDir})
		}
		if files {
			certificates, err := b.certificates(h, false)
			if err != nil {
				return err
			}
			acts = slices.Concat(acts, directories(h), certificates, b.files(h, b.firstSettings(h, b.hostsWhere(isInitialMember), config.StateNew)))
		}
		return b.do(ctx, h, acts...)
	})
}

// programs returns the actions that replace the installed version of etcd, and move it to its place.
func (b *builder) programs(h capture.Host, version, installed string) (acts []host.Act) {
	in := h.Installation
	switch {
	case version == "" && in.Binary == config.BinaryPath && len(b.lab.Packages) == 0:
		if h.Reach == "" {
			b.note("that %s has no etcd yet: this lab has no packages to install", h.Name)
		}
		return nil
	case version == "" || version == installed:
	case slices.Contains(b.lab.Packages, version):
		acts = append(acts, host.InstallPackage{Package: "etcd", Version: version})
	default:
		b.note("etcd %s: the twin runs %s", version, b.lab.Etcd)
	}
	for _, p := range []struct {
		name, to string
		wanted   bool
	}{
		{"etcd", in.Binary, true},
		{"etcdctl", toolPath(h, "etcdctl"), has(h, capture.Etcdctl)},
		{"etcdutl", toolPath(h, "etcdutl"), has(h, capture.Etcdutl) || b.lab.Snapshot.Path != "" && isInitialMember(h)},
	} {
		from := path.Join("/usr/bin", p.name)
		switch {
		case version == "" || !p.wanted:
			acts = append(acts, host.RemoveFile{Path: from})
		case from != p.to:
			acts = append(acts, host.MakeDir{Path: path.Dir(p.to), Owner: "root", Group: "root", Mode: 0o755}, host.CopyProgram{From: from, Path: p.to}, host.RemoveFile{Path: from})
		}
	}
	return acts
}

func toolPath(h capture.Host, tool string) string {
	return path.Join(path.Dir(h.Installation.Binary), tool)
}

func directories(h capture.Host) (acts []host.Act) {
	in := h.Installation
	for _, file := range []string{in.Conf, in.TLS.CA, in.TLS.Cert, in.TLS.Key, in.PeerTLS.CA, in.PeerTLS.Cert, in.PeerTLS.Key} {
		if path.Dir(file) == config.ConfDir {
			acts = append(acts, host.MakeDir{Path: config.ConfDir, Owner: in.User, Group: in.User, Mode: 0o750})
		} else {
			acts = append(acts, parentOf(file)...)
		}
	}
	for _, dir := range []string{in.DataDir, in.WALDir} {
		if dir != "" && (runsAtFirst(h) || has(h, capture.Config)) {
			acts = append(acts, host.MakeDir{Path: dir, Owner: in.User, Group: in.User, Mode: 0o700})
		}
	}
	return acts
}

// parentOf returns the action that creates the directory of a file, unless it is a top-level one.
func parentOf(file string) []host.Act {
	if dir := path.Dir(file); strings.Count(dir, "/") > 1 && dir != config.ConfDir {
		return []host.Act{host.MakeDir{Path: dir, Owner: "root", Group: "root", Mode: 0o755}}
	}
	return nil
}

func unitPath(h capture.Host) string {
	if h.Installation.Packaged {
		return config.Pigsty().PackagedUnitPath()
	}
	return config.UnitPath
}

// firstSettings are those with which a member is started while the twin is built.
func (b *builder) firstSettings(h capture.Host, peers []capture.Host, state string) capture.Settings {
	shared := h.Installation.Settings
	if h.Installation.RunningSettings != nil {
		shared = h.Installation.RunningSettings
	}
	s := b.settings(h, shared, peers, state)
	delete(s, "force-new-cluster")
	return s
}

// settings adds a member's own settings to those of the capture.
func (b *builder) settings(h capture.Host, shared capture.Settings, peers []capture.Host, state string) capture.Settings {
	in, here := h.Installation, b.lab.Here
	listen := func(url string) string {
		if capture.HostIn(url) != h.Address {
			return withHost(url, "0.0.0.0")
		}
		return here(url)
	}
	s := capture.Settings{
		"name": in.Name, "data-dir": in.DataDir, "wal-dir": config.LogIn(in.WALDir),
		"initial-advertise-peer-urls": here(in.PeerURL), "listen-peer-urls": listen(in.PeerURL),
		"advertise-client-urls": here(in.ClientURL), "listen-client-urls": listen(in.ClientURL),
		"initial-cluster": b.initialCluster(peers), "initial-cluster-state": state, "initial-cluster-token": token,
	}
	if capture.HostIn(in.ClientURL) == h.Address {
		s["listen-client-urls"] += "," + withHost(in.ClientURL, "127.0.0.1")
	}
	if strings.HasPrefix(in.ClientURL, "https:") {
		s["trusted-ca-file"], s["cert-file"], s["key-file"] = in.TLS.CA, in.TLS.Cert, in.TLS.Key
	}
	if strings.HasPrefix(in.PeerURL, "https:") {
		s["peer-trusted-ca-file"], s["peer-cert-file"], s["peer-key-file"] = in.PeerTLS.CA, in.PeerTLS.Cert, in.PeerTLS.Key
	}
	if in.NoClientCA {
		delete(s, "trusted-ca-file")
	}
	if in.NoPeerCA {
		delete(s, "peer-trusted-ca-file")
	}
	maps.Copy(s, shared)
	for name, urls := range shared {
		if strings.HasPrefix(name, "listen-") {
			s[name] = onOwnAddress(urls, here(h.Address))
		}
	}
	maps.DeleteFunc(s, func(_, value string) bool { return value == "" })
	return s
}

// onOwnAddress moves the URLs on which a member listens to its address in the lab. Those that every host
// has, such as 127.0.0.1, stay.
func onOwnAddress(urls, own string) string {
	all := strings.Split(urls, ",")
	for i, url := range all {
		if address, err := netip.ParseAddr(capture.HostIn(url)); err == nil && address.IsGlobalUnicast() {
			all[i] = withHost(url, own)
		}
	}
	return strings.Join(all, ",")
}

const token = "twin"

func (b *builder) initialCluster(hosts []capture.Host) string {
	var peers []string
	for _, h := range hosts {
		peers = append(peers, h.Installation.Name+"="+b.lab.Here(h.Installation.PeerURL))
	}
	return strings.Join(peers, ",")
}

// files returns the actions that write a member's unit and configuration.
func (b *builder) files(h capture.Host, s capture.Settings) []host.Act {
	in := h.Installation
	unit, conf := in.Render(s)
	acts := append(parentOf(unitPath(h)), host.WriteFile{Path: unitPath(h), Content: unit, Owner: "root", Group: "root", Mode: 0o644})
	for _, name := range in.DropIns {
		file := path.Join(config.JoinDropInDir, name)
		acts = append(append(acts, parentOf(file)...), host.WriteFile{Path: file, Content: []byte("# In place of a drop-in. The settings are in the configuration.\n[Service]\n"), Owner: "root", Group: "root", Mode: 0o644})
	}
	if conf != nil {
		acts = append(acts, host.WriteFile{Path: in.Conf, Content: conf, Owner: in.User, Group: in.User, Mode: 0o644})
	}
	return append(acts, host.Systemctl{Verb: host.DaemonReload})
}

// certificates returns the actions that write a member's certificates. One that has expired in
// the capture is valid unless expired is set, because the member has to join first.
func (b *builder) certificates(h capture.Host, expired bool) ([]host.Act, error) {
	in := h.Installation
	if in.TLS.Cert == "" || b.ca == nil {
		return nil, nil
	}
	issued, leaf := b.lab.Now, pki.Leaf{Name: in.Name, Host: b.lab.Here(capture.HostIn(in.PeerURL))}
	if expired {
		issued, leaf.Validity = b.lab.Now.Add(-2*day), day
	} else if !h.CertificateExpires.IsZero() && !b.hasExpiredCert(h) {
		leaf.Validity = max(h.CertificateExpires.Sub(b.Taken), time.Hour)
	}
	pair, err := b.ca.Issue(rand.Reader, issued, leaf)
	if err != nil {
		return nil, err
	}
	if name := capture.HostIn(in.ClientURL); name != h.Address || capture.HostIn(in.PeerURL) != h.Address {
		block, _ := pem.Decode(pair.CertPEM)
		cert, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, err
		}
		if cert.IPAddresses = append(cert.IPAddresses, net.ParseIP(b.lab.Here(h.Address))); name != h.Address {
			cert.DNSNames = append(cert.DNSNames, name)
		}
		if pair.CertPEM, err = b.ca.Sign(rand.Reader, issued, cert, cert.NotAfter.Sub(issued)); err != nil {
			return nil, err
		}
	}
	if has(h, capture.Issued) {
		if err := b.lab.PKI.SavePair(in.Name, pair); err != nil {
			return nil, err
		}
	}
	return append(b.tlsFiles(in.TLS, pair, in.User), b.tlsFiles(in.PeerTLS, pair, in.User)...), nil
}

func (b *builder) tlsFiles(at capture.TLS, pair pki.Pair, owner string) []host.Act {
	files := []host.Act{
		host.WriteFile{Path: at.CA, Content: b.ca.CertPEM, Owner: owner, Group: owner, Mode: 0o644},
		host.WriteFile{Path: at.Cert, Content: pair.CertPEM, Owner: owner, Group: owner, Mode: 0o644},
		host.WriteFile{Path: at.Key, Content: pair.KeyPEM, Owner: owner, Group: owner, Mode: 0o600, Secret: true},
	}
	return slices.DeleteFunc(files, func(a host.Act) bool { return a.(host.WriteFile).Path == "" })
}

func (b *builder) named(names []string) (hosts []capture.Host) {
	for _, name := range names {
		hosts = append(hosts, *b.Host(name))
	}
	return hosts
}

// finalSettings are those of a member's next start.
func (b *builder) finalSettings(h capture.Host) capture.Settings {
	in := h.Installation
	peers := b.named(in.Initial)
	if len(peers) == 0 {
		peers = b.Members()
	}
	return b.settings(h, in.Settings, peers, in.State)
}

// writeFinalFiles gives the hosts the captured files, which running members do not read.
func (b *builder) writeFinalFiles(ctx context.Context) error {
	return parallel.Each(b.Hosts, func(h capture.Host) error {
		acts, err := b.clientFiles(h)
		if err != nil || h.Installation == nil {
			return cmp.Or(err, b.do(ctx, h, acts...))
		}
		if h.Running != "" {
			acts = append(acts, b.programs(h, h.Version, "")...)
		}
		if runsAtFirst(h) || has(h, capture.Config) {
			acts = append(acts, b.files(h, b.finalSettings(h))...)
		}
		if has(h, capture.JoinDropIn) {
			acts = slices.Concat(acts, parentOf(config.JoinDropInPath), []host.Act{
				host.WriteFile{Path: config.JoinDropInPath, Content: config.JoinDropIn(), Owner: "root", Group: "root", Mode: 0o644}, host.Systemctl{Verb: host.DaemonReload}})
		}
		if has(h, capture.PasswordFile) {
			acts = append(acts, host.MakeDir{Path: config.ConfDir, Owner: h.Installation.User, Group: h.Installation.User, Mode: 0o750},
				host.WriteFile{Path: config.PassPath, Content: []byte(b.lab.Password), Owner: "root", Group: h.Installation.User, Mode: 0o640, Secret: true})
		}
		if h.Enabled && has(h, capture.Unit) {
			acts = append(acts, systemctl(host.Enable))
		}
		return b.do(ctx, h, acts...)
	})
}

// clientFiles returns the actions that write the files of the clients on a host.
func (b *builder) clientFiles(h capture.Host) (acts []host.Act, err error) {
	for n, c := range h.Clients {
		if c.ByUnit {
			acts = append(acts, unitNaming(c, n)...)
		}
		var urls []string
		for _, member := range b.named(c.Endpoints) {
			urls = append(urls, b.lab.Here(member.Installation.ClientURL))
		}
		ownFiles := h.Installation != nil && (c.TLS.Cert == h.Installation.TLS.Cert || path.Dir(c.TLS.Cert) == config.ConfDir && !runsAtFirst(h))
		if b.ca != nil && c.TLS != (capture.TLS{}) && !ownFiles {
			pair, err := b.ca.Issue(rand.Reader, b.lab.Now, pki.Leaf{Name: c.Kind, Host: b.lab.Here(h.Address)})
			if err != nil {
				return nil, err
			}
			acts = slices.Concat(acts, parentOf(c.TLS.CA), parentOf(c.TLS.Cert), parentOf(c.TLS.Key), b.tlsFiles(c.TLS, pair, "root"))
		}
		acts = append(append(acts, parentOf(c.Path)...), host.WriteFile{Path: c.Path, Content: b.clientFile(h, c, urls), Owner: "root", Group: "root", Mode: 0o644})
	}
	return acts, nil
}

// unitNaming returns the actions that install a unit which names the file of a client. It is never started.
func unitNaming(c capture.Client, number int) []host.Act {
	argument := c.Path
	if c.Kind == "vip-manager" {
		argument = "--config=" + argument
	}
	unit := host.WriteFile{Path: fmt.Sprintf("/etc/systemd/system/%s-twin%d.service", c.Kind, number+1), Owner: "root", Group: "root", Mode: 0o644}
	unit.Content = fmt.Appendf(nil, "[Service]\nExecStart=/usr/bin/%s %q\n", c.Kind, argument)
	return []host.Act{unit, host.Systemctl{Verb: host.DaemonReload}}
}

func (b *builder) clientFile(h capture.Host, c capture.Client, urls []string) []byte {
	var text strings.Builder
	set := func(key, value string) {
		if value != "" {
			fmt.Fprintf(&text, "%s: %q\n", key, value)
		}
	}
	var user, password string
	if c.Login {
		user, password = root, b.lab.Password
	}
	scope, name := cmp.Or(c.Scope, "postgres"), cmp.Or(h.Hostname, h.Name)
	switch c.Kind {
	case "etcdctl":
		env := config.ClientEnv{Endpoints: urls, CAFile: c.TLS.CA, CertFile: c.TLS.Cert, KeyFile: c.TLS.Key}
		if c.Login {
			env.UserFile = config.PassPath
		}
		return env.Render()
	case "patroni", "patronictl":
		scheme, _, _ := strings.Cut(cmp.Or(urls...), "://")
		fmt.Fprintf(&text, "scope: %q\nname: %q\netcd3:\n", scope, name)
		endpoints := strings.ReplaceAll(strings.Join(urls, ","), scheme+"://", "")
		if c.EndpointKey == "url" {
			endpoints = cmp.Or(urls...)
			if c.Login { // with a URL, Patroni takes the login from it
				endpoints = strings.Replace(endpoints, "://", "://"+user+":"+password+"@", 1)
			}
		}
		set("  "+cmp.Or(c.EndpointKey, "hosts"), endpoints)
		if c.UseProxies {
			text.WriteString("  use_proxies: true\n")
		}
		for _, s := range [][2]string{{"protocol", scheme}, {"cacert", c.TLS.CA}, {"cert", c.TLS.Cert}, {"key", c.TLS.Key}, {"username", user}, {"password", password}} {
			set("  "+s[0], s[1])
		}
	case "vip-manager":
		fmt.Fprintf(&text, "trigger-key: /service/%s/leader\ntrigger-value: %q\nip: 192.0.2.10\nnetmask: 24\ninterface: eth0\ndcs-type: etcd\ndcs-endpoints:\n  - %s\n", scope, name, strings.Join(urls, "\n  - "))
		for _, s := range [][2]string{{"ca-file", c.TLS.CA}, {"cert-file", c.TLS.Cert}, {"key-file", c.TLS.Key}, {"user", user}, {"password", password}} {
			set("etcd-"+s[0], s[1])
		}
	default:
		set("endpoints", strings.Join(urls, ","))
	}
	return []byte(text.String())
}

package rig

import (
	"fmt"
	"net/netip"
	"net/url"
	"path"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
)

// memberSettings are those settings of a running etcd that decide how a client reaches it.
type memberSettings struct {
	listeners     []listener
	httpListeners []listener // of the gateway, if it has ports of its own
	trustedCA     string     // a path on the host, as are those of the key pairs
	keyPairs      []keyPairFiles
}

type keyPairFiles struct{ cert, key string }

// A listener is a TCP port on which a member serves clients.
type listener struct {
	scheme, port string
	loopback     string // the address, if only clients on the member's host can connect
}

// isPublic reports whether clients on other hosts can connect.
func (l listener) isPublic() bool { return l.loopback == "" }

// defaultListenURL is etcd's default.
const defaultListenURL = "http://localhost:2379"

// tlsSection is client-transport-security or peer-transport-security.
type tlsSection struct {
	Cert      string `yaml:"cert-file"`
	Key       string `yaml:"key-file"`
	TrustedCA string `yaml:"trusted-ca-file"`
}

// etcdOptions has the names of etcd's configuration file.
type etcdOptions struct {
	ListenURLs     string     `yaml:"listen-client-urls"`
	ListenHTTPURLs string     `yaml:"listen-client-http-urls"`
	Client         tlsSection `yaml:"client-transport-security"`
	Peer           tlsSection `yaml:"peer-transport-security"`
}

// settingsOf reads the settings with which a process has started. As in etcd, a configuration file replaces
// all flags and variables.
func settingsOf(p host.Process, readFile func(path string) ([]byte, error)) (memberSettings, error) {
	absolute := func(file string) string {
		if file == "" || path.IsAbs(file) {
			return file
		}
		return path.Join(p.Dir, file)
	}
	o := etcdOptions{
		ListenURLs:     optionOf(p, "listen-client-urls"),
		ListenHTTPURLs: optionOf(p, "listen-client-http-urls"),
		Client:         tlsSection{optionOf(p, "cert-file"), optionOf(p, "key-file"), optionOf(p, "trusted-ca-file")},
		Peer:           tlsSection{Cert: optionOf(p, "peer-cert-file"), Key: optionOf(p, "peer-key-file")},
	}
	if file := absolute(optionOf(p, "config-file")); file != "" {
		content, err := readFile(file)
		if err != nil {
			return memberSettings{}, err
		}
		o = etcdOptions{}
		if err := yaml.Unmarshal(content, &o); err != nil {
			return memberSettings{}, fmt.Errorf("read %s: %w", file, err)
		}
	}
	if o.ListenURLs == "" {
		o.ListenURLs = defaultListenURL
	}
	s := memberSettings{
		listeners:     listenersIn(o.ListenURLs),
		httpListeners: listenersIn(o.ListenHTTPURLs),
		trustedCA:     absolute(o.Client.TrustedCA),
	}
	for _, section := range []tlsSection{o.Client, o.Peer} {
		if section.Cert != "" {
			s.keyPairs = append(s.keyPairs, keyPairFiles{absolute(section.Cert), absolute(section.Key)})
		}
	}
	return s, nil
}

// optionOf returns the value of a flag of etcd, or else that of its variable.
func optionOf(p host.Process, name string) (value string) {
	variable := "ETCD_" + strings.ToUpper(strings.ReplaceAll(name, "-", "_")) + "="
	for _, assignment := range p.Env {
		if v, ok := strings.CutPrefix(assignment, variable); ok {
			value = v
		}
	}
	for i, arg := range p.Args {
		switch flag, v, hasValue := config.Option(arg); {
		case flag != name:
		case hasValue:
			value = v
		case i+1 < len(p.Args):
			value = p.Args[i+1]
		}
	}
	return value
}

// listenersIn leaves out Unix sockets.
func listenersIn(urls string) (all []listener) {
	for raw := range strings.SplitSeq(urls, ",") {
		u, err := url.Parse(strings.TrimSpace(raw))
		if err == nil && strings.HasPrefix(u.Scheme, "http") {
			all = append(all, listenerAt(u))
		}
	}
	return all
}

func listenerAt(u *url.URL) listener {
	l := listener{scheme: u.Scheme, port: u.Port()}
	if address, _ := netip.ParseAddr(u.Hostname()); address.IsLoopback() {
		l.loopback = address.String()
	} else if u.Hostname() == "localhost" {
		l.loopback = "127.0.0.1"
	}
	return l
}

// bestListener prefers the listener that clients have used so far, and then one that other hosts can reach.
func bestListener(all []listener, usual listener) (listener, bool) {
	if len(all) == 0 {
		return listener{}, false
	}
	if slices.Contains(all, usual) {
		return usual, true
	}
	public := slices.IndexFunc(all, listener.isPublic)
	return all[max(public, 0)], true
}

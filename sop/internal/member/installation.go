package member

import (
	"errors"
	"strings"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/settings"
)

// An Installation is how etcd is installed on one host, or would be.
type Installation struct {
	config.Layout

	Name               string
	DataDir, WALDir    string // where the data is; WALDir is empty if the WAL is in DataDir
	PeerURL, ClientURL string

	// Next has the settings of the next start, after a daemon-reload. If Problem is set,
	// it has those that could be determined.
	Next    settings.Config
	Problem error
	// Running has the settings of the running process; nil if none runs or they are unknown.
	Running *settings.Config
}

var errNotConfigured = errors.New("no member is configured")

// Configured returns the identity, addresses and TLS files that the next start would use.
func (in Installation) Configured() (config.Member, error) {
	v := in.Next.Values
	if in.Problem != nil {
		return config.Member{}, in.Problem
	}
	if len(v) == 0 {
		return config.Member{}, errNotConfigured
	}
	m := config.Member{
		Name: v["name"], DataDir: v["data-dir"], WALDir: v["wal-dir"], Token: v["initial-cluster-token"], State: v["initial-cluster-state"],
		PeerURL: v["initial-advertise-peer-urls"], ClientURL: v["advertise-client-urls"],
		ListenPeer: settings.Items(v["listen-peer-urls"]), ListenClient: settings.Items(v["listen-client-urls"]),
		CAFile: v["trusted-ca-file"], CertFile: v["cert-file"], KeyFile: v["key-file"],
	}
	for _, item := range settings.Items(v["initial-cluster"]) {
		name, url, _ := strings.Cut(item, "=")
		m.Initial = append(m.Initial, config.Peer{Name: strings.TrimSpace(name), URL: strings.TrimSpace(url)})
	}
	peer := config.TLSFiles{CAFile: v["peer-trusted-ca-file"], CertFile: v["peer-cert-file"], KeyFile: v["peer-key-file"]}
	if peer != (config.TLSFiles{CAFile: m.CAFile, CertFile: m.CertFile, KeyFile: m.KeyFile}) {
		m.PeerTLS = &peer
	}
	return m, nil
}

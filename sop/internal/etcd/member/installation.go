package member

import (
	"errors"
	"path"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/settings"
)

// An Origin says where an Installation comes from.
type Origin int

// The origins.
const (
	FromInventory Origin = iota // its variables and Pigsty's defaults
	FromSibling                 // another member
	FromCopies                  // the copies that were kept when the host's files were removed
	FromHost                    // the host's files or its running process
)

// An Installation is how etcd is installed on one host, or would be. The tools are beside
// the binary. In the form config.Flags, Conf is the unit or one of its drop-ins.
type Installation struct {
	config.Layout
	Origin Origin

	Name            string
	DataDir, WALDir string // where the data is; WALDir is empty if the WAL is in DataDir
	// PeerURL and ClientURL are where the member is expected. A damaged configuration may
	// have others.
	PeerURL, ClientURL string

	// Next has the settings of the next start, after a daemon-reload. If Problem is set,
	// it has those that could be determined.
	Next    settings.Config
	Problem error
	// NextDataDir and NextWALDir are where the next start looks for the data; empty if unknown.
	NextDataDir, NextWALDir string
	// Running has the settings of the running process; nil if none runs or they are unknown.
	Running *settings.Config

	// Wanted is what the inventory asks for. It differs from the fields above until that is rolled out.
	Wanted Wanted
	// Rollout is the host's record of a change that has begun.
	Rollout Rollout

	// Template has the files that the host should have.
	Template Template
}

// A Template is a member's own files, or a sibling's with the names and addresses of
// another host. It is empty if there is no member to learn from. It may hold secrets.
type Template struct {
	From  string // inventory name of the host that has the originals
	Unit  File
	Files []File // drop-ins, environment files and the configuration file
	// Optional are the environment files that the unit names and that do not exist.
	Optional []string
}

// A File is a file of an installation.
type File struct {
	Path string
	host.File
}

// File returns the unit or another file by its path.
func (t Template) File(path string) (File, bool) {
	for _, f := range append([]File{t.Unit}, t.Files...) {
		if f.Path == path && f.Exists {
			return f, true
		}
	}
	return File{}, false
}

// Own reports whether the installation was read from its host.
func (in Installation) Own() bool { return in.Origin >= FromCopies }

// DataDirs returns the data directory, and that of the WAL if there is one.
func (in Installation) DataDirs() []string { return nonEmpty(in.DataDir, in.WALDir) }

// Paths returns the program, the files and the directories that the member uses.
func (in Installation) Paths() []string {
	paths := []string{in.Binary, in.Conf, in.CA, in.Cert, in.Key, in.DataDir, in.WALDir, in.Template.Unit.Path}
	for _, f := range in.Template.Files {
		paths = append(paths, f.Path)
	}
	for key, value := range in.Next.Values {
		if settings.Lookup(key).Type == settings.File && path.IsAbs(value) {
			paths = append(paths, value)
		}
	}
	slices.Sort(paths)
	return nonEmpty(slices.Compact(paths)...)
}

func nonEmpty(all ...string) []string {
	return slices.DeleteFunc(all, func(s string) bool { return s == "" })
}

var errNotConfigured = errors.New("the unit would start etcd without the member's URLs")

// Configured returns the identity, addresses and TLS files that the next start would use.
func (in Installation) Configured() (config.Member, error) {
	v := in.Next.Values
	if in.Problem != nil {
		return config.Member{}, in.Problem
	}
	if !describesMember(v) {
		return config.Member{}, errNotConfigured
	}
	m := config.Member{
		Name: v["name"], DataDir: v["data-dir"], WALDir: v["wal-dir"], Token: v["initial-cluster-token"], State: v["initial-cluster-state"],
		PeerURL: v["initial-advertise-peer-urls"], ClientURL: v["advertise-client-urls"],
		ListenPeer: textfmt.Items(v["listen-peer-urls"]), ListenClient: textfmt.Items(v["listen-client-urls"]),
		CAFile: v["trusted-ca-file"], CertFile: v["cert-file"], KeyFile: v["key-file"],
	}
	for _, item := range textfmt.Items(v["initial-cluster"]) {
		name, url, _ := strings.Cut(item, "=")
		m.Initial = append(m.Initial, config.Peer{Name: strings.TrimSpace(name), URL: strings.TrimSpace(url)})
	}
	peer := config.TLSFiles{CAFile: v["peer-trusted-ca-file"], CertFile: v["peer-cert-file"], KeyFile: v["peer-key-file"]}
	if peer != (config.TLSFiles{CAFile: m.CAFile, CertFile: m.CertFile, KeyFile: m.KeyFile}) {
		m.PeerTLS = &peer
	}
	return m, nil
}

// RunsWithDefaults reports whether the running process has no peer URL that another host could use,
// as after a start without its configuration. It is then no member of a larger cluster.
func (in Installation) RunsWithDefaults() bool {
	if in.Running == nil {
		return false
	}
	isShared := func(url string) bool { return !parseEndpoint(url).loopback() }
	return !slices.ContainsFunc(textfmt.Items(in.Running.Values[peerURLs]+","+in.Running.Values["listen-peer-urls"]), isShared)
}

// describesMember distinguishes a member's settings from those that a package brings, which
// have no URL that another host could use.
func describesMember(v settings.Values) bool {
	return slices.ContainsFunc(textfmt.Items(v[peerURLs]+","+v[clientURLs]+","+v["initial-cluster"]), func(item string) bool {
		return !parseEndpoint(item[strings.Index(item, "=")+1:]).local()
	})
}

const (
	peerURLs   = "initial-advertise-peer-urls"
	clientURLs = "advertise-client-urls"
)

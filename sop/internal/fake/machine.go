package fake

import (
	"cmp"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/datadir"
)

// This file has a host with its files.

// A Machine is one host.
type Machine struct {
	EtcdPackage    host.PackagedFile
	PrivateAddress string // if set, the address in Name reaches the host through NAT

	Platform  string // empty for the usual one
	FailsGlob string // a question with this pattern gets no answer

	W            *world
	Name         string
	On           bool // powered on
	Reach        bool // reachable over SSH
	Hidden       bool // the admin host cannot reach its etcd
	Partitioned  bool // partitioned from its peers
	Skew         time.Duration
	Boot         int
	Version      string // installed etcd version, "" for none
	Free         int64
	Files        map[string]*Node
	Users        map[string]bool
	SharedGroup  string // if set, a group that has both etcd's user and PostgreSQL's
	Mounts       map[string]bool
	Disks        []host.Mount    // the file systems besides /
	Env          []string        // the unit's Environment=
	Unresponsive map[string]bool // host:port pairs that it cannot connect to
	Claim        host.Claim
	Notes        []string // lines written to its system journal

	Listeners map[int]string              // other programs, by port
	proxies   map[int]*proxy              // those of them that forward to members
	Programs  map[string]string           // versions by path
	Addrs     map[string]bool             // additional IP addresses
	Callers   []string                    // clients connected to its etcd
	Sockets   map[string]host.SocketOwner // its own clients' processes, by the local end of their connections
	Distrust  map[string]string           // handshake errors by host:port
	Rejects   int                         // a port for which its firewall refuses the connections of other hosts
	Firewall  string                      // the output of the trial that lists its packet filters

	Patroni  *patroniProcess
	VIP      *VIPManager
	Reloaded map[string]host.Unit // Env, EnvFiles and Args, by unit

	// systemd
	Known              string // the unit's files as systemd last loaded them
	patient            bool   // TimeoutStartSec=infinity is in effect
	Broken             int    // if not 0, each process exits at once with this status
	Proc               *Process
	ByHand             bool   // Proc was started from a shell, so that systemd does not know it
	log                string // the last line that etcd has logged
	OtherEtcdUnit      string // if set, an etcd of another cluster runs in this unit
	ForceNew           bool   // the next start has force-new-cluster
	StartsWithDefaults bool   // its next start without data founds a cluster on localhost
	Failed             bool
	Exit               int
	again              time.Time // time of the automatic restart after a failure
	stopping           time.Time // time at which the stopping process exits
	restarts           bool      // start again after the process exits
}

// A Node is a file, a directory or a symbolic link.
type Node struct {
	dir          bool
	link         string
	Content      []byte
	Owner, Group string
	Mode         fs.FileMode
	Since        time.Time
	Data         *store // of a WAL or a database
	Damaged      bool
	keys         map[string]string // see patroniKeysIn
	auth         datadir.Auth      // of a snapshot
}

const WantsPath = "/etc/systemd/system/multi-user.target.wants/etcd.service"

func (m *Machine) Mkdir(dir, owner, group string, mode fs.FileMode) {
	for d := path.Dir(dir); d != "/"; d = path.Dir(d) {
		if m.Files[d] == nil {
			m.Files[d] = &Node{dir: true, Owner: "root", Group: "root", Mode: 0o755}
		}
	}
	m.Files[dir] = &Node{dir: true, Owner: owner, Group: group, Mode: mode}
}

// Under lists the contents of a directory recursively.
func (m *Machine) Under(dir string) []string {
	var all []string
	for p := range m.Files {
		if strings.HasPrefix(p, dir+"/") {
			all = append(all, p)
		}
	}
	slices.Sort(all)
	return all
}

// Entries returns the names of a directory's direct children.
func (m *Machine) Entries(dir string) []string {
	var names []string
	for _, p := range m.Under(dir) {
		if path.Dir(p) == dir {
			names = append(names, path.Base(p))
		}
	}
	return names
}

// Dump describes a machine's state without times, tokens, keys or IDs, so that two runs can be
// compared.
func (m *Machine) Dump(normal func(m *Machine, path string, n *Node) string) string {
	var b strings.Builder
	u := m.Unit()
	fmt.Fprintf(&b, "host %s: %s, %s, %s, stale %v, claimed %v\n", m.Name, u.Load, u.Active, cmp.Or(u.Enabled, "no file"), u.Stale, m.Claim.Token != "")
	fmt.Fprintf(&b, "  etcd %s, programs %v\n", m.Version, m.Programs)
	var lines []string
	for p, n := range m.Files {
		lines = append(lines, normal(m, p, n))
	}
	slices.Sort(lines)
	for _, l := range lines {
		if l != "" {
			b.WriteString("  " + l + "\n")
		}
	}
	b.WriteString(m.dumpClients())
	return b.String()
}

package sop

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/host/ssh"
	"github.com/etcdrill/etcdrill/sop/internal/shell"
)

// An Act is an action: one change, described as a value. It refers to hosts and files,
// never to IDs that are not known yet. The Runner resolves it against a fresh View just
// before it executes it.
type Act interface {
	// String describes the action, in the imperative and in lower case.
	String() string
	// ByHand returns the equivalent manual commands, for the admin host unless a line says
	// otherwise.
	ByHand(v View) []string
}

// AddLearner adds a host to the cluster as a learner.
type AddLearner struct{ Host string }

// Promote promotes the learner on a host to a voter.
type Promote struct{ Host string }

// Expel removes a member from the cluster, with etcd's MemberRemove.
type Expel struct {
	ID   uint64
	Host string // its host, for display; empty if it has none
}

// MoveLeader transfers the leadership from the voter on a host to the voter that lags
// least at that time.
type MoveLeader struct {
	From string
	To   []string // hosts of the possible transferees; empty for any voter
}

// Downgrade enables a downgrade to the previous minor version.
type Downgrade struct{ To string }

// CancelDowngrade cancels a Downgrade.
type CancelDowngrade struct{}

// SaveSnapshot saves a snapshot from a follower and verifies the file.
type SaveSnapshot struct {
	To   string   // destination file; empty for the admin host's snapshot directory
	From string   // planned source host; another follower may be used instead
	Not  []string // hosts that must not be the source
	Only bool     // From is the only allowed source

	chosen bool // the user has named From
}

// BringSnapshot fetches a backend file from a host as a snapshot, and verifies that it has
// applied all entries up to an index.
type BringSnapshot struct {
	Host  string
	Path  string // path of the backend on the host
	To    string // destination file
	Index uint64

	chosen bool // the user has named the copy
}

// EditInventory adds a host to the inventory's group, or removes it.
type EditInventory struct {
	Host   string
	Remove bool
}

// MakeCA creates the CA of a new cluster.
type MakeCA struct{}

// IssueCert issues the certificates that the member on a host lacks.
type IssueCert struct{ Host string }

// Remember records the cluster ID next to the inventory, or deletes that record.
type Remember struct{ Forget bool }

// NoteRestore records on the admin host which snapshot is being restored, so that a rerun
// can resume the restore.
type NoteRestore struct{ Restoring }

// Install writes one of etcd's files on a host.
type Install struct {
	Host  string
	File  File
	State string // for Conf: new or existing
	Token string // for Conf, when the cluster is new
	At    string // path, if it differs from File.Path
}

// path returns the file's path on the host.
func (a Install) path() string {
	if a.At != "" {
		return a.At
	}
	return a.File.Path()
}

// A File is one of the files that procedures write on a host.
type File string

// The files of a member.
const (
	Conf       File = "etcd.conf"
	CACert     File = "ca.crt"
	ServerCert File = "server.crt"
	ServerKey  File = "server.key"
	UnitFile   File = "etcd.service"
	JoinDropIn File = "join drop-in"
	EnvFile    File = "etcdctl.sh"
)

// The files of other clients. Procedures edit them but never create them, except for
// monitoring targets.
const (
	PatroniConf    File = "patroni.yml"
	VIPConf        File = "vip-manager.yml"
	PatronictlConf File = "patronictl.yml"
	Targets        File = "targets" // one file per member
)

// Path returns the file's path on a host. It is empty for Targets, which stands for
// several files.
func (f File) Path() string {
	switch f {
	case PatroniConf:
		return config.PatroniPath
	case VIPConf:
		return config.VIPManagerPath
	case PatronictlConf:
		return config.PatronictlPath
	}
	return f.owned().Path
}

// owned returns the file's path, owner and mode.
func (f File) owned() config.OwnedFile {
	switch f {
	case Conf:
		return config.ConfFile()
	case CACert:
		return config.CAFile()
	case ServerCert:
		return config.ServerCertFile()
	case ServerKey:
		return config.ServerKeyFile()
	case UnitFile:
		return config.UnitFile()
	case JoinDropIn:
		return config.JoinDropInFile()
	case EnvFile:
		return config.EnvFile()
	}
	return config.OwnedFile{}
}

// Refresh updates the endpoints in an existing file on a host, and preserves every other
// byte.
type Refresh struct {
	Host    string
	File    File
	Without []string // hosts whose members are omitted
	With    []string // hosts whose members will be voters by then
	At      string   // path, if it differs from File.Path
}

// path returns the file's path on the host.
func (a Refresh) path() string {
	if a.At != "" {
		return a.At
	}
	return a.File.Path()
}

// On executes an action that needs only the host.
type On struct {
	Host string
	Act  host.Act
}

func (a AddLearner) String() string { return "add " + a.Host + " as learner" }

// ByHand implements Act.
func (a AddLearner) ByHand(v View) []string {
	return []string{shell.Sprintf("etcdctl member add %s --learner --peer-urls=%s", v.MemberName(a.Host), v.PeerURL(a.Host))}
}

func (a Promote) String() string { return "promote the learner on " + a.Host }

// ByHand implements Act.
func (a Promote) ByHand(v View) []string {
	id := "ID   # of " + v.PeerURL(a.Host) + " in: etcdctl member list"
	if m, ok := v.At(a.Host); ok {
		id = ID(m.ID)
	}
	return []string{"etcdctl member promote " + id}
}

func (a Expel) String() string {
	if a.Host == "" {
		return "remove member " + ID(a.ID)
	}
	return "remove member " + ID(a.ID) + " on " + a.Host
}

// ByHand implements Act.
func (a Expel) ByHand(View) []string { return []string{"etcdctl member remove " + ID(a.ID)} }

func (a MoveLeader) String() string {
	if len(a.To) > 0 {
		return fmt.Sprintf("transfer the leadership from %s to %s", a.From, strings.Join(a.To, " or "))
	}
	return "transfer the leadership away from " + a.From
}

// ByHand implements Act.
func (a MoveLeader) ByHand(v View) []string {
	to := "ID   # of another voter"
	if m, ok := v.heir(a.From, a.To...); ok {
		to = ID(m.ID)
	} else if len(a.To) > 0 {
		to = "ID   # of the voter on " + strings.Join(a.To, " or ")
	}
	return []string{shell.Sprintf("ETCDCTL_ENDPOINTS=%s etcdctl move-leader ", v.ClientURL(a.From)) + to}
}

func (a Downgrade) String() string { return "enable a downgrade to " + a.To }

// ByHand implements Act.
func (a Downgrade) ByHand(View) []string {
	return []string{shell.Sprintf("etcdctl downgrade validate %s", a.To), shell.Sprintf("etcdctl downgrade enable %s", a.To)}
}

func (a CancelDowngrade) String() string { return "cancel the downgrade" }

// ByHand implements Act.
func (a CancelDowngrade) ByHand(View) []string { return []string{"etcdctl downgrade cancel"} }

func (a SaveSnapshot) String() string {
	if a.To != "" {
		return "save a snapshot to " + a.To
	}
	return "save and verify a snapshot"
}

// ByHand implements Act.
func (a SaveSnapshot) ByHand(v View) []string {
	to := a.To
	if to == "" {
		to = "FILE"
	}
	from := "ENDPOINT"
	if a.From != "" {
		from = v.ClientURL(a.From)
	}
	return []string{
		// Do not use --endpoints. If etcdctl.sh was sourced, the variable is set, and etcdctl
		// rejects the flag together with it.
		shell.Sprintf("ETCDCTL_ENDPOINTS=%s etcdctl snapshot save %s", from, to),
		shell.Sprintf("etcdutl snapshot status %s", to),
	}
}

func (a BringSnapshot) String() string { return "make a snapshot of " + a.Path + " on " + a.Host }

// ByHand implements Act.
func (a BringSnapshot) ByHand(v View) []string {
	return []string{
		v.onHost(a.Host, shell.Sprintf("cat %s", a.Path)) + shell.Sprintf(" > %s", a.To),
		shell.Sprintf("openssl dgst -sha256 -binary %[1]s >> %[1]s   # append the checksum that ends a snapshot file", a.To),
		shell.Sprintf("etcdutl snapshot status %s", a.To),
	}
}

func (a EditInventory) String() string {
	if a.Remove {
		return "remove " + a.Host + " from the inventory"
	}
	return "add " + a.Host + " to the inventory"
}

// ByHand implements Act.
func (a EditInventory) ByHand(v View) []string {
	if a.Remove {
		return []string{shell.Comment(shell.Sprintf("vi %s", v.Inventory.Path), fmt.Sprintf("group %s: remove %s", v.Wanted.Name, a.Host))}
	}
	entry := "add " + a.Host
	if h := v.Spec(a.Host); h.HasSeq {
		entry = fmt.Sprintf("%s: { etcd_seq: %d }", a.Host, h.Seq)
	}
	return []string{shell.Comment(shell.Sprintf("vi %s", v.Inventory.Path), "group "+v.Wanted.Name+": "+entry)}
}

func (a MakeCA) String() string { return "create the CA" }

// ByHand implements Act.
func (a MakeCA) ByHand(View) []string {
	return []string{"openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 36500 -subj /CN=pigsty-ca -keyout files/pki/ca/ca.key -out files/pki/ca/ca.crt"}
}

func (a IssueCert) String() string { return "issue the certificate of " + a.Host }

func (a Remember) String() string {
	if a.Forget {
		return "delete the recorded cluster ID"
	}
	return "record the cluster ID"
}

// ByHand implements Act.
func (a Remember) ByHand(View) []string { return nil }

func (a NoteRestore) String() string {
	if a.Done {
		return "record that the restore is complete"
	}
	return "record which snapshot is being restored"
}

// ByHand implements Act.
func (a NoteRestore) ByHand(View) []string { return nil }

func (a Install) String() string { return fmt.Sprintf("write %s on %s", a.path(), a.Host) }

// ByHand implements Act.
func (a Install) ByHand(v View) []string {
	if a.File.isTLS() {
		return installTLSByHand(v, a)
	}
	o := v.owned(a.Host, a.File)
	line := shell.Sprintf("install -o %s -g %s -m %04o NEW %s", o.Owner, o.Group, o.Mode, o.Path)
	_, listed := v.At(a.Host)
	switch {
	case a.File == Conf && a.State == "new":
		line += initialCluster(v.memberConf(a).Initial, a.State) + "; initial-cluster-token: " + a.Token
	case a.File == Conf && listed:
		line += initialCluster(v.memberConf(a).Initial, a.State)
	case a.File == Conf: // etcd reports the member list when the member is added
		line += "   # initial-cluster: as printed by member add; initial-cluster-state: " + a.State
	}
	return []string{v.onHost(a.Host, line)}
}

// initialCluster returns a shell comment with the initial-cluster settings for an etcd.conf.
func initialCluster(peers []config.Peer, state string) string {
	var all []string
	for _, p := range peers {
		all = append(all, p.Name+"="+p.URL)
	}
	return "   # initial-cluster: " + strings.Join(all, ",") + "; initial-cluster-state: " + state
}

func (a Refresh) String() string {
	return fmt.Sprintf("update the endpoints in %s on %s", a.path(), a.Host)
}

// ByHand implements Act.
func (a Refresh) ByHand(v View) []string {
	line := shell.Sprintf("vi %s", a.path())
	switch a.File {
	case EnvFile:
		line += "   # ETCDCTL_ENDPOINTS=" + strings.Join(a.endpoints(v), ",")
	case PatroniConf, PatronictlConf:
		line += "   # etcd3.hosts"
	case VIPConf:
		line += "   # dcs-endpoints"
	case otherClientConf:
		line += "   # " + strings.Join(a.endpoints(v), ",")
	default:
		line += initialCluster(a.peers(v), "existing")
	}
	return []string{v.onHost(a.Host, line)}
}

// Diff returns the change to a client's file. It is empty if nothing changes or the change
// is not known yet.
func (a Refresh) Diff(v View) string {
	f := v.hostView(a.Host).Facts.Files[a.path()]
	if !a.File.isClients() || !f.Exists {
		return ""
	}
	after, err := v.refresh(f.Content, a)
	if err != nil {
		return ""
	}
	return config.Diff(a.path(), f.Content, after)
}

// endpoints returns the endpoints that the file must list: all voters and no learners. Dead
// voters are included because they may come back.
func (a Refresh) endpoints(v View) []string {
	urls := v.VoterURLs(a.Without...)
	for _, h := range a.With {
		urls = append(urls, v.ClientURL(h))
	}
	slices.Sort(urls)
	return slices.Compact(urls)
}

// peers returns the members that an etcd.conf must list.
func (a Refresh) peers(v View) []config.Peer {
	all := v.peers(a.With, a.Without...)
	for _, h := range a.With {
		if !slices.ContainsFunc(all, func(p config.Peer) bool { return p.URL == v.PeerURL(h) }) {
			all = append(all, config.Peer{Name: v.MemberName(h), URL: v.PeerURL(h)})
		}
	}
	sortPeers(all)
	return all
}

func (a On) String() string { return a.Act.String() + " on " + a.Host }

// ByHand implements Act.
func (a On) ByHand(v View) []string {
	var lines []string
	for _, c := range a.Act.Commands() {
		lines = append(lines, v.onHost(a.Host, c))
	}
	return lines
}

// onHost returns what to type on the admin host to run a line as root on a host, with the
// inventory's SSH and sudo settings. The values in line must be quoted: see package shell.
func (v View) onHost(name, line string) string {
	spec, err := ssh.SpecOf(v.Spec(name))
	if err != nil { // reported when the host is contacted
		spec = ssh.Spec{Addr: name, Become: true}
	}
	return spec.ByHand(line)
}

// peers returns the initial-cluster of a View: every member, except those on the hosts in
// without. Members on joining hosts get the names that they will have.
func (v View) peers(joining []string, without ...string) []config.Peer {
	var all []config.Peer
	for _, m := range v.Members {
		h := v.HostOf(m)
		if slices.Contains(without, h) {
			continue
		}
		name := m.Name
		if name == "" || slices.Contains(joining, h) {
			name = v.MemberName(h)
		}
		for _, u := range m.PeerURLs {
			all = append(all, config.Peer{Name: name, URL: u})
		}
	}
	sortPeers(all)
	return all
}

func sortPeers(all []config.Peer) {
	slices.SortFunc(all, func(a, b config.Peer) int { return strings.Compare(a.Name+a.URL, b.Name+b.URL) })
}

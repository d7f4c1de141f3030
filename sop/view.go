package sop

import (
	"cmp"
	"crypto"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/clients"
	"github.com/etcdrill/etcdrill/sop/internal/copies"
	"github.com/etcdrill/etcdrill/sop/internal/etcdclient"
	"github.com/etcdrill/etcdrill/sop/internal/member"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/pki"
)

// A View is one observation of a cluster. It is never updated: observe again for newer
// facts.
type View struct {
	Taken time.Time
	// Wanted is the inventory's group, which is the desired state. Directories, ports, the
	// scheme and further clients are those found on the hosts, as far as these were inspected.
	Wanted inventory.Group
	// Newcomers are the inventory entries that the subjects would get if they were added,
	// in the order in which they were given.
	Newcomers []inventory.Host
	// Inventory is the inventory file.
	Inventory InventoryFile
	// Members is the member list. Linear is set if a quorum confirmed it just now;
	// otherwise it comes from the member with the highest term.
	Members []Member
	Linear  bool
	// Looks are the reports of the individual members, by endpoint.
	Looks []Look
	// Hosts are the observations of the hosts in the inventory's group, the hosts with
	// endpoint lists, and the plan's subjects.
	Hosts []HostView
	// Admin is the state on the admin host.
	Admin AdminView
	// Lags are how many entries each learner was behind in the last few observations.
	Lags map[uint64][]uint64
	// Before is an observation from at least a second earlier, which shows what has
	// changed; nil at first.
	Before *View

	// first is the first observation, which stands in for Before during the first second.
	first *View

	hostAt map[string]int // where each host is in Hosts; only a hint, since callers may change Hosts

	installations map[string]*member.Installation // by host
	addresses     map[string][]string             // of the host names in the member list

	lockCheck       func() error // see Site.beginLockCheck
	asked           time.Time    // when the members were queried; before Taken if only hosts were inspected
	authMode        authMode     // see authEnabled
	passwordProblem string       // why the members' etcd.pass could not be used
	// waived are the safeguards that the run waives, for plans that depend on them.
	waived []string
	// assumed are the safeguards that the earlier commands of a remedy satisfy; see expectedAfter.
	assumed []string
	// recovering is set during a restore or a repair; see recovers.
	recovering bool
	restores   bool // the procedure is a restore
	// publicKeys belong to the key files that were read on hosts, by their SHA-256 sums.
	publicKeys map[string]crypto.PublicKey
	// badDonors says, by host, why this run could not make a snapshot of the data there.
	badDonors map[string]string
	survey    *copySurvey // nil if the copies were not surveyed
	slow      []string    // see Site.slowHosts; only Examine sets it
	examined  bool        // by Examine, so the facts about links are current
	rulesOff  dataRules
}

// A Member is an entry of the member list.
type Member struct {
	ID         uint64
	Name       string // empty until the member has started for the first time
	PeerURLs   []string
	ClientURLs []string
	Learner    bool
}

// Started reports whether the member has ever run, which is when it publishes its name. It
// may not be running now.
func (m Member) Started() bool { return m.Name != "" }

// pends reports whether the member is a learner or has never started. Its addition must be
// finished or canceled.
func (m Member) pends() bool { return m.Learner || !m.Started() }

// A Look is one member's report about itself and the cluster.
type Look struct {
	Endpoint string
	Host     string // inventory name of its host; empty if the host is not in the inventory
	Problem  string // etcd's error text if it did not respond; empty otherwise
	Denied   string // why it denies our user administrative access; empty if it does not, or was not queried

	ClusterID, MemberID uint64
	Leader              uint64 // member ID; zero if it has no leader
	Term                uint64
	Index, Applied      uint64 // raft index and applied index
	Version             string
	DBSize, DBUsed      int64 // backend size in bytes, allocated and in use
	Quota               int64 // bytes; zero if the member does not report it (3.5)
	Learner             bool
	Downgrading         bool     // a downgrade is in progress
	DowngradeTo         string   // target version of the downgrade
	Storage             string   // storage version of the backend; empty if the member does not report it (3.5)
	Cluster             string   // cluster version, if it was queried
	Stored              *Stored  // the member list in the backend; nil if not queried
	Alarms              []string // as Status returns them: "memberID:1 alarm:NOSPACE"
	Members             []Member // its own member list, read without a quorum; nil for a learner
	Revision            int64
	Compacted           int64  // last compacted revision; zero if there is none or it was not queried
	Hash                uint32 // HashKV at HashTo
	// HashSince is the compacted revision after which the hash begins: the one before
	// HashTo if the hash was cached, or HashTo itself on a member that has received a
	// snapshot since. Hashes of different ranges cannot be compared.
	HashSince  int64
	HashTo     int64 // the hashed revision: Compacted, or for a large database the previous compacted revision
	Hashed     bool
	Unhashed   string // why a requested hash is missing; empty otherwise
	Took       time.Duration
	Fsync      time.Duration // lower bound for the 99th percentile of its WAL fsync duration; zero if not queried
	Dependents *Dependents   // clients that depend on the cluster; nil if not queried
	Auth       *AuthState    // users and roles; nil if not queried or not reported
	Served     string        // fingerprint of the certificate that it presents; empty if not queried
	Watches    *Watches      // open on this member; nil if not queried or not reported

	health *etcdclient.Health // nil if not queried or not reported
}

// Watches counts the open watches of a member.
type Watches struct {
	Open   int
	Behind int // how many are lagging
}

// Dependents describes the clients that use a cluster.
type Dependents struct {
	Keys     int64    // number of keys, without etcdrill's own
	Leased   []string // keys with a lease, such as leader keys; only the first few
	Watchers int      // open watches on the queried member; -1 if not reported
}

// Lines formats them for the terminal.
func (d Dependents) Lines() []string {
	lines := []string{fmt.Sprintf("keys: %d", d.Keys)}
	if d.Watchers >= 0 {
		lines = append(lines, fmt.Sprintf("open watches: %d", d.Watchers))
	}
	if len(d.Leased) > 0 {
		lines = append(lines, "leased keys: "+strings.Join(d.Leased, ", "))
	}
	return lines
}

// Answers reports whether the member answered.
func (l Look) Answers() bool { return l.Problem == "" }

// corrupt reports whether the member reports a CORRUPT alarm, during which it serves no
// clients.
func (l Look) corrupt() bool {
	return slices.ContainsFunc(l.Alarms, func(a string) bool { return parseAlarm(a).Kind == "CORRUPT" })
}

// askedOnce copies from the same member's recent report o the fields that are too expensive to
// query again.
func (l *Look) askedOnce(o Look) {
	l.Denied, l.Compacted, l.Fsync = cmp.Or(l.Denied, o.Denied), cmp.Or(l.Compacted, o.Compacted), cmp.Or(l.Fsync, o.Fsync)
	l.Dependents, l.Watches = cmp.Or(l.Dependents, o.Dependents), cmp.Or(l.Watches, o.Watches)
	l.Auth, l.Served = cmp.Or(l.Auth, o.Auth), cmp.Or(l.Served, o.Served)
	if !l.Hashed && l.Unhashed == "" {
		l.Hash, l.HashSince, l.HashTo, l.Hashed, l.Unhashed = o.Hash, o.HashSince, o.HashTo, o.Hashed, o.Unhashed
	}
}

// askedOnce copies from an earlier View what the same members reported there and were not
// queried for again.
func (v View) askedOnce(earlier View) {
	for i, l := range v.Looks {
		if j := slices.IndexFunc(earlier.Looks, func(o Look) bool { return o.Endpoint == l.Endpoint }); j >= 0 {
			v.Looks[i].askedOnce(earlier.Looks[j])
		}
	}
}

// after is askedOnce on a copy of Looks. Lanes need the copy, because other lanes read the
// same slice as the Site's last observation.
func (v View) after(earlier View) View {
	v.Looks = slices.Clone(v.Looks)
	v.askedOnce(earlier)
	return v
}

// A HostView is the observation of one host.
type HostView struct {
	Name    string
	Problem string // why it could not be inspected; empty if it could
	Facts   host.Facts
	Taken   time.Time
	// Glimpsed is the time of the last partial observation (see Glimpse); zero if there was
	// none since Taken.
	Glimpsed time.Time
	// Skew is how far the host's clock is ahead of the admin host's.
	Skew time.Duration
	// Shakes are the results of TLS handshakes from this host: "" if the member accepted
	// the certificate, or else the error text. Missing entries were not tested.
	Shakes map[host.Handshake]string
	// Listen is the address for etcd to listen on if the inventory lists the host by name;
	// empty for all addresses.
	Listen string
	// Log describes the member's write-ahead log; nil if there is none or it was not read.
	// LogProblem says why it could not be read.
	Log        *RaftLog
	LogProblem string

	found     *discovery       // the last one, also if the host is unreachable now; nil for a client
	clients   []clients.Client // see findClients
	lacksSudo bool             // the Problem is that sudo has no valid password
	loggedIn  bool             // the Problem arose after the login: a program on the host failed
	asked     host.Question    // the query of the observation at Taken
	// clusterAsked is when Patroni's page /cluster was last read. Patroni contacts etcd to answer.
	// patroniLooped is its last contact that was not for that page, by the host's clock.
	clusterAsked, patroniLooped time.Time
}

// accessAdvice says how to repair the Problem of a host. ifDown is the advice if SSH fails.
func (h HostView) accessAdvice(ifDown string) string {
	switch {
	case h.lacksSudo:
		return sudoAdvice
	case h.loggedIn:
		return "install or repair the program that fails on the host (SSH works)"
	}
	return ifDown
}

// lastSeen returns the time of the last full or partial observation of the host.
func (h HostView) lastSeen() time.Time {
	if h.Glimpsed.After(h.Taken) {
		return h.Glimpsed
	}
	return h.Taken
}

// Reachable reports whether the host could be inspected.
func (h HostView) Reachable() bool { return h.Problem == "" }

// complete reports whether every query of the observation got an answer. A query that timed
// out may succeed on a retry. A refused connection counts as an answer.
func (h HostView) complete() bool {
	for _, why := range h.Facts.Dials {
		if why != "" && !strings.Contains(strings.ToLower(why), "refused") {
			return false
		}
	}
	for _, r := range h.Facts.HTTP {
		if r.Problem != "" {
			return false
		}
	}
	for _, why := range h.Facts.Handshakes {
		if why != "" {
			return false
		}
	}
	return h.Reachable() && !h.Taken.IsZero()
}

// An AdminView is the state that the admin host keeps next to the inventory.
type AdminView struct {
	// ClusterID is the ID that was recorded at the first contact; zero if there is none.
	ClusterID uint64
	// CA is the fingerprint of the CA in files/pki; empty if there is none. CAProblem says
	// what is wrong with it.
	CA, CAProblem string
	pkiDir        pki.Dir
	CACert        []byte
	// Signer is only the certificate of the signing CA. CACert may also contain other trusted
	// CAs.
	Signer []byte
	// Rotation is the state of a CA rotation. RotationProblem says why it is unknown.
	Rotation        pki.Rotation
	RotationProblem string
	// Behind are the other groups that use the CA in files/pki, by the rotation phase that
	// they have not completed.
	Behind map[Stride][]string
	// Own are the TLS files that the user specified for connections to members.
	Own OwnFiles
	// External is set if files/pki has the CA's certificate but not its key.
	External bool
	// Issued are the PEM certificates in files/pki/etcd, by member name.
	Issued map[string][]byte
	// IssuedAt is when each of them was written.
	IssuedAt map[string]time.Time
	// Unusable says what is wrong with each certificate that exists but is not in Issued.
	Unusable map[string]string
	// KeySums are the SHA-256 sums of their keys, in hex.
	KeySums map[string]string
	certs   certRecord
	// Snapshot is the newest verified snapshot; nil if there is none.
	Snapshot *Saved
	// seen is how far the cluster was at the end of the last run.
	seen copies.Copy
	// Room is the bytes available for the next snapshot, including those of old snapshots that
	// are deleted first; zero if unknown.
	Room int64
	// Removed are the hosts that earlier runs on this admin host removed, by name.
	Removed map[string]time.Time
	// Added are the hosts that earlier runs on this admin host began to add.
	Added map[string]time.Time
	// Begun are the procedures that were started earlier on this admin host, as they were
	// typed.
	Begun []string
	// departing is set by Investigate; see Site.departing.
	departing map[string]string
	// Connections are the local addresses of etcdrill's own connections to members, as
	// "address:port".
	Connections []string
	// Debts are the hosts with a pending update of their endpoint lists.
	Debts []string
	// Clients records this admin host's changes to Patroni and vip-manager.
	Clients     ClientRecord
	clientHosts []clientHost
	// User is set if there are credentials for a cluster with authentication enabled.
	User string
	// password is that user's password, used to check whether a client has the same one. It is
	// never printed.
	password string
	// lostAuth is the record of a replaced cluster's users; nil when there is none.
	lostAuth *lostAuth
	// Binary is the etcd binary to install on hosts; nil if the inventory names none. Utility
	// is the etcdutl next to it; nil if there is none.
	Binary, Utility *Program
	// restores is set if a member's data can be restored here: see Site.Etcdutl.
	restores bool
	// stateFree is the free space for Site.State, in bytes; zero if it is unknown.
	stateFree int64
	// Restoring is the last restore that was started on this admin host; nil if there was
	// none.
	Restoring *Restoring
}

// A Program is an executable on the admin host.
type Program struct {
	Path    string // absolute
	SHA256  string // hex
	Problem string // why it cannot be read
	Version string // as it prints it on the admin host; empty if it could not be run

	size     int64
	modified time.Time
}

// Saved describes a verified snapshot.
type Saved struct {
	Path      string    `json:"path"`
	Taken     time.Time `json:"taken"`
	From      string    `json:"from"` // endpoint
	ClusterID uint64    `json:"cluster_id"`
	Revision  int64     `json:"revision"`
	Keys      int       `json:"keys"` // live keys, without etcdrill's own; the first release counted revisions
	Bytes     int64     `json:"bytes"`
	SHA256    string    `json:"sha256"`                // of the backend, as in the trailer
	FileSHA   string    `json:"file_sha256,omitempty"` // of the whole file, as sha256sum prints it
	Members   []uint64  `json:"members"`               // sorted IDs
	PeerURLs  []string  `json:"peer_urls,omitempty"`
	Version   string    `json:"etcd_version"`
	Storage   string    `json:"storage_version,omitempty"` // of the backend; empty before 3.6
	Auth      bool      `json:"auth,omitempty"`            // authentication is enabled in the snapshot
	Index     uint64    `json:"raft_index,omitempty"`      // of the last applied entry
	// Survivor is set if it comes from the most advanced member after the quorum was lost.
	Survivor bool `json:"survivor,omitempty"`
	// Behind is set if another survivor had a longer log, but was damaged or waived.
	Behind bool `json:"behind,omitempty"`
	// Compressed is set if the file at Path is compressed with gzip, and NoChecksum if it is
	// a copy of member/snap/db. Bytes and the hashes are then those of the snapshot that
	// UnpackSnapshot makes of it.
	Compressed bool `json:"compressed,omitempty"`
	NoChecksum bool `json:"no_checksum,omitempty"`
	// Leaders maps the snapshot's leader keys, such as Patroni's, to the leaders' names. It is
	// read from the file, so it does not depend on which tool saved the snapshot.
	Leaders map[string]string `json:"-"`
}

// Host returns the observation of one host.
func (v View) Host(name string) (HostView, bool) {
	if i, ok := v.hostAt[name]; ok && i < len(v.Hosts) && v.Hosts[i].Name == name {
		return v.Hosts[i], true
	}
	for _, h := range v.Hosts {
		if h.Name == name {
			return h, true
		}
	}
	return HostView{}, false
}

// Spec returns a host's inventory entry, or the entry that it would have if it were added to
// the group.
func (v View) Spec(name string) inventory.Host {
	if h, ok := v.Wanted.Host(name); ok {
		return h
	}
	for _, h := range v.Newcomers {
		if h.Name == name {
			return placed(h, v.installations[name])
		}
	}
	spec := inventory.Host{Name: name, Addr: name, Become: true, Connection: "ssh"}
	if h, ok := v.Wanted.Other(name); ok { // connection settings come from the host, etcd settings from the group
		spec = h
	}
	spec.ClientPort, spec.PeerPort, spec.DataDir, spec.WALDir = v.Wanted.ClientPort, v.Wanted.PeerPort, v.Wanted.DataDir, v.Wanted.WALDir
	return placed(spec, v.installations[name])
}

// comes reports whether a host is a subject of the observation.
func (v View) comes(name string) bool {
	return slices.ContainsFunc(v.Newcomers, func(h inventory.Host) bool { return h.Name == name })
}

// knowsSubjects reports whether names are the subjects of the View.
func (v View) knowsSubjects(names []string) bool {
	return slices.EqualFunc(v.Newcomers, names, func(h inventory.Host, name string) bool { return h.Name == name })
}

// PeerURL returns the peer URL that the member on a host has or would have.
func (v View) PeerURL(name string) string { return v.installation(name).PeerURL }

// ClientURL returns the client URL that the member on a host has or would have.
func (v View) ClientURL(name string) string { return v.installation(name).ClientURL }

// MemberName returns the name that the member on a host has or would have.
func (v View) MemberName(name string) string { return v.installation(name).Name }

// At returns the member on a host, matched by peer URL and never by name.
func (v View) At(name string) (Member, bool) {
	return memberAt(v.Members, v.PeerURL(name))
}

func memberAt(members []Member, peerURL string) (Member, bool) {
	for _, m := range members {
		if slices.Contains(m.PeerURLs, peerURL) {
			return m, true
		}
	}
	return Member{}, false
}

// HostOf returns the name of a member's host: the name in the inventory if the peer URL
// matches one of its hosts, or else the host part of the URL.
func (v View) HostOf(m Member) string {
	for _, hosts := range [][]inventory.Host{v.Wanted.Hosts, v.Newcomers} {
		for i := range hosts {
			if name := hosts[i].Name; slices.Contains(m.PeerURLs, v.PeerURL(name)) {
				return name
			}
		}
	}
	for _, u := range m.PeerURLs {
		return hostPart(u)
	}
	return ""
}

// ByID returns the member with the given ID.
func (v View) ByID(id uint64) (Member, bool) {
	return find(v.Members, id)
}

// LookOf returns a member's report. If the member was not queried or did not answer, the
// Look has a Problem.
func (v View) LookOf(id uint64) Look {
	for _, l := range v.Looks {
		if l.Answers() && l.MemberID == id {
			return l
		}
	}
	if m, ok := v.ByID(id); ok {
		for _, l := range v.Looks {
			if slices.Contains(v.clientURLsOf(m), l.Endpoint) || l.Host != "" && l.Host == v.HostOf(m) {
				return l
			}
		}
		if !m.Started() {
			return Look{Problem: "it has not started yet"}
		}
	}
	return Look{Problem: "it was not queried"}
}

// LookAt returns the report of the member at a host's client URL.
func (v View) LookAt(name string) Look {
	url := v.ClientURL(name)
	for _, l := range v.Looks {
		if l.Endpoint != url {
			continue
		}
		if !l.Answers() {
			if direct := v.answerAt(directURL(v, v.Spec(name))); direct.Endpoint != "" {
				return direct
			}
		}
		return l
	}
	if m, ok := v.At(name); ok {
		return v.LookOf(m.ID)
	}
	return Look{Endpoint: url, Problem: "it was not queried"}
}

// Alive reports whether a member answers now, as a member of this cluster.
func (v View) Alive(m Member) bool {
	l := v.LookOf(m.ID)
	return l.Answers() && l.MemberID == m.ID && l.ClusterID == v.ClusterID()
}

// Voters are the members with a vote, in the order of their IDs.
func (v View) Voters() []Member {
	return v.some(func(m Member) bool { return !m.Learner })
}

// Learners are the members without a vote.
func (v View) Learners() []Member {
	return v.some(func(m Member) bool { return m.Learner })
}

// LivingVoters are the voters that answer.
func (v View) LivingVoters() []Member {
	return v.some(func(m Member) bool { return !m.Learner && v.Alive(m) })
}

func (v View) some(keep func(Member) bool) []Member {
	var kept []Member
	for _, m := range v.Members {
		if keep(m) {
			kept = append(kept, m)
		}
	}
	return kept
}

// isolated reports whether a voter responds to the admin host but is partitioned from the
// others: a quorum has a leader, and it reports none, in this observation and the previous
// one. Its vote does not count.
func (v View) isolated(m Member) bool {
	leader, led := v.Leader()
	before := cmp.Or(v.Before, v.first)
	return led && v.Alive(m) && !m.Learner && m.ID != leader.ID && v.LookOf(m.ID).Leader == 0 && (before == nil || before.isolated(m))
}

// counts reports whether a voter counts toward the quorum: it is alive and not partitioned.
func (v View) counts(m Member) bool { return v.Alive(m) && !v.isolated(m) }

// Votes counts the voters and those that are down. A partitioned voter counts as down.
func (v View) Votes() Votes {
	return Votes{Voters: len(v.Voters()), Dead: len(v.some(func(m Member) bool { return !m.Learner && !v.counts(m) }))}
}

// Exists reports whether any member of a cluster answered.
func (v View) Exists() bool { return len(v.Members) > 0 }

// ClusterID returns the cluster ID of the members that answered, or zero if none did. If
// they differ, it is the most frequent ID, and safeguard one-cluster refuses. A host
// outside the inventory may belong to another cluster, so it counts only if no host of the
// inventory answers.
func (v View) ClusterID() uint64 {
	count := map[uint64]int{}
	var best uint64
	for _, l := range v.Looks {
		if _, wanted := v.Wanted.Host(l.Host); wanted && l.Host != "" && l.Answers() {
			count[l.ClusterID]++
		}
	}
	if len(count) == 0 {
		for _, l := range v.Looks {
			if l.Answers() {
				count[l.ClusterID]++
			}
		}
	}
	for id, n := range count {
		if n > count[best] || n == count[best] && (id == v.Admin.ClusterID || best != v.Admin.ClusterID && id < best) {
			best = id
		}
	}
	return best
}

// ownID returns the ID of the running cluster, or else the recorded ID.
func (v View) ownID() uint64 {
	if id := v.ClusterID(); id != 0 {
		return id
	}
	return v.Admin.ClusterID
}

// Leader returns the leader that a quorum of the voters reports, at the highest raft term
// that any of them knows. A partitioned voter reports none and does not count.
func (v View) Leader() (Member, bool) {
	var term uint64
	for _, m := range v.LivingVoters() {
		if l := v.LookOf(m.ID); l.Leader != 0 {
			term = max(term, l.Term)
		}
	}
	named := map[uint64]int{}
	for _, m := range v.LivingVoters() {
		if l := v.LookOf(m.ID); l.Leader != 0 && l.Term == term {
			named[l.Leader]++
		}
	}
	for id, n := range named {
		if n >= Quorum(len(v.Voters())) {
			return v.ByID(id)
		}
	}
	return Member{}, false
}

// agreed holds when every living voter, except those on the hosts in except, reports the same
// living leader at the same raft term.
func (v View) agreed(except ...string) error {
	leader, ok := v.Leader()
	if !ok {
		return errors.New("the voters do not agree on a leader")
	}
	if !v.Alive(leader) {
		return fmt.Errorf("the leader on %s does not answer", v.HostOf(leader))
	}
	term := v.LookOf(leader.ID).Term
	for _, m := range v.LivingVoters() {
		h, l := v.HostOf(m), v.LookOf(m.ID)
		if !slices.Contains(except, h) && (l.Leader != leader.ID || l.Term != term) {
			return fmt.Errorf("the voters do not agree on a leader: the voter on %s reports a different leader or term than the voter on %s", h, v.HostOf(leader))
		}
	}
	return nil
}

// Alarms returns the alarms that any member reports, without duplicates.
func (v View) Alarms() []string {
	var all []string
	for _, l := range v.Looks {
		all = append(all, l.Alarms...)
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// Endpoints returns the sorted client URLs of the available voters, for use by clients. It
// never includes learners.
func (v View) Endpoints() []string {
	var urls []string
	for _, m := range v.LivingVoters() {
		urls = append(urls, v.clientURLsOf(m)...)
	}
	slices.Sort(urls)
	return slices.Compact(urls)
}

// VoterURLs returns the client URLs of all voters, including those that are down, except
// those on the given hosts.
func (v View) VoterURLs(without ...string) []string {
	var urls []string
	for _, m := range v.Voters() {
		if slices.Contains(without, v.HostOf(m)) {
			continue
		}
		urls = append(urls, v.clientURLsOf(m)...)
	}
	slices.Sort(urls)
	return slices.Compact(urls)
}

// IDs are the members' IDs, sorted.
func (v View) IDs() []uint64 {
	ids := make([]uint64, 0, len(v.Members))
	for _, m := range v.Members {
		ids = append(ids, m.ID)
	}
	slices.Sort(ids)
	return ids
}

// ID formats a member or cluster ID as etcdctl does.
func ID(id uint64) string { return fmt.Sprintf("%x", id) }

func hostPart(url string) string {
	rest := url
	if _, after, ok := strings.Cut(url, "://"); ok {
		rest = after
	}
	if strings.HasPrefix(rest, "[") {
		if inner, _, ok := strings.Cut(rest[1:], "]"); ok {
			return inner
		}
	}
	if i := strings.LastIndex(rest, ":"); i >= 0 {
		return rest[:i]
	}
	return rest
}

// byHost returns the members sorted by host. The member list is ordered by ID, and IDs differ
// in each new cluster.
func (v View) byHost() []Member {
	all := slices.Clone(v.Members)
	slices.SortFunc(all, func(a, b Member) int { return strings.Compare(v.HostOf(a), v.HostOf(b)) })
	return all
}

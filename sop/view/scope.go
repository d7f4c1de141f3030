package view

import "maps"

// A Scope selects what an observation covers. The zero Scope queries only the members.
type Scope struct {
	// Which hosts are inspected, and how much of each.

	AllHosts   bool     // inspect every host
	Host       string   // inspect this host
	OtherHosts []string // and these
	NoClients  bool     // with AllHosts, skip hosts that are only clients
	Subjects   []string // hosts that may be in neither the inventory nor the member list
	// HostPart, if not nil, limits the inspection of Host to what an action has changed.
	// Other facts about the host keep their old values.
	HostPart     *HostPart
	PartOfOthers *HostPart // like HostPart, for the hosts other than Host
	KeepsMembers bool      // the members have not changed since the last observation, so only hosts are inspected
	OnlyMissing  bool      // inspect a host that was just inspected only if more facts are needed
	// PollsMembers is set while a step waits for etcd, and watches Host only to see whether etcd exits.
	PollsMembers bool
	RepeatCount  int // see observe.Observer.reobserveIfNeeded

	// What the members are asked.

	Hash          bool // get each member's hash at the last compacted revision
	Compacted     bool // get each member's compact revision
	Auth          bool // list users and roles; if authentication is enabled, test the logins of known clients
	ServedCerts   bool // get each member's certificate with a separate handshake
	Dependents    bool // find the clients that depend on the cluster
	DiskLatency   bool // get the voters' disk latency
	StoredMembers bool // read the member list in each voter's backend
	// AllowsSlowMembers gives the members more time to answer.
	AllowsSlowMembers bool

	// What the hosts are asked.

	Handshakes  bool   // try TLS handshakes from Host to the members, as its clients would
	Trust       bool   // read the trust bundles and certificates of clients, and list the members' connections
	PeerPorts   bool   // probe the peer ports between hosts
	ProbesLinks bool   // like PeerPorts, but only between the members
	Tools       bool   // get the versions of etcdctl and etcdutl on Host again
	TrialStart  bool   // test the etcd that Host will run against its current configuration
	RaftLogs    bool   // read the end of the WAL on each inspected host
	RaftLogHost string // like RaftLogs, for one host
	// ToolsOnSubjectsOnly limits to the Subjects the hosts on which etcdctl and etcdutl are run to
	// learn their versions.
	ToolsOnSubjectsOnly bool

	// PostgreSQL, and the other clients; see ProbeClients.

	// ReadsLiveScopes adds the keys of every Patroni scope; see LiveScopes.
	ReadsLiveScopes bool
	// ReadsPausedScopes adds PausedScopes, even if no PostgreSQL host is known.
	ReadsPausedScopes bool
	// SamplesProxies adds Route.Members.
	SamplesProxies        bool
	probesClients         bool
	probedMembers         []string
	probesOnlyVIPManagers bool // see ProbeVIPManagers

	// The admin host.

	InventoryWritable bool   // test whether the inventory is writable
	ChosenSnapshot    string // a file that counts as the newest snapshot, whichever cluster it is of
}

// A HostPart is a partial observation of a host. A full observation starts two dozen
// programs there, so after an action that changes one file, only that file is checked. A
// step with safeguards observes the whole host again.
type HostPart struct {
	Files []string // files to read
	Sums  []string // secret files, of which only the checksum is read
	Dirs  []string
	Globs []string
	Unit  bool // also query systemd for the state of etcd's unit
}

// MergeFacts merges the result of a partial observation into the known facts.
func MergeFacts[T any](known, asked map[string]T) map[string]T {
	if len(asked) == 0 {
		return known
	}
	all := maps.Clone(known)
	if all == nil {
		all = map[string]T{}
	}
	maps.Copy(all, asked)
	return all
}

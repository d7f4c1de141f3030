package view

import (
	"crypto"
	"crypto/sha1"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

// A View is one observation of a cluster. It is never updated: observe again for newer
// facts.
type View struct {
	// The observation, and earlier ones.

	Taken            time.Time
	MembersQueriedAt time.Time // when the members were queried; before Taken if only hosts were inspected
	// Before is an observation from at least a second earlier, which shows what has
	// changed; nil at first.
	Before *View
	// FirstView is the first observation, which stands in for Before during the first second.
	FirstView *View
	Examined  bool // by diagnose.Examine, so the facts about links are current
	// Focus is nil in a View of the whole site.
	Focus *Focus
	// Derived is nil in a View that was not observed; see Derive.
	Derived *Derivations

	// What is wanted.

	// Wanted is the inventory's group, which is the desired state. Directories, ports, the
	// scheme and further clients are those found on the hosts, as far as these were inspected.
	Wanted inventory.Group
	// Newcomers are the inventory entries that the subjects would get if they were added,
	// in the order in which they were given.
	Newcomers []inventory.Host
	// Inventory is the inventory file.
	Inventory InventoryFile

	// The members.

	// Members is the member list. Linear is set if a quorum confirmed it just now;
	// otherwise it comes from the member with the highest term.
	Members []Member
	Linear  bool
	// Looks are the reports of the individual members, by endpoint.
	Looks []Look
	// Lags are how many entries each learner was behind in the last few observations.
	Lags            map[uint64][]uint64
	ObservedAuth    AuthStatus // see AuthEnabled
	PasswordProblem string     // why the members' etcd.pass could not be used
	// OwnRevisions changed only etcdrill's lock or its probes; see observe.Observer.FindOwnRevisions.
	OwnRevisions []int64
	ListedKeys   ListedKeys
	OldMembers   OldMemberSearch // only diagnose.Examine sets it

	// The hosts, and the data on them.

	// Hosts are the observations of the hosts in the inventory's group, the hosts with
	// endpoint lists, and the plan's subjects.
	Hosts             []HostView
	HostIndex         map[string]int                  // where each host is in Hosts; only a hint, since callers may change Hosts
	Installations     map[string]*member.Installation // by host
	ResolvedAddresses map[string][]string             // of the host names in the member list and in Patroni's files
	// PublicKeys belong to the key files that were read on hosts, by their SHA-256 sums.
	PublicKeys map[string]crypto.PublicKey
	SlowHosts  []string                // see observe.Observer.SlowHosts; only diagnose.Examine sets it
	Survey     *CopySurvey             // nil if the copies were not surveyed
	setAside   map[string][]host.Aside // see SetAsideIn

	// PostgreSQL, and the other clients.

	PatroniScopes     []PatroniScope
	ReadsPostgresData bool
	// OnlyRepairs is set if that data is read for a repair, which starts no cluster that was stopped on purpose.
	OnlyRepairs bool
	// SurvivingLeaderKeys are those of a member without a quorum, by prefix. One that it lacks is empty.
	SurvivingLeaderKeys map[string]string
	Roster              *Roster        // nil if it was not read
	SilenceSurvey       *SilenceSurvey // nil unless a plan may block a silent host
	clientProbes        []ClientProbe  // see ProbeClients
	recovery            recoveryState

	// The admin host, and the run.

	// Admin is the state on the admin host.
	Admin     AdminView
	Caller    advice.Caller // for whose shell the commands in warnings and errors are written
	LockCheck func() error  // see observe.Observer.beginLockCheck
	// WaivedSafeguards are the safeguards that the run waives, for plans that depend on them.
	WaivedSafeguards []string
	// Recovering is set during a restore or a repair; see plan.ProcedureTraits.Recovers.
	Recovering     bool
	Restoring      bool // the procedure is a restore
	CreatesCluster bool // see plan.ProcedureTraits.CreatesCluster
	// BadDonors says, by host, why this run could not make a snapshot of the data there.
	BadDonors map[string]string
	// FailedAttempts are the steps of this run's earlier plans that have failed; see plan.HasFailed.
	FailedAttempts map[Attempt]bool
	// FormerPasswords are, by user, those that the run puts back after a failed change. They count as the wanted ones.
	FormerPasswords map[string]string
	DisabledRules   DataRuleSet
}

// Spec returns a host's inventory entry, or the entry that it would have if it were added to
// the group.
func (v View) Spec(name string) inventory.Host {
	if h, ok := v.Wanted.Host(name); ok {
		return h
	}
	for _, h := range v.Newcomers {
		if h.Name == name {
			return withInstallationPaths(h, v.Installations[name])
		}
	}
	spec := inventory.Host{Name: name, Addr: name, Become: true, Connection: "ssh"}
	if h, ok := v.Wanted.Other(name); ok { // connection settings come from the host, etcd settings from the group
		spec = h
	}
	spec.ClientPort, spec.PeerPort, spec.DataDir, spec.WALDir = v.Wanted.ClientPort, v.Wanted.PeerPort, v.Wanted.DataDir, v.Wanted.WALDir
	return withInstallationPaths(spec, v.Installations[name])
}

// IsSubject reports whether a host is a subject of the observation.
func (v View) IsSubject(name string) bool {
	return slices.ContainsFunc(v.Newcomers, func(h inventory.Host) bool { return h.Name == name })
}

// HasSubjects reports whether names are the subjects of the View.
func (v View) HasSubjects(names []string) bool {
	return slices.EqualFunc(v.Newcomers, names, func(h inventory.Host, name string) bool { return h.Name == name })
}

// Exists reports whether any member of a cluster answered.
func (v View) Exists() bool { return len(v.Members) > 0 }

// ClusterID returns the cluster ID of the members that answered, or zero if none did. If
// they differ, it is the most frequent ID, and safeguard one-cluster refuses. A host
// outside the inventory may belong to another cluster, so it counts only if no host of the
// inventory answers.
func (v View) ClusterID() uint64 {
	if id := mostFrequentID(v, func(l Look) bool { return isInInventory(v, l.Host) }); id != 0 {
		return id
	}
	return mostFrequentID(v, Look.Answers) // ChooseCluster has left only the hosts that the cluster has moved to
}

// OwnClusterID returns the ID of the running cluster, or else the recorded ID.
func (v View) OwnClusterID() uint64 {
	if id := v.ClusterID(); id != 0 {
		return id
	}
	return v.Admin.ClusterID
}

// ID formats a member or cluster ID as etcdctl does.
func ID(id uint64) string { return fmt.Sprintf("%x", id) }

// ExpectedMemberID returns the ID that etcd assigns to a member of a new cluster: the first 8
// bytes of the SHA-1 of its peer URL and the token (server/etcdserver/api/membership,
// computeMemberID).
func ExpectedMemberID(peerURL, token string) uint64 {
	sum := sha1.Sum([]byte(peerURL + token))
	return binary.BigEndian.Uint64(sum[:8])
}

// ExpectedClusterID returns the ID of a new cluster: the same hash over its members' IDs
// (RaftCluster.genID). The same token on the same hosts gives the same cluster ID, so every
// creation uses a new token.
func ExpectedClusterID(v View, token string) uint64 {
	var ids []uint64
	for _, h := range v.Wanted.Hosts {
		ids = append(ids, ExpectedMemberID(v.PeerURL(h.Name), token))
	}
	slices.Sort(ids)
	b := make([]byte, 0, 8*len(ids))
	for _, id := range ids {
		b = binary.BigEndian.AppendUint64(b, id)
	}
	sum := sha1.Sum(b)
	return binary.BigEndian.Uint64(sum[:8])
}

// The Runner applies three rules to every plan. They follow from the traits of its actions, so no
// procedure can leave one out. Their safeguards are checked before the first change and again
// before each action; a plan lists them only if they refuse.

// DataRuleSet is a set of those rules. Tests switch one off to show that it is needed.
type DataRuleSet uint8

// ErrInventory means that the inventory cannot be used.
var ErrInventory = errors.New("inventory")

// ErrInfrastructure is an infrastructure error: a lab, SSH or Docker failed.
var ErrInfrastructure = errors.New("infrastructure error")

// An Attempt is a step with the host or the Patroni scope that it acts on.
type Attempt struct{ StepID, Host, Prefix string }

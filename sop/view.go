package sop

import "github.com/etcdrill/etcdrill/sop/internal/view"

// A View is one observation of a cluster. It is never updated: observe again for newer
// facts.
//
//	Wanted  inventory.Group // the desired state
//	Members []Member        // the member list
//	Linear  bool            // a quorum has just confirmed that list
//	Looks   []Look          // each member's own report
//	Hosts   []HostView      // files, units and processes
//	Admin   AdminView       // the state on the admin host
//
// Its methods answer the usual questions: Voters, Learners, Leader, At (the member on a host),
// HostOf, Alive, LookOf, Host, Alarms and ClusterID.
type View = view.View

// A Member is an entry of the member list.
//
//	ID         uint64
//	Name       string // empty until the member has started for the first time
//	PeerURLs   []string
//	ClientURLs []string
//	Learner    bool
type Member = view.Member

// A Look is one member's report about itself and the cluster.
//
//	Endpoint, Host              string
//	Problem                     string // etcd's error text; empty if the member answered
//	ClusterID, MemberID, Leader uint64
//	Term, Index, Applied        uint64 // raft's counters
//	Version                     string
//	Revision, DBSize, DBUsed    int64
type Look = view.Look

// A HostView is the observation of one host.
//
//	Name    string
//	Problem string     // why it could not be inspected; empty if it could
//	Facts   host.Facts // files, directories and units
type HostView = view.HostView

// An AdminView is the state that the admin host keeps next to the inventory.
type AdminView = view.AdminView

// An InventoryFile is the inventory as a file or directory.
type InventoryFile = view.InventoryFile

// A Scope selects what an observation covers. The zero Scope queries only the members.
type Scope = view.Scope

// A Glimpse is a partial observation of a host. A full observation starts two dozen
// programs there, so after an action that changes one file, only that file is checked. A
// step with safeguards observes the whole host again.
type Glimpse = view.Glimpse

// An Alarm is an alarm that a member has raised.
type Alarm = view.Alarm

// An AuthState holds etcd's users and roles.
type AuthState = view.AuthState

// Watches counts the open watches of a member.
type Watches = view.Watches

// Dependents describes the clients that use a cluster.
type Dependents = view.Dependents

// Saved describes a verified snapshot.
type Saved = view.Saved

// ID formats a member or cluster ID as etcdctl does.
func ID(id uint64) string { return view.ID(id) }

package plan

import "github.com/etcdrill/etcdrill/sop/host"

// An Effect is one thing that an action changes. The types in this file are all that there are.
//
// A rule asks for effects, and not for the type of an action. Then it also applies to an action that is added later.
// For example, the rule for shared hosts asks for ChangedPaths, and so covers each action that writes a file.
type Effect interface{ isEffect() }

// WritesFile creates or replaces a file on a host.
type WritesFile struct {
	Host, Path string
	Role       FileRole
	// Content is nil if it is known only when the action runs. An empty file has an empty slice.
	Content  []byte
	IsSecret bool
}

// A FileRole says what an action knows about the file that it writes.
type FileRole int

// The roles of files.
const (
	AnyFile      FileRole = iota // the action is given its content, or copies it
	MemberFile                   // a member's configuration, unit or environment
	TLSFile                      // a certificate, a key or a CA bundle
	EndpointFile                 // only its list of endpoints or members changes
	LoginFile                    // a password, or a client's login
	RecordFile                   // etcdrill's own record or tag
)

// RemovesFile deletes a file on a host.
type RemovesFile struct{ Host, Path string }

// MakesDir creates a directory on a host, or corrects its owner and mode.
type MakesDir struct{ Host, Path string }

// EmptiesDir takes the contents of a directory away.
type EmptiesDir struct {
	Host, Path string
	AsideStamp string // names the subdirectory that keeps them; empty if they are deleted
}

// PlacesData puts a snapshot or a member's data at a path on a host.
type PlacesData struct{ Host, Path string }

// InstallsProgram adds or replaces a program on a host.
type InstallsProgram struct {
	Host, Path string
	Package    string // set if the package manager installs it
}

// AddsSystemUser creates an account on a host.
type AddsSystemUser struct{ Host, Name string }

// ChangesUnit is a call of systemctl. A command that takes a member down counts as a restart of its unit.
type ChangesUnit struct {
	Host, Unit string
	Verb       host.Verb
	IsEtcd     bool // it is the unit of this cluster's member
}

// EndsProcess reports whether the unit's process ends.
func (e ChangesUnit) EndsProcess() bool { return e.Verb == host.Stop || e.Verb == host.Restart }

// Starts reports whether the unit runs afterwards.
func (e ChangesUnit) Starts() bool { return e.Verb == host.Start || e.Verb == host.Restart }

// ReloadsPatroni makes the Patroni on a host read its file again.
type ReloadsPatroni struct{ Host string }

// ChangesMember changes the list of members.
type ChangesMember struct {
	Host    string
	Change  MemberChange
	ID      uint64 // 0 for a member that is not listed yet
	PeerURL string // for GetsPeerURL
}

// A MemberChange is what happens to a member.
type MemberChange int

// The changes of a member.
const (
	JoinsAsLearner MemberChange = iota + 1
	BecomesVoter
	Leaves
	GetsPeerURL
)

// BlocksMember keeps a running member from answering for a while.
type BlocksMember struct{ Host string }

// MovesLeader takes etcd's leadership from the member on a host.
type MovesLeader struct{ From string }

// ChangesLogin changes who may connect to etcd.
type ChangesLogin struct {
	User             string // empty for the roles, and for authentication as a whole
	ReplacesPassword bool
}

// WritesKeys writes or deletes keys.
type WritesKeys struct {
	Prefix         string // empty if any key may change
	ResumesPatroni bool
}

// ChangesStore changes etcd's history, alarms or storage version, and no key.
type ChangesStore struct{}

// MovesPrimary changes which instance of PostgreSQL is a primary.
type MovesPrimary struct {
	Prefix string // of the cluster that gets a primary; empty in a switchover
	From   string // the host that a switchover takes each primary from
}

// EditsInventory adds a host to the inventory's group, or removes it.
type EditsInventory struct {
	Host   string
	Remove bool
}

// WritesOnAdminHost changes only the admin host: its records, backups or certificates.
type WritesOnAdminHost struct{}

// Opaque is the effect of a user's command or function. It may be any of the others, so it is never "nothing".
type Opaque struct {
	Host string // of a command; empty for a function
}

func (WritesFile) isEffect()        {}
func (RemovesFile) isEffect()       {}
func (MakesDir) isEffect()          {}
func (EmptiesDir) isEffect()        {}
func (PlacesData) isEffect()        {}
func (InstallsProgram) isEffect()   {}
func (AddsSystemUser) isEffect()    {}
func (ChangesUnit) isEffect()       {}
func (ReloadsPatroni) isEffect()    {}
func (ChangesMember) isEffect()     {}
func (BlocksMember) isEffect()      {}
func (MovesLeader) isEffect()       {}
func (ChangesLogin) isEffect()      {}
func (WritesKeys) isEffect()        {}
func (ChangesStore) isEffect()      {}
func (MovesPrimary) isEffect()      {}
func (EditsInventory) isEffect()    {}
func (WritesOnAdminHost) isEffect() {}
func (Opaque) isEffect()            {}

// MayAffectStart reports whether a write may change how a member starts.
func (r FileRole) MayAffectStart() bool { return r == AnyFile || r == MemberFile || r == TLSFile }

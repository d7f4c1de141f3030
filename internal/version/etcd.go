package version

// A Trait is something that is true of some releases of etcd, and not of others: an ability, a
// behavior or a bug.
type Trait int

// The traits. etcdMinors says which releases have each.
const (
	// AppliesAuthStatus: it can apply an AuthStatus request from the raft log. Others may panic at every start.
	AppliesAuthStatus Trait = iota
	// CanDowngrade: it knows the Downgrade request, and a cluster can return to it from the next minor version.
	CanDowngrade
	// CanUpgradeWithAuth: a rolling upgrade from it works while authentication is enabled.
	CanUpgradeWithAuth
	// HasEtcdutl: the release includes etcdutl.
	HasEtcdutl
	// CanBumpRevision: its etcdutl can raise the revision in a restore (etcd#16165).
	CanBumpRevision
	// CachesHashes: it keeps the hash of its data after a compaction.
	CachesHashes
	// ListsMembersLinearizably: it honors that option of MemberList. Others answer without a quorum too.
	ListsMembersLinearizably
	// ListsMembersAfterLogin: with authentication enabled, the member list needs a user.
	ListsMembersAfterLogin
	// RewordsAuthNotEnabled: it answers a needless login in words that an older Patroni takes for an error.
	RewordsAuthNotEnabled
	// RequiresAllConnected: it adds a member only while every voter is connected.
	RequiresAllConnected
	// OmitsV2API: it does not serve the v2 API.
	OmitsV2API
	// WarnsOfAPIVariable: its etcdctl prints a warning if ETCDCTL_API is set.
	WarnsOfAPIVariable
	// RecordsStorageVersion: its database says which minor version wrote it.
	RecordsStorageVersion
	// UsesStoredMembers: it takes the member list from its database, and not from the v2 store.
	UsesStoredMembers
	// FailsOnOldLogEntries: it can fail on entries that an older minor version wrote to the raft log.
	FailsOnOldLogEntries

	// ListsMembersOnlyToRoot is a bug: with authentication enabled, only root gets the member list (etcd#21516).
	ListsMembersOnlyToRoot
	// DefragmentsUnsafely is a bug: a crash during a defragmentation can corrupt the data (etcd#14685).
	DefragmentsUnsafely
	// ReportsProgressEarly is a bug: progress notifications can overtake events (etcd#15220, etcd#17507).
	ReportsProgressEarly
	// DropsCompactedDeletes is a bug: a watch from the compacted revision misses a deletion there (etcd#18089).
	DropsCompactedDeletes
)

// etcdMinors has one row for each minor version of etcd that etcdrill supports, the oldest first. A row
// lists only what changes: a trait that does not end within its row holds for the later rows too.
var etcdMinors = []EtcdMinor{
	{
		Tested: Version{3, 4, 23},
		traits: map[Trait]patches{
			RequiresAllConnected:   {},
			ListsMembersAfterLogin: {from: 42},
			ReportsProgressEarly:   {before: 31},
			DropsCompactedDeletes:  {before: 36},
			ListsMembersOnlyToRoot: {from: 42, before: 43},
		},
	},
	{
		Tested:       Version{3, 5, 37},
		MinimumPatch: 32,
		Removed:      removedIn35,
		traits: map[Trait]patches{
			AppliesAuthStatus:        {},
			CanDowngrade:             {},
			CanUpgradeWithAuth:       {},
			HasEtcdutl:               {},
			ListsMembersLinearizably: {},
			CachesHashes:             {from: 5},
			CanBumpRevision:          {from: 10},
			ListsMembersAfterLogin:   {from: 28},
			RequiresAllConnected:     {before: 30},
			DefragmentsUnsafely:      {before: 6},
			ReportsProgressEarly:     {before: 13},
			DropsCompactedDeletes:    {before: 18},
			ListsMembersOnlyToRoot:   {from: 28, before: 29},
		},
	},
	{
		Tested:       Version{3, 6, 18},
		MinimumPatch: 11,
		Removed:      removedIn36,
		traits: map[Trait]patches{
			OmitsV2API:             {},
			RecordsStorageVersion:  {},
			RewordsAuthNotEnabled:  {},
			UsesStoredMembers:      {},
			WarnsOfAPIVariable:     {},
			ListsMembersAfterLogin: {from: 9},
			RequiresAllConnected:   {before: 11},
			ListsMembersOnlyToRoot: {from: 9, before: 10},
		},
	},
	{
		Tested:  Version{3, 7, 5},
		Removed: removedIn37,
		traits:  map[Trait]patches{FailsOnOldLogEntries: {}},
	},
}

// An EtcdMinor is what etcdrill knows about one minor version of etcd.
type EtcdMinor struct {
	// Tested is the newest release that etcdrill was tested with.
	Tested Version
	// MinimumPatch is the patch release that every member needs before any is upgraded to the next
	// minor version, according to etcd's upgrade guides.
	MinimumPatch int
	// Removed has the settings that the minor version before it still had. Each maps to its
	// replacement, or to "" if there is none.
	Removed map[string]string

	traits map[Trait]patches
}

// patches are the patch releases of one minor version that have a trait.
type patches struct {
	from   int
	before int // zero if the trait does not end
}

func (p patches) contain(patch int) bool {
	return patch >= p.from && (p.before == 0 || patch < p.before)
}

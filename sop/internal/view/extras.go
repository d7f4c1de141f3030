package view

import (
	"crypto"
	"time"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/copies"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/etcdclient"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/activity"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/clients"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/pgdata"
	"github.com/etcdrill/etcdrill/sop/pki"
)

// The types below have aliases in package sop, so each of their exported fields is public and must be
// kept. What only the layers need is in one private struct for each type, its extras.

// Extras are the fields of a View that are not public.
type Extras struct {
	// FirstView is the first observation, which stands in for Before during the first second.
	FirstView         *View
	HostIndex         map[string]int                  // where each host is in Hosts; only a hint, since callers may change Hosts
	Installations     map[string]*member.Installation // by host
	ResolvedAddresses map[string][]string             // of the host names in the member list and in Patroni's files
	LockCheck         func() error                    // see observe.Observer.beginLockCheck
	MembersQueriedAt  time.Time                       // when the members were queried; before Taken if only hosts were inspected
	ObservedAuth      AuthStatus                      // see AuthEnabled
	PasswordProblem   string                          // why the members' etcd.pass could not be used
	// WaivedSafeguards are the safeguards that the run waives, for plans that depend on them.
	WaivedSafeguards []string
	// Recovering is set during a restore or a repair; see plan.ProcedureTraits.Recovers.
	Recovering bool
	Founding   bool // see plan.ProcedureTraits.Founds
	Restoring  bool // the procedure is a restore
	// OwnRevisions changed only etcdrill's lock or its probes; see observe.Observer.FindOwnRevisions.
	OwnRevisions []int64
	// PublicKeys belong to the key files that were read on hosts, by their SHA-256 sums.
	PublicKeys map[string]crypto.PublicKey
	// BadDonors says, by host, why this run could not make a snapshot of the data there.
	BadDonors     map[string]string
	Survey        *CopySurvey     // nil if the copies were not surveyed
	SlowHosts     []string        // see observe.Observer.SlowHosts; only diagnose.Examine sets it
	Examined      bool            // by diagnose.Examine, so the facts about links are current
	OldMembers    OldMemberSearch // only diagnose.Examine sets it
	ListedKeys    ListedKeys
	DisabledRules DataRuleSet

	// See the functions with these names.
	PatroniScopes     []PatroniScope
	ReadsPostgresData bool

	// OnlyRepairs is set if that data is read for a repair, which starts no cluster that was stopped on purpose.
	OnlyRepairs bool
	// SurvivingLeaderKeys are those of a member without a quorum, by prefix. One that it lacks is empty.
	SurvivingLeaderKeys map[string]string
	// FailedAttempts are the steps of this run's earlier plans that have failed; see plan.HasFailed.
	FailedAttempts map[Attempt]bool

	// Focus is nil in a View of the whole site.
	Focus *Focus
	// Derived is nil in a View that was not observed; see Derive.
	Derived *Derivations

	setAside map[string][]host.Aside // see SetAsideIn
}

// An Attempt is a step with the host or the Patroni scope that it acts on.
type Attempt struct{ StepID, Host, Prefix string }

// ExtrasOf returns the extras of v, to read or to change them.
func ExtrasOf(v *View) *Extras { return &v.extras }

// HostExtras are the fields of a HostView that are not public.
type HostExtras struct {
	FoundInstallation *Discovery       // the last one, also if the host is unreachable now; nil for a client
	FoundClients      []clients.Client // see observe.findClients
	DefaultCluster    DefaultCluster   // see DefaultClusterOn
	LacksSudo         bool             // the Problem is that sudo has no valid password
	LoggedIn          bool             // the Problem arose after the login: a program on the host failed
	LastQuestion      host.Question    // the query of the observation at Taken
	PacketFilters     []PacketFilter   // read only if a client cannot connect
	Routes            []Route          // see observe.traceRoutes
	// InstalledPatronis has the versions by the file of each Patroni. Only status reads them, and only if they matter.
	InstalledPatronis map[string]string
	// PatroniClusterReadAt is when Patroni's page /cluster was last read. Patroni contacts etcd to answer.
	// PatroniLastLoop is its last contact that was not for that page, by the host's clock.
	PatroniClusterReadAt, PatroniLastLoop time.Time

	// PostgresProcesses are by the file of their Patroni. An instance whose report settles its activity has none.
	PostgresProcesses   map[string]activity.Processes
	PostgresInspections map[string]host.Tried       // by data directory
	PostgresChecksums   map[string]pgdata.Checksums // by data directory
}

// HostExtrasOf returns the extras of h, to read or to change them.
func HostExtrasOf(h *HostView) *HostExtras { return &h.extras }

// AdminExtras are the fields of an AdminView that are not public.
type AdminExtras struct {
	PKIDir        pki.Dir
	RecordedCerts CertRecord
	// CertFiles are the certificate files in files/pki/etcd as they are, also those without a key.
	CertFiles map[string][]byte
	// LastSeenCopy is how far the cluster was at the end of the last run.
	LastSeenCopy copies.Copy
	// UnfinishedRun is the one from before this run; see journal.History.Unfinished.
	UnfinishedRun UnfinishedRun
	// UnfinishedRunbooks is set by diagnose.Examine.
	UnfinishedRunbooks []UnfinishedRunbook
	// JournalDamage describes the journals of earlier runs that cannot be read in full.
	JournalDamage []string
	// DepartingHosts is set by diagnose.Investigate; see journal.History.DepartingHosts.
	DepartingHosts map[string]string
	// FailedRun is the last run, if it has failed; only package diagnose sets it.
	FailedRun FailedRun
	// StoppedCluster is when stopCluster began, if it has made the last change; only diagnose.Investigate sets it.
	StoppedCluster time.Time
	// ActiveRun describes the run that holds the cluster's lock; only diagnose.Examine sets it.
	ActiveRun           string
	RecordedClientHosts []ClientHost
	LostHosts           []LostHost
	RecordedAddresses   []AddressChange // see KnownAddressChanges
	// OnlyPatroniEvidence names what shows that the cluster has only Patroni's keys; empty if nothing does.
	OnlyPatroniEvidence string
	// Password is that of AdminView.User, used to check whether a client has the same one. It is
	// never printed.
	Password string
	// RecordedLostAuth is the record of a replaced cluster's users; nil when there is none.
	RecordedLostAuth *LostAuth
	LastSeed         *Seed // nil if none is recorded
	// CanRestoreLocally is set if a member's data can be restored here: see Site.Etcdutl.
	CanRestoreLocally bool
	// StateFreeBytes is the free space for Site.State, in bytes; zero if it is unknown.
	StateFreeBytes int64
}

// AdminExtrasOf returns the extras of a, to read or to change them.
func AdminExtrasOf(a *AdminView) *AdminExtras { return &a.extras }

// ScopeExtras are the fields of a Scope that are not public.
type ScopeExtras struct {
	GlimpseOfOthers *Glimpse // like Glimpse, for the hosts other than Host
	// ToolsOnSubjectsOnly limits to the Subjects the hosts on which etcdctl and etcdutl are run to
	// learn their versions.
	ToolsOnSubjectsOnly bool
	LogHost             string // like Logs, for one host
	ChosenSnapshot      string // a file that counts as the newest snapshot, whichever cluster it is of
	RepeatCount         int    // see observe.Observer.reobserveIfNeeded
	ProbesLinks         bool   // like Reach, but only between the members
	// PollsMembers is set while a step waits for etcd, and watches Host only to see whether etcd exits.
	PollsMembers bool
	// ReadsLiveScopes adds the keys of every Patroni scope; see LiveScopes.
	ReadsLiveScopes bool
	// ReadsPausedScopes adds PausedScopes, even if no PostgreSQL host is known.
	ReadsPausedScopes bool
	// SamplesProxies adds Route.Members.
	SamplesProxies bool
	// AllowsSlowMembers gives the members more time to answer.
	AllowsSlowMembers bool
}

// ScopeExtrasOf returns the extras of s, to read or to change them.
func ScopeExtrasOf(s *Scope) *ScopeExtras { return &s.extras }

// LookExtras are the fields of a Look that are not public.
type LookExtras struct {
	ReportedHealth *etcdclient.Health // nil if not queried or not reported
	ReadProblem    string             // why a read of a key has failed; only status tries one

	isSeparate bool  // the answer is not from the inventory's cluster, whatever its ID; see ChooseCluster
	outsider   *Look // such an answer, if it was taken out of the reports
}

// LookExtrasOf returns the extras of l, to read or to change them.
func LookExtrasOf(l *Look) *LookExtras { return &l.extras }

// InventoryExtras are the fields of an InventoryFile that are not public.
type InventoryExtras struct {
	UnresolvedValues []string // those Faults that leave a value unknown
	LoadedInventory  *ParsedInventory
}

// InventoryExtrasOf returns the extras of i, to read or to change them.
func InventoryExtrasOf(i *InventoryFile) *InventoryExtras { return &i.extras }

// ProgramExtras are the fields of a Program that are not public.
type ProgramExtras struct {
	Size     int64
	Modified time.Time
}

// ProgramExtrasOf returns the extras of p, to read or to change them.
func ProgramExtrasOf(p *Program) *ProgramExtras { return &p.extras }

package observe

import (
	"cmp"
	"sync"
	"sync/atomic"

	"github.com/etcdrill/etcdrill/sop/view"
)

// A RunState is what the observations of a run need to know about that run. The engine creates it and
// changes it; an Observer only reads its exported fields.
type RunState struct {
	Waived         []string          // names of safeguards
	Recovers       bool              // the run brings existing members back
	CreatesCluster bool              // the run creates a cluster
	Restores       bool              // the run restores a snapshot
	TargetVersion  string            // the etcd version that the run upgrades to; empty if there is no upgrade
	FailedDonors   map[string]string // by host, why no snapshot could be made of the data there
	Files          []string          // of a user's procedure, which are read on each host
	// IdentifiesCallers adds HostView.CallerOwners. Only safeguards need them, so status does not pay for them.
	IdentifiesCallers bool
	// FormerPasswords are, by user, those that the run puts back after a failed change.
	FormerPasswords map[string]string
	// FailedAttempts are the steps with an alternative that have failed in earlier plans.
	FailedAttempts map[view.Attempt]bool
	// ReadsPostgresData adds the data directories of PostgreSQL to each observation, and the scopes that a
	// recovery has paused.
	ReadsPostgresData bool
	// OnlyRepairs is set if they are read for the precautions of a repair. Those also need the keys of every scope.
	OnlyRepairs bool
	// SkipsWAL leaves out the inspection of their WAL, during steps that do not apply the rule.
	SkipsWAL atomic.Bool
	// Roster and SilenceSurvey are collected once for a plan, and all later Views have them.
	Roster        atomic.Pointer[view.Roster]
	SilenceSurvey atomic.Pointer[view.SilenceSurvey]
	// walSearches has the pgdata.SearchResult of each searchedWAL, so that no WAL is searched twice.
	walSearches sync.Map

	// Lock is nil while the run holds no lock.
	Lock atomic.Pointer[RunLock]
	// Inventory is the inventory that the running plan was made from, with the run's own edits. While it is
	// set, observations do not read the inventory's files.
	Inventory atomic.Pointer[view.ParsedInventory]
	// SavedBackup is what the run has added to a directory of backups. Another run may have deleted it since.
	SavedBackup atomic.Pointer[view.Saved]
	// Building is held while a member's data is built on the admin host.
	Building sync.Mutex
}

// Run returns the state that During was given. Outside a run, that state is empty.
func (s *Observer) Run() *RunState { return s.run }

// SetLastRun sets the state that AsLastRun uses.
func (s *Observer) SetLastRun(run *RunState) { s.lastRun.Store(run) }

// AsLastRun returns an Observer that reads what the last run has read. A View from after a run needs that
// to show which of its steps are left.
func (s *Observer) AsLastRun() *Observer { return s.During(cmp.Or(s.lastRun.Load(), s.run)) }

package report

import (
	"slices"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/status/diagnose"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A Report is the status of a cluster, for people and for programs. It is computed
// from a View alone.
type Report struct {
	Inventory string         `json:"inventory"`
	Group     string         `json:"group"`
	ClusterID string         `json:"cluster_id,omitempty"`
	Versions  []string       `json:"versions,omitempty"`
	Voters    int            `json:"voters"`
	Alive     int            `json:"alive"`
	Spare     int            `json:"spare"` // how many more voters may fail; negative if quorum is lost
	Quorum    bool           `json:"quorum"`
	Leader    string         `json:"leader,omitempty"` // host of the leader
	Members   []MemberStatus `json:"members"`
	Alarms    []string       `json:"alarms,omitempty"`
	Snapshot  *view.Saved    `json:"snapshot,omitempty"`
	// Postgres are the PostgreSQL clusters that use this cluster, or may do so.
	Postgres []PostgresStatus `json:"postgres,omitempty"`
	// PostgresImpact says what an outage of etcd means for them, and what not to touch.
	PostgresImpact []advice.Note `json:"postgres_impact,omitempty"`
	// Copies are listed if they disagree, or if the cluster has to be rebuilt from one.
	Copies []CopyStatus `json:"copies,omitempty"`
	// Findings are the raw results of the checks: drift between inventory, cluster
	// and files, pending updates, alarms, lag, clocks. Diagnoses explain them.
	Findings []string `json:"findings,omitempty"`
	// Warnings are what is probably a mistake in the inventory, but blocks nothing.
	Warnings []string `json:"warnings,omitempty"`
	// Unknown lists what could not be checked, for example for lack of permission.
	Unknown []advice.Note `json:"unknown,omitempty"`
	// Diagnoses are the known failures that were found, in the order in which to repair them.
	Diagnoses []Diagnosis `json:"diagnoses"`

	needRoot []advice.Note // the part of Unknown that root could check
	asRoot   string        // the command that checks it; empty if this was that command

	hasHiddenClients bool // needRoot includes clients
	lacksCredentials bool // the members answer, but reject the admin host's user
	isLockedOut      bool // the members may serve others, but cannot be asked from the admin host
	loginLacksQuorum bool // a member reports only that it has no leader

	// uninspected are the PostgreSQL clusters of the inventory that Postgres lacks. They have only a name and hosts.
	uninspected []PostgresStatus

	entries []entry // one for each of the Diagnoses
}

// ReportOf summarizes a View, with remedies for the default Caller.
func ReportOf(v view.View) Report { return ReportFor(v, advice.Caller{}) }

// ReportFor summarizes a View, with remedies that the caller can paste.
func ReportFor(v view.View, caller advice.Caller) Report {
	v.Caller = caller
	n := v.Votes()
	s := Report{
		Inventory: v.Inventory.Path, Group: v.Wanted.Name, Voters: n.Voters, Alive: n.Alive(), Spare: v.SpareVoters(),
		Quorum: n.HasQuorum() && v.Linear, Versions: v.Versions(), Alarms: v.Alarms(), Snapshot: v.Admin.Snapshot,
	}
	if id := v.ClusterID(); id != 0 {
		s.ClusterID = view.ID(id)
	}
	leader, _ := v.Leader()
	if leader.ID != 0 {
		s.Leader = v.HostOf(leader)
	}
	s.Members = memberStatuses(v, leader.ID)
	for _, f := range v.InventoryWarnings() {
		s.Warnings = append(s.Warnings, f.String())
	}
	s.entries = entriesOf(diagnose.ApplyRules(v), v, caller)
	s.Diagnoses = diagnosesOf(s.entries)
	s.Findings, s.Copies = diagnose.RawFindings(v), copyStatuses(v)
	s.lacksCredentials = v.FirstAuthRejection() != nil && !v.Exists()
	s.isLockedOut = health.AdminHostLockedOut(v)
	s.loginLacksQuorum = slices.ContainsFunc(v.MemberStates(), view.MemberState.ReportsOnlyNoLeader)
	s.Postgres = postgresStatuses(v)
	s.uninspected = otherClusters(v, s.Postgres)
	s.PostgresImpact = postgresImpact(v, s.Postgres)
	unchecked := diagnose.UncheckedIn(v)
	s.needRoot = plan.WriteNotes(v, unchecked.NeedRoot...)
	s.hasHiddenClients = unchecked.HiddenClients
	s.Unknown = plan.WriteNotes(v, slices.Concat(unchecked.NeedRoot, unchecked.Others)...)
	if !caller.Sudo {
		s.asRoot = plan.FormatCommand(caller, v, advice.StatusAsRoot())
	}
	return s
}

// NeedsAction reports whether any diagnosis does.
func (s Report) NeedsAction() bool { return slices.ContainsFunc(s.Diagnoses, Diagnosis.NeedsAction) }

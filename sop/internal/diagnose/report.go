package diagnose

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/advice"
	"github.com/etcdrill/etcdrill/sop/internal/engine"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/observe"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/procedure"
	"github.com/etcdrill/etcdrill/sop/internal/safeguard"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/internal/view"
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
	PostgresImpact []string `json:"postgres_impact,omitempty"`
	// Copies are listed if they disagree, or if the cluster has to be rebuilt from one.
	Copies []CopyStatus `json:"copies,omitempty"`
	// Findings are the raw results of the checks: drift between inventory, cluster
	// and files, pending updates, alarms, lag, clocks. Diagnoses explain them.
	Findings []string `json:"findings,omitempty"`
	// Warnings are what is probably a mistake in the inventory, but blocks nothing.
	Warnings []string `json:"warnings,omitempty"`
	// Unknown lists what could not be checked, for example for lack of permission.
	Unknown []string `json:"unknown,omitempty"`
	// Diagnoses are the known failures that were found, in the order in which to repair them.
	Diagnoses []Diagnosis `json:"diagnoses"`

	hosts    []string // those that a note can name
	needRoot []string // the part of Unknown that root could check
	asRoot   string   // the command that checks it; empty if this was that command

	hasHiddenClients bool // needRoot includes clients
	lacksCredentials bool // the members answer, but reject the admin host's user
	isLockedOut      bool // the members may serve others, but cannot be asked from the admin host

	dependences map[diagnosisKey]dependence
	joint       map[jointKey]string // commands for several hosts
}

// A MemberStatus is one line of a Report.
type MemberStatus struct {
	Host    string `json:"host"`
	ID      string `json:"id,omitempty"`
	Name    string `json:"name,omitempty"`
	Role    string `json:"role"` // leader, follower, learner, unstarted, dead, no member, unknown
	Version string `json:"version,omitempty"`
	Lag     uint64 `json:"lag"`
	DBSize  int64  `json:"db_size"`
	Unit    string `json:"unit,omitempty"`
	Problem string `json:"problem,omitempty"`
}

// roleUnknown is the role of a host when no member can be asked for the member list.
const roleUnknown = "unknown"

// ReportOf summarizes a View, with remedies for the default Caller.
func ReportOf(v view.View) Report { return ReportFor(v, advice.Caller{}) }

// ReportFor summarizes a View, with remedies that the caller can paste.
func ReportFor(v view.View, caller advice.Caller) Report {
	n := v.Votes()
	s := Report{
		Inventory: v.Inventory.Path, Group: v.Wanted.Name, Voters: n.Voters, Alive: n.Alive(), Spare: view.SpareVoters(v),
		Quorum: n.HasQuorum() && v.Linear, Versions: v.Versions(), Alarms: v.Alarms(), Snapshot: v.Admin.Snapshot,
	}
	if id := v.ClusterID(); id != 0 {
		s.ClusterID = view.ID(id)
	}
	leader, _ := v.Leader()
	if leader.ID != 0 {
		s.Leader = v.HostOf(leader)
	}
	head := v.LookOf(leader.ID).Index
	for _, m := range v.Members {
		s.Members = append(s.Members, memberStatus(v, m, leader.ID, head))
	}
	for _, h := range v.Wanted.Hosts {
		if _, ok := v.At(h.Name); !ok {
			ms := MemberStatus{Host: h.Name, Role: "no member", Unit: unitState(v, h.Name)}
			if l := v.LookAt(h.Name); !l.Answers() {
				ms.Problem = textfmt.FirstLine(l.Problem)
			}
			if !v.Exists() && !health.NeverCreated(v) { // there is no member list to look it up in
				ms.Role = roleUnknown
			}
			s.Members = append(s.Members, ms)
		}
	}
	slices.SortStableFunc(s.Members, func(a, b MemberStatus) int { return strings.Compare(a.Host, b.Host) })
	for _, f := range view.InventoryWarnings(v) {
		s.Warnings = append(s.Warnings, f.String())
	}
	found := ApplyRules(v)
	s.Diagnoses, s.dependences = toDiagnoses(found, v, caller), dependences(found)
	s.joint = jointRemedies(found, v, caller)
	s.Findings, s.Copies = ReportFindings(v), copyStatuses(v)
	s.lacksCredentials = view.FirstAuthRejection(v) != nil && !v.Exists()
	s.isLockedOut = health.AdminHostLockedOut(v)
	s.Postgres = postgresStatuses(v)
	s.PostgresImpact = postgresImpact(v, s.Postgres)
	hiddenClients, otherClients := uncheckedClients(v)
	s.hosts, s.needRoot = plan.HostNames(v), slices.Concat(observe.MissingWithoutRoot(v), hiddenData(v), hiddenClients)
	s.hasHiddenClients = len(hiddenClients) > 0
	s.Unknown = slices.Concat(s.needRoot, otherClients, uncheckedData(v), uncheckedHealth(v))
	if !caller.Sudo {
		s.asRoot = plan.FormatCommand(caller, v, advice.StatusAsRoot())
	}
	return s
}

func memberStatus(v view.View, m view.Member, leader, head uint64) MemberStatus {
	l := v.LookOf(m.ID)
	ms := MemberStatus{Host: v.HostOf(m), ID: view.ID(m.ID), Name: m.Name, Role: "follower", Version: l.Version, DBSize: l.DBSize, Unit: unitState(v, v.HostOf(m))}
	if head > l.Applied {
		ms.Lag = head - l.Applied
	}
	switch {
	case !m.Started():
		ms.Role, ms.Lag = "unstarted", 0
	case !l.Answers():
		ms.Role, ms.Problem, ms.Lag = "dead", textfmt.FirstLine(l.Problem), 0
	case m.Learner:
		ms.Role = "learner"
	case m.ID == leader:
		ms.Role = "leader"
	case view.IsPartitioned(v, m):
		ms.Problem = "it has no leader although the others have one: it is partitioned from them"
	}
	return ms
}

func unitState(v view.View, name string) string {
	h, ok := v.Host(name)
	switch {
	case !ok:
		return ""
	case !h.Reachable():
		return "unreachable"
	}
	u := h.Facts.Units[view.UnitName(v, name)]
	state := u.Active
	if u.Load == "masked" {
		state = "masked"
	} else if u.Enabled != "" {
		state += ", " + u.Enabled
	}
	return state
}

// ReportFindings are the failing safeguards of a running cluster, files that have drifted,
// and pending updates.
func ReportFindings(v view.View) []string {
	var all []string
	all = append(all, v.Inventory.Faults...)
	if !v.Exists() {
		for _, h := range v.Hosts {
			if !h.Reachable() {
				all = append(all, h.Name+" cannot be reached: "+h.Problem)
			}
		}
		return slices.Concat(all, []string{cmp.Or(WhyRejected(v), "no etcd member answers")}, setAsideNotes(v))
	}
	for _, s := range statusSafeguards(v) {
		if err := s.Holds(v); err != nil && !plan.IsHiddenError(err) {
			all = append(all, s.Name+": "+plan.DescribeFound(err))
		}
	}
	for _, f := range findOutdatedFiles(v) {
		all = append(all, "drift: "+f.why)
	}
	all = slices.Concat(all, step.DescribeOverrides(v), step.MisplacedVIPs(v), step.VIPManagerProblems(v), procedure.RotationFindings(v.Admin))
	for _, h := range engine.PendingUpdates(v) {
		all = append(all, "pending update: the endpoint lists on "+h+" were not updated")
	}
	return slices.Concat(all, voterCountNotes(v), slowDisks(v), setAsideNotes(v))
}

// statusSafeguards are those that hold in a healthy cluster.
func statusSafeguards(v view.View) []plan.Safeguard {
	all := slices.Concat(guard.ClusterSafeguards(), []plan.Safeguard{guard.EveryVoterAnswers()}, step.EndpointHostsReachable(v), step.UpdateEndpoints(v, plan.EndpointChange{}).Needs)
	return slices.DeleteFunc(all, func(s plan.Safeguard) bool { return s.Name == safeguard.InventorySound })
}

// WhyRejected explains why the members reject our requests. It is empty if they accept
// them, or if no member answers.
func WhyRejected(v view.View) string {
	if r, ok := guard.CredentialsValid().Holds(v).(*plan.Refusal); ok && !v.Exists() { //nolint:errorlint // Holds does not wrap it
		return fmt.Sprintf("authentication is enabled and no valid credentials were given: %s; %s", r.Found, advice.PlainHint(r.Hint))
	}
	return ""
}

// setAsideNotes reports data that was set aside: it takes space until it is deleted.
func setAsideNotes(v view.View) []string {
	var all []string
	describe := func(name string, a host.Aside) string {
		age := v.Taken.Sub(a.Since).Round(time.Minute)
		return fmt.Sprintf("set aside on %s: %s, %s, %v old", name, a.Path, textfmt.Bytes(a.Bytes), age)
	}
	for _, h := range v.Hosts {
		for _, d := range view.DataDirs(v.Spec(h.Name)) {
			for _, a := range h.Facts.Dirs[d].Aside {
				all = append(all, describe(h.Name, a))
			}
		}
		for _, a := range view.OldCopiesOn(v, h.Name) {
			switch {
			case slices.Contains(view.DataDirs(v.Spec(h.Name)), path.Dir(a.Path)):
			case view.RolloutOn(v, h.Name).IsEarlierData(a.Path):
				all = append(all, describe(h.Name, a))
			default:
				all = append(all, fmt.Sprintf("old copy on %s, which the member does not need: %s, %s",
					h.Name, a.Path, textfmt.Bytes(a.Bytes)))
			}
		}
	}
	return all
}

// NeedsAction reports whether any diagnosis does.
func (s Report) NeedsAction() bool { return slices.ContainsFunc(s.Diagnoses, Diagnosis.NeedsAction) }

// WithHosts returns a report with other hosts.
func WithHosts(r Report, to []string) Report {
	r.hosts = to
	return r
}

package sop

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

// A Report is what a View comes to, for people and for programs. It is made
// from a View alone, takes nothing and writes nothing.
type Report struct {
	Inventory string         `json:"inventory"`
	Group     string         `json:"group"`
	ClusterID string         `json:"cluster_id,omitempty"`
	Versions  []string       `json:"versions,omitempty"`
	Voters    int            `json:"voters"`
	Alive     int            `json:"alive"`
	Spare     int            `json:"spare"` // how many more may fail; negative when quorum is lost
	Quorum    bool           `json:"quorum"`
	Leader    string         `json:"leader,omitempty"` // its host
	Members   []MemberStatus `json:"members"`
	Alarms    []string       `json:"alarms,omitempty"`
	Snapshot  *Saved         `json:"snapshot,omitempty"`
	// Findings are the raw results of the checks: drift between inventory, cluster
	// and files, pending updates, alarms, lag, clocks. Diagnoses explain them.
	Findings []string `json:"findings,omitempty"`
	// Warnings are what is likely a mistake in the inventory, and stops nothing.
	Warnings []string `json:"warnings,omitempty"`
	// Unknown is what could not be seen for lack of rights.
	Unknown []string `json:"unknown,omitempty"`
	// Diagnoses are the known failures that were found, in the order in which to repair them.
	Diagnoses []Diagnosis `json:"diagnoses"`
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

// ReportOf sums a View up, with remedies for the default Caller.
func ReportOf(v View) Report { return ReportFor(v, Caller{}) }

// ReportFor sums a View up, with remedies that the caller can paste.
func ReportFor(v View, caller Caller) Report {
	n := v.Votes()
	s := Report{
		Inventory: v.Inventory.Path, Group: v.Wanted.Name, Voters: n.Voters, Alive: n.Alive(), Spare: n.Spare(),
		Quorum: n.HasQuorum() && v.Linear, Versions: v.Versions(), Alarms: v.Alarms(), Snapshot: v.Admin.Snapshot,
	}
	if id := v.ClusterID(); id != 0 {
		s.ClusterID = ID(id)
	}
	leader, _ := v.Leader()
	if leader.ID != 0 {
		s.Leader = v.HostOf(leader)
	}
	head := v.LookOf(leader.ID).Index
	for _, m := range v.Members {
		s.Members = append(s.Members, v.memberStatus(m, leader.ID, head))
	}
	for _, h := range v.Wanted.Hosts {
		if _, ok := v.At(h.Name); !ok {
			ms := MemberStatus{Host: h.Name, Role: "no member", Unit: v.unitState(h.Name)}
			if l := v.LookAt(h.Name); !l.Answers() {
				ms.Problem = short(l.Problem)
			}
			if v.denied() != nil && !v.Exists() {
				ms.Role = "unknown"
			}
			s.Members = append(s.Members, ms)
		}
	}
	slices.SortStableFunc(s.Members, func(a, b MemberStatus) int { return strings.Compare(a.Host, b.Host) })
	for _, f := range v.Inventory.Warnings {
		s.Warnings = append(s.Warnings, f.String())
	}
	s.Findings, s.Unknown, s.Diagnoses = v.findings(), v.unknown(), Diagnose(v, caller)
	return s
}

func (v View) memberStatus(m Member, leader, head uint64) MemberStatus {
	l := v.LookOf(m.ID)
	ms := MemberStatus{Host: v.HostOf(m), ID: ID(m.ID), Name: m.Name, Role: "follower", Version: l.Version, DBSize: l.DBSize, Unit: v.unitState(v.HostOf(m))}
	if head > l.Applied {
		ms.Lag = head - l.Applied
	}
	switch {
	case !m.Started():
		ms.Role, ms.Lag = "unstarted", 0
	case !l.Answers():
		ms.Role, ms.Problem, ms.Lag = "dead", short(l.Problem), 0
	case m.Learner:
		ms.Role = "learner"
	case m.ID == leader:
		ms.Role = "leader"
	case v.isolated(m):
		ms.Problem = "it knows of no leader, which the others have: it is cut off from them"
	}
	return ms
}

func (v View) unitState(name string) string {
	h, ok := v.Host(name)
	switch {
	case !ok:
		return ""
	case !h.Reachable():
		return "unreachable"
	}
	u := h.Facts.Units[v.unit()]
	state := u.Active
	if u.Load == "masked" {
		state = "masked"
	} else if u.Enabled != "" {
		state += ", " + u.Enabled
	}
	return state
}

// Versions are those that the members run, sorted, without duplicates.
func (v View) Versions() []string {
	var all []string
	for _, l := range v.Looks {
		if l.Answers() && l.Version != "" {
			all = append(all, l.Version)
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// findings are all safeguards of a living cluster asked as questions, the
// drift of files, and what is owed.
func (v View) findings() []string {
	var all []string
	all = append(all, v.Inventory.Faults...)
	if !v.Exists() {
		for _, h := range v.Hosts {
			if !h.Reachable() {
				all = append(all, h.Name+" cannot be reached: "+h.Problem)
			}
		}
		return slices.Concat(all, []string{cmp.Or(v.turnedAway(), "no member of a cluster answers")}, v.asides())
	}
	for _, s := range v.statusSafeguards() {
		if err := s.Holds(v); err != nil && !isHidden(err) {
			all = append(all, s.Name+": "+found(err))
		}
	}
	for _, f := range v.outdatedFiles() {
		all = append(all, "drift: "+f.why)
	}
	all = slices.Concat(all, v.overrides(), v.vipFindings(), v.Admin.rotationFindings())
	for _, h := range v.pendingUpdates() {
		all = append(all, "debt: the references on "+h+" were not updated")
	}
	return slices.Concat(all, v.voterCount(), v.slowDisks(), v.asides())
}

// statusSafeguards are those that hold in a healthy cluster.
func (v View) statusSafeguards() []Safeguard {
	all := slices.Concat(clusterNeeds(), []Safeguard{everyVoterAnswers()}, membersReachable(v), v.refreshmentOf(change{}).needs)
	return slices.DeleteFunc(all, func(s Safeguard) bool { return s.Name == "inventory-sound" })
}

// turnedAway says why members that answer tell us nothing; empty where they would,
// and where nobody answers.
func (v View) turnedAway() string {
	if r, ok := mayAdminister().Holds(v).(*Refusal); ok && !v.Exists() { //nolint:errorlint // Holds gives it bare
		return fmt.Sprintf("authentication is enabled and no valid credentials were given: %s; %s", r.Found, r.Hint)
	}
	return ""
}

// slowSync is what etcd's own guide wants the log's syncs to stay below, in 99
// of 100 (op-guide/hardware, "disks").
const slowSync = 10 * time.Millisecond

// slowDisks tells of voters whose log waits for their disks.
func (v View) slowDisks() []string {
	var all []string
	for _, m := range v.LivingVoters() {
		if l := v.LookOf(m.ID); l.Fsync > slowSync {
			all = append(all, fmt.Sprintf("slow disk on %s: one sync of the log in a hundred takes more than %v; etcd wants less than %v", v.HostOf(m), l.Fsync, slowSync))
		}
	}
	return all
}

// asides tells of data that was set aside: it takes space until it is deleted.
func (v View) asides() []string {
	var all []string
	for _, h := range v.Hosts {
		for _, d := range dataDirs(v.Spec(h.Name)) {
			for _, a := range h.Facts.Dirs[d].Aside {
				all = append(all, fmt.Sprintf("set aside on %s: %s, %s, %v old", h.Name, a.Path, Bytes(a.Bytes), v.Taken.Sub(a.Since).Round(time.Minute)))
			}
		}
	}
	return all
}

// NeedsAction reports whether any diagnosis does.
func (s Report) NeedsAction() bool { return slices.ContainsFunc(s.Diagnoses, Diagnosis.NeedsAction) }

// Text is the status as people read it.
func (s Report) Text() string {
	var b strings.Builder
	id := s.ClusterID
	if id == "" {
		id = "none"
	}
	fmt.Fprintf(&b, "cluster %s (group %s of %s)\n", id, s.Group, s.Inventory)
	quorum := "quorum"
	if !s.Quorum {
		quorum = "NO QUORUM"
	}
	switch {
	case slices.ContainsFunc(s.Members, func(m MemberStatus) bool { return m.Role == "unknown" }):
		b.WriteString("quorum not known: the members require credentials\n")
	case s.Voters == 0:
		b.WriteString("quorum not known: no member of a cluster answers\n")
	default:
		fmt.Fprintf(&b, "%s: %d of %d voters alive, %d more may fail, leader %s, etcd %s\n", quorum, s.Alive, s.Voters, max(s.Spare, 0), orNone(s.Leader), orNone(strings.Join(s.Versions, ", ")))
	}
	if len(s.Members) > 0 {
		fmt.Fprintf(&b, "\n%-15s %-16s %-10s %-9s %-8s %6s %10s  %s\n", "HOST", "ID", "NAME", "ROLE", "VERSION", "LAG", "DB", "UNIT")
	}
	for _, m := range s.Members {
		fmt.Fprintf(&b, "%-15s %-16s %-10s %-9s %-8s %6d %10s  %s\n", m.Host, orDash(m.ID), orDash(m.Name), m.Role, orDash(m.Version), m.Lag, Bytes(m.DBSize), orDash(m.Unit))
		if m.Problem != "" {
			fmt.Fprintf(&b, "%-15s %s\n", "", m.Problem)
		}
	}
	if s.Snapshot != nil {
		of := "" // the groups of an inventory keep theirs in one place
		if id := ID(s.Snapshot.ClusterID); id != s.ClusterID {
			of = " of cluster " + id
		}
		fmt.Fprintf(&b, "\nsnapshot%s: %s, revision %d, taken %s\n", of, s.Snapshot.Path, s.Snapshot.Revision, s.Snapshot.Taken.Format(time.RFC3339))
	}
	if len(s.Diagnoses)+len(s.Findings)+len(s.Warnings)+len(s.Unknown) > 0 {
		b.WriteString("\n")
	}
	for _, d := range s.Diagnoses {
		b.WriteString(d.Text())
	}
	if s.Diagnoses == nil { // a Report that was stored by an older version
		for _, f := range s.Findings {
			fmt.Fprintf(&b, "! %s\n", f)
		}
	}
	for _, w := range s.Warnings {
		fmt.Fprintf(&b, "- %s\n", w)
	}
	for _, u := range s.Unknown {
		fmt.Fprintf(&b, "? %s\n", u)
	}
	if slices.ContainsFunc(s.Unknown, func(u string) bool { return strings.Contains(u, "without root") }) {
		b.WriteString("? status -sudo also reads what only root can\n")
	}
	return b.String()
}

func orNone(s string) string {
	if s == "" {
		return "none"
	}
	return s
}

func orDash(s string) string {
	if s == "" {
		return "-"
	}
	return s
}

package sop

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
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
	Snapshot  *Saved         `json:"snapshot,omitempty"`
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

// ReportOf summarizes a View, with remedies for the default Caller.
func ReportOf(v View) Report { return ReportFor(v, Caller{}) }

// ReportFor summarizes a View, with remedies that the caller can paste.
func ReportFor(v View, caller Caller) Report {
	n := v.Votes()
	s := Report{
		Inventory: v.Inventory.Path, Group: v.Wanted.Name, Voters: n.Voters, Alive: n.Alive(), Spare: spareVoters(v),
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
	s.Findings, s.Diagnoses, s.Copies = v.findings(), Diagnose(v, caller), copyStatuses(v)
	s.hosts, s.needRoot = v.hostNames(), slices.Concat(v.unknown(), hiddenData(v))
	s.Unknown = slices.Concat(s.needRoot, uncheckedData(v), uncheckedHealth(v))
	if !caller.Sudo {
		s.asRoot = caller.command(v, checkAgain().with(flagSudo))
	}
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
		ms.Problem = "it has no leader although the others have one: it is partitioned from them"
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
	u := h.Facts.Units[v.unit(name)]
	state := u.Active
	if u.Load == "masked" {
		state = "masked"
	} else if u.Enabled != "" {
		state += ", " + u.Enabled
	}
	return state
}

// Versions returns the versions that the members run, sorted, without duplicates.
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

// findings are the failing safeguards of a running cluster, files that have drifted,
// and pending updates.
func (v View) findings() []string {
	var all []string
	all = append(all, v.Inventory.Faults...)
	if !v.Exists() {
		for _, h := range v.Hosts {
			if !h.Reachable() {
				all = append(all, h.Name+" cannot be reached: "+h.Problem)
			}
		}
		return slices.Concat(all, []string{cmp.Or(v.turnedAway(), "no etcd member answers")}, v.asides())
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
		all = append(all, "pending update: the endpoint lists on "+h+" were not updated")
	}
	return slices.Concat(all, v.voterCount(), v.slowDisks(), v.asides())
}

// statusSafeguards are those that hold in a healthy cluster.
func (v View) statusSafeguards() []Safeguard {
	all := slices.Concat(clusterNeeds(), []Safeguard{everyVoterAnswers()}, membersReachable(v), v.refreshmentOf(change{}).needs)
	return slices.DeleteFunc(all, func(s Safeguard) bool { return s.Name == "inventory-sound" })
}

// turnedAway explains why the members reject our requests. It is empty if they accept
// them, or if no member answers.
func (v View) turnedAway() string {
	if r, ok := mayAdminister().Holds(v).(*Refusal); ok && !v.Exists() { //nolint:errorlint // Holds does not wrap it
		return fmt.Sprintf("authentication is enabled and no valid credentials were given: %s; %s", r.Found, r.Hint)
	}
	return ""
}

// slowSync is etcd's recommended limit for the 99th percentile of WAL fsync
// (op-guide/hardware, "disks").
const slowSync = 10 * time.Millisecond

// slowDisks reports voters whose WAL fsync is slow.
func (v View) slowDisks() []string {
	var all []string
	for _, m := range v.LivingVoters() {
		if l := v.LookOf(m.ID); l.Fsync > slowSync {
			all = append(all, fmt.Sprintf("slow disk on %s: the 99th percentile of WAL fsync is above %v; etcd recommends less than %v", v.HostOf(m), l.Fsync, slowSync))
		}
	}
	return all
}

// asides reports data that was set aside: it takes space until it is deleted.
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

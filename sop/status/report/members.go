package report

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/health/census"
	"github.com/etcdrill/etcdrill/sop/view"
)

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

// notInstalled is the state of a unit that does not exist.
const notInstalled = "not installed"

// memberStatuses has a line for each row of the census.
func memberStatuses(v view.View, leader uint64) (all []MemberStatus) {
	for _, r := range census.Members(v) {
		ms := MemberStatus{Role: "no member", Problem: textfmt.FirstLine(r.Report.Problem)}
		switch {
		case r.Listed:
			ms = memberStatus(v, r, leader)
		case !v.Exists() && !health.NeverCreated(v): // there is no member list to look it up in
			ms.Role = roleUnknown
		}
		ms.Host, ms.Unit = r.Host, unitState(v, r.Host)
		all = append(all, ms)
	}
	slices.SortStableFunc(all, func(a, b MemberStatus) int { return strings.Compare(a.Host, b.Host) })
	return all
}

func memberStatus(v view.View, r census.Member, leader uint64) MemberStatus {
	m := r.Member
	l, head := v.LookOf(m.ID), v.LookOf(leader).Index
	ms := MemberStatus{ID: view.ID(m.ID), Name: m.Name, Role: "follower", Version: l.Version, DBSize: l.DBSize}
	if head > l.Applied {
		ms.Lag = head - l.Applied
	}
	switch {
	case !m.Started(), r.NeverStarted && !l.Answers():
		ms.Role, ms.Lag = "unstarted", 0
	case !l.Answers():
		ms.Role, ms.Problem, ms.Lag = "dead", textfmt.FirstLine(l.Problem), 0
	case !r.Alive:
		return MemberStatus{ID: ms.ID, Name: ms.Name, Role: "dead", Problem: r.Answer.Text + " answers in its place"}
	case m.Learner:
		ms.Role = "learner"
	case m.ID == leader:
		ms.Role = "leader"
	case v.IsPartitioned(m):
		ms.Problem = "it has no leader although the others have one: it is partitioned from them"
	}
	return ms
}

func unitState(v view.View, name string) string {
	h, ok := v.Host(name)
	switch {
	case !ok:
		return ""
	case h.RefusesAccess():
		return "not read"
	case !h.Reachable():
		return "unreachable"
	}
	u := h.Facts.Units[v.UnitName(name)]
	switch {
	case u.Load == "masked":
		return "masked"
	case u.Load == "not-found" && !u.Runs():
		return notInstalled
	case u.Enabled != "":
		return u.Active + ", " + u.Enabled
	}
	return u.Active
}

// membersText is the table of the members, and why some do not answer. Unless listsAll is set, it
// leaves out the reasons that a diagnosis gives.
func (s Report) membersText(w *findingWriter, listsAll bool) string {
	var states, problems []advice.Note
	for _, m := range s.Members {
		state := m.Host + ": role " + m.Role + ", unit " + cmp.Or(unitText(m), "unknown")
		states = append(states, advice.Note{Host: m.Host, Details: state})
		isDiagnosed := slices.ContainsFunc(s.Diagnoses, func(d Diagnosis) bool {
			return strings.Contains(w.clean(d.Message), w.clean(m.Problem)) || d.Host == m.Host && d.NeedsAction() && !listsAll
		})
		hasNoEtcd := m.Unit == notInstalled && !listsAll // why it cannot be asked does not matter
		if m.Problem != "" && !isDiagnosed && !hasNoEtcd {
			problems = append(problems, advice.NoteOn(m.Host, "%s: %s", m.Host, w.clean(m.Problem)))
		}
	}
	var b strings.Builder
	if slices.ContainsFunc(s.Members, func(m MemberStatus) bool { return m.Role != roleUnknown }) {
		b.WriteString(memberTable(s.Members))
	} else { // the table would have nothing else
		problems = append(states, problems...)
	}
	for _, note := range advice.NoteTexts(problems) {
		b.WriteString(statusLine("", note))
	}
	return b.String()
}

// memberTable formats one row for each member.
func memberTable(members []MemberStatus) string {
	table := []column{{"HOST"}, {"ID"}, {"NAME"}, {"ROLE"}, {"VERSION"}, {"LAG"}, {"DB"}, {"UNIT"}}
	for _, m := range members {
		lag, size := strconv.FormatUint(m.Lag, 10), textfmt.Bytes(m.DBSize)
		if m.Version == "" { // it did not answer
			lag, size = "", ""
		}
		for i, cell := range []string{m.Host, m.ID, m.Name, m.Role, m.Version, lag, size, unitText(m)} {
			table[i] = append(table[i], textfmt.Plain(orDash(cell), false))
		}
	}
	return formatTable(table, []string{"UNIT", "ID", "NAME", "VERSION", "DB", "LAG", "ROLE"}, make([]string, len(members)))
}

// unitText leaves out that a unit is enabled: only the unusual is worth the room.
func unitText(m MemberStatus) string { return strings.TrimSuffix(m.Unit, ", enabled") }

package diagnose

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// Text formats the whole status in 80 columns. Only a single word, such as a path, can be wider.
func (s Report) Text() string { return s.Format("", true) }

// Format is Text after the place, which is PROD or LAB. Unless verbose is set, it does not list
// what only root can read.
func (s Report) Format(place string, verbose bool) string {
	head := strings.TrimSpace(fmt.Sprintf("%s %s, cluster %s", place, s.Inventory, s.Group))
	if s.ClusterID != "" {
		head += " (" + s.ClusterID + ")"
	}
	blocks := []string{statusLine("", head)}
	var impact strings.Builder
	for _, text := range s.PostgresImpact {
		impact.WriteString(statusLine("", text))
	}
	blocks = append(blocks, impact.String())
	if len(s.Members) > 0 {
		blocks = append(blocks, memberTable(s.Members))
	}
	if len(s.Copies) > 0 {
		blocks = append(blocks, copyTable(s.Copies))
	}
	blocks = append(blocks, s.postgresText(verbose), s.snapshotText()+s.notesText(verbose), s.diagnosesText(true), s.quorumText()+s.nextText())
	return strings.Join(slices.DeleteFunc(blocks, func(b string) bool { return b == "" }), "\n")
}

func statusLine(mark, text string) string {
	return textfmt.WrapText(mark, "  ", textfmt.Plain(text, false))
}

func (s Report) snapshotText() string {
	if s.Snapshot == nil {
		return ""
	}
	of := "" // all groups of an inventory share one snapshot directory
	if id := view.ID(s.Snapshot.ClusterID); id != s.ClusterID {
		of = " of cluster " + id
	}
	return statusLine("", fmt.Sprintf("snapshot%s: revision %d, taken %s, in %s", of, s.Snapshot.Revision, s.Snapshot.Taken.Format(time.RFC3339), s.Snapshot.Path))
}

// notesText lists what needs no action.
func (s Report) notesText(verbose bool) string {
	var b strings.Builder
	list := func(mark string, notes []string) {
		for _, note := range plan.OncePerNote(notes, s.hosts) {
			b.WriteString(statusLine(mark, note))
		}
	}
	if s.Diagnoses == nil { // a Report that was stored by an older version
		list("! ", s.Findings)
	}
	b.WriteString(s.diagnosesText(false))
	list("- ", s.Warnings)
	unknown := s.Unknown
	if !verbose && len(s.needRoot) > 0 {
		unknown = slices.DeleteFunc(slices.Clone(unknown), func(u string) bool { return slices.Contains(s.needRoot, u) })
		unknown = append(unknown, "files that only root can read were not checked; -verbose lists them")
		if s.hasHiddenClients {
			unknown = append(unknown, "the certificates and logins of clients were not checked, because that needs root")
		}
	}
	list("? ", unknown)
	return b.String()
}

// diagnosesText lists the diagnoses that need action, or the others. Neighbors that have the same
// advice are merged if they differ only in their host.
func (s Report) diagnosesText(needAction bool) string {
	var b strings.Builder
	rest := slices.DeleteFunc(slices.Clone(s.Diagnoses), func(d Diagnosis) bool { return d.NeedsAction() != needAction })
	for len(rest) > 0 {
		d := rest[0]
		var messages []string
		for len(rest) > 0 && rest[0].adviceText() == d.adviceText() {
			messages, rest = append(messages, rest[0].Message), rest[1:]
		}
		for _, d.Message = range plan.OncePerNote(messages, s.hosts) {
			b.WriteString(d.Text())
		}
	}
	return b.String()
}

// adviceText is Text without the message.
func (d Diagnosis) adviceText() string {
	d.Message = ""
	return d.Text()
}

func (s Report) quorumText() string {
	switch {
	case slices.ContainsFunc(s.Members, func(m MemberStatus) bool { return m.Role == "unknown" }):
		return "quorum not known: the members require credentials\n"
	case s.Voters == 0:
		return "quorum not known: no etcd member answers\n"
	}
	quorum := "quorum"
	if !s.Quorum {
		quorum = "NO QUORUM"
	}
	return statusLine("", fmt.Sprintf("%s: %d of %d voters alive, %d more may fail, leader %s, etcd %s",
		quorum, s.Alive, s.Voters, max(s.Spare, 0), textfmt.OrNone(s.Leader), textfmt.OrNone(strings.Join(s.Versions, ", "))))
}

// nextText says whether anything needs action, and what to do first. It repeats a remedy only
// if that is one command, which is safe to run without reading the diagnosis.
func (s Report) nextText() string {
	due := slices.DeleteFunc(slices.Clone(s.Diagnoses), func(d Diagnosis) bool { return !d.NeedsAction() })
	switch {
	case s.Diagnoses == nil && len(s.Findings) > 0: // stored by an older version
		return ""
	case len(due) == 0 && len(s.needRoot) > 0 && s.asRoot != "":
		return "Nothing that was checked needs action.\n" + textfmt.WrapCommand("Full check: ", textfmt.Plain(s.asRoot, false))
	case len(due) == 0 && len(s.Unknown) > 0:
		return "Nothing that was checked needs action.\n"
	case len(due) == 0:
		return "Nothing needs action.\n"
	}
	var ids []string
	for _, d := range due {
		ids = append(ids, d.ID)
	}
	text, first := statusLine("", "Needs action: "+strings.Join(slices.Compact(ids), ", ")), due[0]
	if first.Manual != "" || first.Loses != "" || len(first.Choices) > 0 || len(first.Remedy) != 1 {
		return text + statusLine("Next: ", "follow the first diagnosis above that is marked with !")
	}
	return text + textfmt.WrapCommand("Next: ", textfmt.Plain(first.Remedy[0], false))
}

// memberTable formats one row for each member.
func memberTable(members []MemberStatus) string {
	table := []column{{"HOST"}, {"ID"}, {"NAME"}, {"ROLE"}, {"VERSION"}, {"LAG"}, {"DB"}, {"UNIT"}}
	var notes []string
	for _, m := range members {
		notes = append(notes, textfmt.Plain(plan.ShortenRPCErrors(m.Problem), false))
		unit := strings.TrimSuffix(m.Unit, ", enabled") // only the unusual is worth the room
		for i, cell := range []string{m.Host, m.ID, m.Name, m.Role, m.Version, strconv.FormatUint(m.Lag, 10), textfmt.Bytes(m.DBSize), unit} {
			table[i] = append(table[i], textfmt.Plain(orDash(cell), false))
		}
	}
	return formatTable(table, []string{"UNIT", "ID", "NAME", "VERSION", "DB", "LAG", "ROLE"}, notes)
}

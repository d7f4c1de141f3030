package manual

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/command"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/status/diagnose"
	"github.com/etcdrill/etcdrill/sop/target"
)

const width = 80 // of help in a terminal

// startWith are the targets that a new user needs first.
var startWith = []string{"status", "addMember", "removeMember", "migrate", "rehearse"}

// Overview lists the targets by purpose. called is what the user types before a target,
// such as "go tool mage ".
func Overview(targets []target.Target, called string) string {
	var h help
	h.paragraph("etcdrill administers etcd clusters, and tests its procedures in labs.")
	h.section("Usage", called+"TARGET [ARGUMENTS] [OPTIONS]")
	var first []target.Target
	for _, name := range startWith {
		if t, err := command.Find(name, targets); err == nil {
			first = append(first, t)
		}
	}
	h.targets("Start here", first)
	h.paragraph("To try a procedure first, add -plan for a dry run, or -rehearse to run it on a twin of the cluster in a lab.")
	var byPurpose []row
	for _, g := range groupsOf(targets) {
		var names []string
		for _, t := range g.targets {
			names = append(names, t.Name)
		}
		byPurpose = append(byPurpose, row{g.purpose, strings.Join(names, " ")})
	}
	h.table("All targets", byPurpose)
	h.table("More help, with "+called+"help TOPIC", topics)
	return h.text()
}

// topics are what the overview leaves out.
var topics = []row{
	{"TARGET", "its options, with examples; also TARGET --help"},
	{"targets", "what each target does"},
	{"options", "options before the target, and other spellings"},
	{"environment", "INVENTORY, CLUSTER and the other variables"},
	{"exit-status", "what each exit status means"},
	{"NAME", "a safeguard or a diagnosis that the output names"},
}

// generalHelp returns the text of one of the topics that are no name.
func generalHelp(topic string, targets []target.Target) (text string, found bool) {
	var h help
	switch topic {
	case "targets":
		for _, g := range groupsOf(targets) {
			h.targets(g.purpose, g.targets)
		}
	case "options":
		h.table("Options before the target", leadingOptions)
		h.table("Other spellings", spellings)
		h.paragraph(ambiguities)
	case "environment":
		h.table("Environment", environment)
	case "exit-status":
		h.table("Exit status", exitStatuses)
		h.paragraph(aboutExitStatuses)
	}
	return h.text(), len(h.blocks) > 0
}

// manualDir is where the pages are: in a clone, in an archive, and below /usr/share/doc/etcdrill.
const manualDir = "docs/"

// Topic describes a general topic, a target, a safeguard or a diagnosis. Its error is command.ErrUsage.
func Topic(name string, targets []target.Target, called string) (string, error) {
	if text, found := generalHelp(name, targets); found {
		return text, nil
	}
	t, err := command.Find(name, targets)
	if err == nil {
		return targetHelp(t, called), nil
	}
	var texts []string // a safeguard and a diagnosis can have the same name
	all := target.Safeguards()
	if i := slices.IndexFunc(all, func(s safeguard.Declaration) bool { return s.Name == name }); i >= 0 {
		texts = append(texts, safeguardHelp(all[i]))
	}
	if id := strings.Trim(name, "[]"); slices.Contains(diagnose.DiagnosisIDs(), id) { // status prints it in brackets
		texts = append(texts, diagnosisHelp(id, called))
	}
	if len(texts) == 0 {
		return "", withSimilarDiagnoses(err, name)
	}
	return strings.Join(texts, "\n"), nil
}

// withSimilarDiagnoses adds the diagnoses that share a word with an unknown topic to its error.
func withSimilarDiagnoses(err error, topic string) error {
	words := slices.DeleteFunc(strings.Split(topic, "-"), func(word string) bool { return len(word) < 4 })
	var similar []string
	for _, id := range diagnose.DiagnosisIDs() {
		isInID := func(word string) bool { return slices.Contains(strings.Split(id, "-"), word) }
		if slices.ContainsFunc(words, isInID) {
			similar = append(similar, id)
		}
	}
	if len(similar) == 0 {
		return err
	}
	return fmt.Errorf("%w\nDiagnoses with a similar name: %s", err, strings.Join(similar, ", "))
}

func targetHelp(t target.Target, called string) string {
	var h help
	h.paragraph(summary(t))
	usage := called + signature(t)
	if slices.ContainsFunc(t.Flags, func(f target.Flag) bool { return !f.Bare }) {
		usage += " [OPTIONS]"
	}
	h.section("Usage", usage)
	h.section("Examples", examples(t, called)...)
	h.table("Arguments", arguments(t))
	own, common := options(t)
	if t.ReadsInventory() {
		common = append(common, row{"-i FILE", "the inventory; by default INVENTORY"})
	}
	h.table("Options", own)
	h.table("Common options", common)
	if see := t.See; see != "" {
		h.paragraph("Manual: " + manualDir + see)
	}
	return h.text()
}

func safeguardHelp(s safeguard.Declaration) string {
	var h help
	h.paragraph(fmt.Sprintf("Safeguard %s %s.", s.Name, s.Checks))
	if s.Risk == "" {
		h.paragraph("It cannot be waived.")
	} else {
		h.paragraph(fmt.Sprintf("To skip it, add -waive=%s -reason=TEXT. The risk: %s.", s.Name, s.Risk))
	}
	h.paragraph("Manual: " + manualDir + "reference/safeguards.md")
	return h.text()
}

// severities says what each severity of a diagnosis means.
var severities = map[advice.Severity]string{
	advice.SeverityCritical: "the cluster does not serve, or data is at risk",
	advice.SeverityError:    "a member or a client is broken, or cannot be checked",
	advice.SeverityWarning:  "everything serves, but the data, the quorum or a client is at risk",
	advice.SeverityInfo:     "nothing has to be done",
}

func diagnosisHelp(id, called string) string {
	severity, meaning, _ := diagnose.DescribeDiagnosis(id)
	var h help
	h.paragraph(fmt.Sprintf("Diagnosis %s: %s", id, meaning))
	h.paragraph(fmt.Sprintf("Its usual severity is %s: %s.", severity, severities[severity]))
	h.section("To see the evidence and the repair commands for your cluster", called+"status -sudo")
	h.paragraph("Manual: " + manualDir + "operating/troubleshooting.md")
	return h.text()
}

// help is a text of blocks with empty lines between them.
type help struct{ blocks []string }

func (h *help) text() string { return strings.Join(h.blocks, "\n\n") + "\n" }

func (h *help) paragraph(text string) {
	h.blocks = append(h.blocks, strings.Join(wrap(text, width), "\n"))
}

// section adds indented lines under a title, or nothing if there are none.
func (h *help) section(title string, lines ...string) {
	if len(lines) > 0 {
		h.blocks = append(h.blocks, title+":\n  "+strings.Join(lines, "\n  "))
	}
}

// targets adds a section with one row for each target.
func (h *help) targets(title string, all []target.Target) {
	var rows []row
	for _, t := range all {
		rows = append(rows, row{signature(t), t.Summary})
	}
	h.table(title, rows)
}

// table adds a section of two columns. A long term gets a line of its own.
func (h *help) table(title string, rows []row) {
	const column = 22
	var lines []string
	for _, r := range rows {
		term := r.term
		if len(term) > column-2 {
			lines, term = append(lines, term), ""
		}
		for _, line := range wrap(r.text, width-column-2) {
			lines, term = append(lines, fmt.Sprintf("%-*s%s", column, term, line)), ""
		}
	}
	h.section(title, lines...)
}

// wrap breaks a text into lines, and removes its code marks.
func wrap(text string, limit int) (lines []string) {
	for _, word := range strings.Fields(strings.ReplaceAll(text, "`", "")) {
		if last := len(lines) - 1; last >= 0 && len(lines[last])+1+len(word) <= limit {
			lines[last] += " " + word
		} else {
			lines = append(lines, word)
		}
	}
	return lines
}

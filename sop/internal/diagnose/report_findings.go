package diagnose

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/internal/advice"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// A diagnosisKey identifies a Diagnosis in a Report.
type diagnosisKey struct{ id, host, message string }

func keyOf(d Diagnosis) diagnosisKey { return diagnosisKey{d.ID, d.Host, d.Message} }

// A dependence says that a diagnosis has no remedy of its own until another one is repaired.
type dependence struct {
	advice.Dependence
	hasOwnCause  bool // there is evidence for a cause, so it is not the general one of the rule
	sharesRemedy bool // the commands of the other one repair both
}

// dependences returns the diagnoses that depend on another one.
func dependences(found []Diagnosed) map[diagnosisKey]dependence {
	all := map[diagnosisKey]dependence{}
	for _, d := range found {
		if d.Depends.On != "" {
			all[diagnosisKey{d.Rule.ID, d.Host, d.Message}] = dependence{d.Depends, d.Cause != "", d.sharesRemedy}
		}
	}
	return all
}

// A finding is what the text of status shows for one cause: a diagnosis, those that differ from it only
// in their host, and those that depend on it.
type finding struct {
	same         []Diagnosis
	consequences []*finding
}

func (f *finding) id() string { return f.same[0].ID }

// each returns a text of each diagnosis of the finding.
func (f *finding) each(text func(Diagnosis) string) (all []string) {
	for _, d := range f.same {
		all = append(all, text(d))
	}
	return all
}

// A findingWriter formats diagnoses, and says each sentence once.
type findingWriter struct {
	strings.Builder
	hosts       []string // those that a text can name
	dependences map[diagnosisKey]dependence
	joint       map[jointKey]string
	rawErrors   bool // gRPC errors are not reduced to their cause
	allEvidence bool // also that of a finding whose consequences show the cause
	noCommands  bool

	said     textfmt.Said
	saidBy   map[string]string // the diagnosis that first had a text, by the text
	commands []string          // the remedies that were printed
}

// group returns one finding for each cause, in the order of the diagnoses.
func (w *findingWriter) group(all []Diagnosis) (findings []*finding) {
	hasCause := func(d Diagnosis) bool {
		on := w.dependences[keyOf(d)].On
		return on != "" && slices.ContainsFunc(all, func(o Diagnosis) bool { return o.ID == on && w.dependences[keyOf(o)].On == "" })
	}
	for _, d := range all {
		if !hasCause(d) {
			findings = w.fold(findings, d)
		}
	}
	for _, d := range all {
		if hasCause(d) {
			depends := w.dependences[keyOf(d)]
			cause := findings[slices.IndexFunc(findings, func(f *finding) bool { return f.id() == depends.On })]
			d.Manual, d.Remedy = depends.OwnManual, nil
			if depends.sharesRemedy && w.haveSameAdvice(cause.same[0], d) { // the same failure on another host
				cause.same = append(cause.same, d)
				continue
			}
			if !depends.hasOwnCause {
				d.Cause = ""
			}
			cause.consequences = w.fold(cause.consequences, d)
		}
	}
	return findings
}

// fold adds a diagnosis to the last finding if its advice is the same but for the host.
func (w *findingWriter) fold(findings []*finding, d Diagnosis) []*finding {
	if len(findings) > 0 {
		last := findings[len(findings)-1]
		if w.haveSameAdvice(last.same[0], d) {
			last.same = append(last.same, d)
			return findings
		}
	}
	return append(findings, &finding{same: []Diagnosis{d}})
}

func (w *findingWriter) haveSameAdvice(a, b Diagnosis) bool {
	sameChoice := func(a, b Choice) bool { return fmt.Sprint(a) == fmt.Sprint(b) }
	isSameKind := a.ID == b.ID && a.Severity == b.Severity && a.Cause == b.Cause
	return isSameKind && a.Loses == b.Loses &&
		plan.DifferOnlyInHost(a.Manual, b.Manual, w.hosts) &&
		slices.EqualFunc(a.Choices, b.Choices, sameChoice)
}

// format returns the text of some findings.
func (w *findingWriter) format(findings []*finding) string {
	w.Reset()
	for _, f := range findings {
		w.write(f)
	}
	return w.String()
}

// write formats a finding in 80 columns. The commands can be pasted as they are.
func (w *findingWriter) write(f *finding) {
	d, mark := f.same[0], "! "
	if !d.NeedsAction() {
		mark = "- "
	}
	w.messages(f, mark, "  ")
	if !d.NeedsAction() && len(d.Remedy) == 0 && len(f.consequences) == 0 {
		return
	}
	w.causeAndEvidence(f, "  ")
	for _, c := range f.consequences {
		w.messages(c, "  also   ", strings.Repeat(" ", 9))
		w.causeAndEvidence(c, "    ")
		w.manualSteps(c, "    ", "note")
	}
	w.manualSteps(f, "  ", "first")
	w.row("  ", "loses", w.caution(d.ID, d.Loses))
	switch {
	case w.noCommands:
	case len(d.Choices) > 0:
		w.choices(d)
	default:
		w.remedies(f)
	}
}

func (w *findingWriter) messages(f *finding, head, indent string) {
	messages := f.each(func(d Diagnosis) string { return w.clean(d.Message) })
	for _, message := range plan.OncePerNote(messages, w.hosts) {
		w.WriteString(textfmt.WrapText(head, indent, message+" ["+f.id()+"]"))
	}
}

func (w *findingWriter) causeAndEvidence(f *finding, indent string) {
	w.row(indent, "cause", w.said.Fresh(w.clean(f.same[0].Cause)))
	isSelfEvident := len(f.consequences) > 0 && f.same[0].Manual == "" && len(f.same[0].Choices) == 0
	if isSelfEvident && f.same[0].Host == "" && !w.allEvidence {
		return
	}
	var evidence []string
	for _, d := range f.same {
		for _, line := range d.Evidence {
			evidence = append(evidence, w.said.Fresh(w.clean(line)))
		}
	}
	for _, line := range plan.OncePerNote(evidence, w.hosts) {
		w.row(indent, "seen", line)
	}
}

func (w *findingWriter) manualSteps(f *finding, indent, label string) {
	for _, manual := range plan.OncePerNote(f.each(func(d Diagnosis) string { return d.Manual }), w.hosts) {
		w.row(indent, label, w.caution(f.id(), manual))
	}
}

// caution returns a text that must be read before the commands are run. In place of what was said
// before, it names the diagnosis that has it.
func (w *findingWriter) caution(id, text string) string {
	if w.saidBy == nil {
		w.saidBy = map[string]string{}
	}
	var kept, earlier []string
	for _, sentence := range textfmt.Sentences(w.clean(text)) {
		key := strings.TrimRight(sentence, ". ")
		switch {
		case key == "":
		case w.saidBy[key] == "":
			w.saidBy[key], kept = id, append(kept, strings.TrimSpace(sentence))
		case !slices.Contains(earlier, w.saidBy[key]):
			earlier = append(earlier, w.saidBy[key])
		}
	}
	if len(earlier) > 0 {
		kept = append(kept, "(see "+strings.Join(earlier, ", ")+" above)")
	}
	return strings.Join(kept, " ")
}

func (w *findingWriter) choices(d Diagnosis) {
	for i, c := range d.Choices {
		head, text := fmt.Sprintf("  choice %d: ", i+1), "keep "+w.clean(c.Keeps)
		switch {
		case c.OnlyIf != "" && len(d.Choices) == 1:
			head, text = "  only if ", w.caution(d.ID, c.OnlyIf)+":"
		case c.OnlyIf != "":
			text = "only if " + w.caution(fmt.Sprint("choice ", i+1), c.OnlyIf) + ": " + text
		}
		w.WriteString(textfmt.WrapText(head, "    ", text))
		w.row("    ", "loses", w.caution(d.ID, c.Loses))
		for _, line := range c.Commands {
			w.WriteString(textfmt.WrapCommand("    run    ", textfmt.Plain(line, false)))
		}
	}
}

// remedies prints one command for all hosts. If there is none, it prints the commands for each host
// in turn, unless the same commands were printed before.
func (w *findingWriter) remedies(f *finding) {
	hosts := f.each(func(d Diagnosis) string { return d.Host })
	if command, ok := w.joint[jointKeyOf(f.id(), hosts)]; ok {
		w.WriteString(textfmt.WrapCommand("  run    ", textfmt.Plain(command, false)))
		return
	}
	for _, d := range f.same {
		whole := strings.Join(d.Remedy, "\n")
		if slices.Contains(w.commands, whole) {
			continue
		}
		w.commands = append(w.commands, whole)
		for _, line := range d.Remedy {
			w.WriteString(textfmt.WrapCommand("  run    ", textfmt.Plain(line, false)))
		}
	}
}

func (w *findingWriter) row(indent, label, text string) {
	if text != "" {
		head := fmt.Sprintf("%s%-7s", indent, label)
		w.WriteString(textfmt.WrapText(head, strings.Repeat(" ", len(head)), text))
	}
}

func (w *findingWriter) clean(text string) string {
	if !w.rawErrors {
		text = plan.ShortenRPCErrors(text)
	}
	return textfmt.Plain(text, false)
}

// Text formats a Diagnosis in 80 columns. The commands can be pasted as they are.
func (d Diagnosis) Text() string {
	var w findingWriter
	w.write(&finding{same: []Diagnosis{d}})
	return w.String()
}

// Explain formats diagnoses as status does. Commands are left to the caller, unless they have a
// condition and fetch files to the admin host: the description refers to those, and they change no member.
func Explain(found []Diagnosed, v view.View, caller advice.Caller) string {
	w := findingWriter{hosts: plan.HostNames(v), dependences: dependences(found)}
	var all []Diagnosis
	fetchesFiles := map[string]bool{}
	for _, d := range found {
		all = append(all, d.ToDiagnosis(v, caller))
		fetches := slices.ContainsFunc(d.Remedy, func(c advice.Command) bool { return c.Copy != nil })
		fetchesFiles[d.Rule.ID] = fetchesFiles[d.Rule.ID] || fetches && d.Condition() != ""
	}
	for _, f := range w.group(all) {
		w.noCommands = !fetchesFiles[f.id()]
		w.write(f)
	}
	return w.String()
}

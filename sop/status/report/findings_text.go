package report

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/plan"
)

// A findingWriter formats findings in 80 columns, and says each sentence once.
type findingWriter struct {
	out         strings.Builder
	rawErrors   bool // gRPC errors are not reduced to their cause
	allEvidence bool // also that of a finding whose consequences show the cause

	printedIn map[string]string // the diagnosis or choice that has a sentence or a remedy, by that text
}

func (w *findingWriter) format(findings []*finding) string {
	w.out.Reset()
	for _, f := range findings {
		w.write(f)
	}
	return w.out.String()
}

func (w *findingWriter) write(f *finding) {
	if f.subjects[0].NeedsAction() {
		w.messages(f, "! ", "  ")
	} else {
		w.messages(f, "- ", "  ")
	}
	if f.isPlainNote() {
		return
	}
	w.causeAndEvidence(f, "  ")
	for _, c := range f.consequences {
		w.messages(c, "  also   ", strings.Repeat(" ", 9))
		w.causeAndEvidence(c, "    ")
		w.cautions(c, "    ", "note", func(d Diagnosis) string { return d.Manual })
	}
	w.cautions(f, "  ", "first", func(d Diagnosis) string { return d.Manual })
	w.cautions(f, "  ", "loses", func(d Diagnosis) string { return d.Loses })
	if f.omitsCommands {
		return
	}
	if len(f.subjects[0].Choices) > 0 {
		w.remedies(f.withOwnRemedy())
	} else {
		w.remedies(f.subjects)
	}
	for _, c := range f.consequences {
		w.remedies(c.withOwnRemedy())
	}
	for _, part := range f.byDecision() {
		w.choices(f.id(), part.choices())
	}
}

// isPlainNote reports whether a finding needs no action and has no command. Its message says all.
func (f *finding) isPlainNote() bool {
	hasMore := func(d entry) bool {
		return d.NeedsAction() || len(d.Remedy)+len(d.Choices) > 0 || hasCommand(d.Manual)
	}
	return len(f.consequences) == 0 && !slices.ContainsFunc(f.subjects, hasMore)
}

func (f *finding) withOwnRemedy() []entry {
	return slices.DeleteFunc(slices.Clone(f.subjects), func(d entry) bool { return !d.hasOwnRemedy })
}

// hasConsequenceWithCause reports whether a line below the finding states a cause.
func (f *finding) hasConsequenceWithCause() bool {
	statesCause := func(d entry) bool { return d.Cause != "" && !d.CauseUnknown }
	return slices.ContainsFunc(f.consequences, func(c *finding) bool { return slices.ContainsFunc(c.subjects, statesCause) })
}

// isShownByConsequences reports whether a finding is about the cluster, and those about its hosts have
// all the evidence that the reader needs.
func (f *finding) isShownByConsequences() bool {
	d := f.subjects[0]
	needsDecision := d.Manual != "" || len(d.Choices) > 0
	return len(f.consequences) > 0 && d.Host == "" && !needsDecision
}

// notes returns a field of each subject, with its host.
func (f *finding) notes(field func(Diagnosis) string) (all []advice.Note) {
	for _, d := range f.subjects {
		all = append(all, advice.Note{Host: d.host(), Details: field(d.Diagnosis)})
	}
	return all
}

func (w *findingWriter) messages(f *finding, head, indent string) {
	var messages []advice.Note
	for _, d := range f.withProblemSaidOnce().subjects {
		message := d.message()
		message.Details = w.clean(message.Details)
		messages = append(messages, message)
	}
	for _, message := range advice.NoteTexts(messages) {
		lines := textfmt.Lines(w.clean(message))
		lines[0] += " [" + f.id() + "]" // before any command
		w.out.WriteString(textfmt.WrapText(head, indent, strings.Join(lines, "\n")))
	}
}

func (w *findingWriter) causeAndEvidence(f *finding, indent string) {
	shownCause := func(d Diagnosis) string {
		if d.CauseUnknown && f.hasConsequenceWithCause() {
			return ""
		}
		return d.Cause
	}
	for _, cause := range w.bySubject(f, shownCause) {
		if fresh, _ := w.once(f.id(), cause.text); fresh != "" {
			w.row(indent, "cause", cause.label+fresh)
		}
	}
	if f.isShownByConsequences() && !w.allEvidence {
		return
	}
	var evidence []advice.Note
	for _, d := range f.subjects {
		for _, seen := range d.Evidence {
			seen.Details, _ = w.once(f.id(), seen.Details)
			evidence = append(evidence, seen)
		}
	}
	for _, line := range advice.NoteTexts(evidence) {
		w.row(indent, "seen", line)
	}
}

// A labeledText is one field of a finding. The label names its host, unless it holds for all subjects.
type labeledText struct{ label, text string }

// bySubject returns a field once if it is the same for all subjects, and otherwise for each that has it.
func (w *findingWriter) bySubject(f *finding, field func(Diagnosis) string) (all []labeledText) {
	if f.subjects[0].client != "" {
		return w.byClient(f, field)
	}
	texts := slices.Compact(f.each(field))
	isInEach := !slices.Contains(texts, "")
	if isInEach && !hasCommand(texts[0]) { // a list of hosts must never get into a command
		texts = advice.NoteTexts(f.notes(field))
	}
	if len(texts) == 1 {
		return []labeledText{{text: texts[0]}}
	}
	for _, d := range f.subjects {
		switch text := field(d.Diagnosis); {
		case text == "":
		case d.Host == "":
			all = append(all, labeledText{text: text})
		default:
			all = append(all, labeledText{w.clean(d.Host) + ": ", text})
		}
	}
	return all
}

// byClient returns each text of a field once. Unless it holds for all subjects, its label names its clients.
func (w *findingWriter) byClient(f *finding, field func(Diagnosis) string) (all []labeledText) {
	texts := f.each(field)
	if len(slices.Compact(slices.Clone(texts))) == 1 {
		return []labeledText{{text: texts[0]}}
	}
	for i, text := range texts {
		if text == "" || slices.Contains(texts[:i], text) {
			continue
		}
		all = append(all, labeledText{w.clean(f.nameClients(texts, text)) + ": ", text})
	}
	return all
}

// nameClients names the subjects that have one of their texts. It leaves out the hosts of a program that has no other.
func (f *finding) nameClients(texts []string, text string) string {
	hasOtherText := map[string]bool{}
	for i, d := range f.subjects {
		hasOtherText[d.client] = hasOtherText[d.client] || texts[i] != text
	}
	var programs []string
	var onHosts []advice.Note
	for i, d := range f.subjects {
		switch {
		case texts[i] != text:
		case hasOtherText[d.client]:
			onHosts = append(onHosts, advice.NoteOn(d.Host, "%s on %s", d.client, d.Host))
		case !slices.Contains(programs, d.client):
			programs = append(programs, d.client)
		}
	}
	return strings.Join(append(programs, advice.NoteTexts(onHosts)...), " and ")
}

// cautions prints a field that must be read before the commands are run.
func (w *findingWriter) cautions(f *finding, indent, label string, field func(Diagnosis) string) {
	for _, t := range w.bySubject(f, field) {
		text := w.caution(f.id(), t.text)
		if f.subjects[0].client != "" { // the line above may be about another program
			text = strings.TrimSuffix(text, " "+asAbove)
		}
		w.row(indent, label, t.label+text)
	}
}

// caution returns a text that the reader must not miss. In place of what was printed before, it says where that is.
func (w *findingWriter) caution(place, text string) string {
	if !hasCommand(text) {
		fresh, earlier := w.once(place, text)
		return strings.TrimSpace(fresh + " " + seeAbove(place, earlier))
	}
	// A command needs the sentences around it, so the text is printed whole or not at all.
	if earlier, isRepeated := w.record(place, text); isRepeated {
		return seeAbove(place, []string{earlier})
	}
	return w.clean(text)
}

// hasCommand reports whether a text has a command. Only a command begins a new line.
func hasCommand(text string) bool { return strings.Contains(text, "\n") || textfmt.IsCommandLine(text) }

const asAbove = "(as above)"

// seeAbove refers from one place to the earlier ones that have a text.
func seeAbove(place string, earlier []string) string {
	var references []string
	elsewhere := slices.DeleteFunc(slices.Clone(earlier), func(other string) bool { return other == place })
	if len(elsewhere) < len(earlier) {
		references = append(references, asAbove)
	}
	if len(elsewhere) > 0 {
		references = append(references, "(see "+strings.Join(elsewhere, ", ")+" above)")
	}
	return strings.Join(references, " ")
}

// once returns the sentences of a text that were not printed yet, and the places that have the others.
func (w *findingWriter) once(place, text string) (fresh string, earlier []string) {
	var kept []string
	for _, sentence := range textfmt.Sentences(w.clean(text)) {
		key := strings.ToLower(strings.TrimRight(sentence, ". "))
		if key == "" {
			continue
		}
		if other, isRepeated := w.record(place, key); !isRepeated {
			kept = append(kept, strings.TrimSpace(sentence))
		} else if !slices.Contains(earlier, other) {
			earlier = append(earlier, other)
		}
	}
	return strings.Join(kept, " "), earlier
}

// record notes that a text is printed in a place. If it was printed before, it returns where.
func (w *findingWriter) record(place, text string) (earlier string, isRepeated bool) {
	if earlier, isRepeated = w.printedIn[text]; isRepeated {
		return earlier, true
	}
	if w.printedIn == nil {
		w.printedIn = map[string]string{}
	}
	w.printedIn[text] = place
	return "", false
}

func (w *findingWriter) choices(id string, all []Choice) {
	for i, c := range all {
		name := fmt.Sprint("choice ", i+1)
		head, text := "  "+name+": ", "keep "+w.clean(c.Keeps)
		switch {
		case c.OnlyIf != "" && len(all) == 1:
			head, text = "  only if ", w.caution(id, c.OnlyIf)+":"
		case c.OnlyIf != "":
			text = "only if " + w.caution(name, c.OnlyIf) + ": " + text
		}
		w.out.WriteString(textfmt.WrapText(head, "    ", text))
		w.row("    ", "loses", w.caution(id, c.Loses))
		w.commands("    ", c.Commands)
	}
}

// remedies prints the commands of each subject, unless the same ones were printed before.
func (w *findingWriter) remedies(subjects []entry) {
	for _, d := range subjects {
		if _, isRepeated := w.record(d.ID, "run "+strings.Join(d.Remedy, "\n")); !isRepeated {
			w.commands("  ", d.Remedy)
		}
	}
}

func (w *findingWriter) commands(indent string, lines []string) {
	for _, line := range lines {
		w.out.WriteString(indent + "run    " + textfmt.Plain(line, false) + "\n")
	}
}

func (w *findingWriter) row(indent, label, text string) {
	if text != "" {
		head := fmt.Sprintf("%s%-7s", indent, label)
		w.out.WriteString(textfmt.WrapText(head, strings.Repeat(" ", len(head)), text))
	}
}

// clean makes a text that may come from a host fit for a terminal.
func (w *findingWriter) clean(text string) string {
	if !w.rawErrors {
		text = plan.ShortenRPCErrors(text)
	}
	return textfmt.Plain(text, false)
}

package report

import (
	"reflect"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/status/diagnose"
	"github.com/etcdrill/etcdrill/sop/view"
)

// An entry is a Diagnosis, with what its JSON does not say.
type entry struct {
	Diagnosis
	depends     diagnose.Dependence
	hasOwnCause bool   // there is evidence for the Cause, so it is not the general one of the rule
	client      string // the program that it is about; empty unless that is a client
	clientFile  string
	// hasOwnRemedy is set if the Remedy is more than the advice to check again.
	hasOwnRemedy bool

	parts            []advice.Note // see advice.Finding
	postgresClusters []string
}

// subjects returns notes that say what an entry is about.
func (e entry) subjects() []advice.Note {
	if len(e.parts) > 0 {
		return e.parts
	}
	subject := advice.Note{Host: e.Host, Client: e.client}
	if len(e.postgresClusters) == 1 {
		subject.PostgresCluster = e.postgresClusters[0]
	}
	return []advice.Note{subject}
}

// host returns the one host that an entry is about, or "". A finding can be about a host without being that host's.
func (e entry) host() string {
	if e.Host == "" && len(e.parts) == 1 {
		return e.parts[0].Host
	}
	return e.Host
}

// message returns the Message as a note.
func (e entry) message() advice.Note {
	if len(e.parts) == 1 && e.parts[0].String() == e.Message {
		return e.parts[0]
	}
	return advice.Note{Host: e.host(), Details: e.Message}
}

func entriesOf(found []diagnose.Diagnosed, v view.View, caller advice.Caller) (all []entry) {
	for _, d := range found {
		all = append(all, entry{
			Diagnosis:    DiagnosisOf(d, v, caller),
			depends:      d.Depends,
			hasOwnCause:  d.Cause.Text != "",
			client:       d.Client.Name,
			clientFile:   d.Client.File,
			hasOwnRemedy: len(d.Commands()) > 0 && d.Condition() == "",

			parts:            d.Parts,
			postgresClusters: d.PostgresClusters,
		})
	}
	return all
}

// diagnosesOf never returns nil, so that JSON has a list.
func diagnosesOf(entries []entry) []Diagnosis {
	all := []Diagnosis{}
	for _, e := range entries {
		all = append(all, e.Diagnosis)
	}
	return all
}

// currentEntries returns the Diagnoses as they are now. If the Report was read from JSON, or its user
// has changed the list, their dependences are not known.
func (s Report) currentEntries() (all []entry) {
	isUnchanged := slices.EqualFunc(s.entries, s.Diagnoses, func(e entry, d Diagnosis) bool {
		return e.ID == d.ID && e.Host == d.Host
	})
	for i, d := range s.Diagnoses {
		var e entry
		if isUnchanged {
			e = s.entries[i]
		}
		e.Diagnosis = d
		all = append(all, e)
	}
	return all
}

// A finding is one block of the text: the diagnoses of one rule, and those that wait for their repair.
type finding struct {
	subjects      []entry // usually one for each host
	consequences  []*finding
	omitsCommands bool
}

func (f *finding) id() string { return f.subjects[0].ID }

// each returns a text of each subject.
func (f *finding) each(text func(Diagnosis) string) (all []string) {
	for _, d := range f.subjects {
		all = append(all, text(d.Diagnosis))
	}
	return all
}

// withProblemSaidOnce shortens the messages about other programs, if all clients have the same problem.
func (f *finding) withProblemSaidOnce() *finding {
	name := func(e entry) string { return e.client + " on " + e.Host + " (" + e.clientFile + ")" }
	first := f.subjects[0]
	problem := strings.TrimPrefix(first.Message, name(first))
	if slices.ContainsFunc(f.subjects, func(e entry) bool { return e.Message != name(e)+problem }) {
		return f
	}
	short := finding{subjects: slices.Clone(f.subjects)}
	for i, e := range short.subjects {
		if e.client != first.client {
			short.subjects[i].Message = name(e) + " has the same problem"
		}
	}
	return &short
}

// group returns the findings in the order of their diagnoses.
func group(entries []entry) (findings []*finding) {
	var dependents []entry
	for _, e := range entries {
		isCause := func(other entry) bool { return other.ID == e.depends.On && other.depends.On == "" }
		if e.depends.On != "" && slices.ContainsFunc(entries, isCause) {
			dependents = append(dependents, e)
		} else {
			findings = addSubject(findings, e)
		}
	}
	for _, e := range dependents {
		at := slices.IndexFunc(findings, func(f *finding) bool { return f.id() == e.depends.On })
		findings[at].addDependent(e)
	}
	return findings
}

// addDependent adds a diagnosis that f explains.
func (f *finding) addDependent(e entry) {
	e.Manual = e.depends.OwnManual
	if !e.depends.KeepsRemedy {
		e.Remedy = nil
	}
	if e.depends.SharesRemedy && e.ID == f.id() { // the same failure on another host
		f.subjects = append(f.subjects, e)
		return
	}
	if !e.hasOwnCause {
		e.Cause = ""
		e.CauseUnknown = false
	}
	f.consequences = addSubject(f.consequences, e)
}

// addSubject adds a diagnosis to the last finding if it belongs there, and otherwise begins a new one.
func addSubject(findings []*finding, d entry) []*finding {
	if n := len(findings); n > 0 && findings[n-1].takes(d) {
		findings[n-1].subjects = append(findings[n-1].subjects, d)
		return findings
	}
	return append(findings, &finding{subjects: []entry{d}})
}

// isSameDecision reports whether two choices differ only in their commands.
func isSameDecision(a, b Choice) bool {
	return a.Keeps == b.Keeps && a.Loses == b.Loses && a.OnlyIf == b.OnlyIf
}

// byDecision splits the subjects into those whose choices differ only in their commands.
func (f *finding) byDecision() (parts []*finding) {
	for _, d := range f.subjects {
		decidesAlike := func(p *finding) bool { return slices.EqualFunc(d.Choices, p.subjects[0].Choices, isSameDecision) }
		if at := slices.IndexFunc(parts, decidesAlike); at >= 0 {
			parts[at].subjects = append(parts[at].subjects, d)
		} else {
			parts = append(parts, &finding{subjects: []entry{d}})
		}
	}
	return parts
}

// choices returns the choices of subjects that decide alike, each with the commands of all of them.
func (f *finding) choices() []Choice {
	all := slices.Clone(f.subjects[0].Choices)
	for i := range all {
		var lists [][]string
		for _, d := range f.subjects {
			isListed := func(commands []string) bool { return slices.Equal(commands, d.Choices[i].Commands) }
			if !slices.ContainsFunc(lists, isListed) {
				lists = append(lists, d.Choices[i].Commands)
			}
		}
		all[i].Commands = slices.Concat(lists...)
	}
	return all
}

// hasOnlyACondition reports whether an entry's one choice is printed without a number.
func (e entry) hasOnlyACondition() bool { return len(e.Choices) == 1 && e.Choices[0].OnlyIf != "" }

// takes reports whether a diagnosis is of the same rule, and the reader could still tell which advice is for it.
func (f *finding) takes(d entry) bool {
	first := f.subjects[0]
	switch {
	case d.ID != first.ID || d.Severity != first.Severity:
		return false
	case d.client != "" && first.client != "": // each line names its clients
		areConditions := d.hasOnlyACondition() && first.hasOnlyACondition()
		return areConditions || slices.EqualFunc(d.Choices, first.Choices, isSameDecision)
	case !reflect.DeepEqual(d.Choices, first.Choices):
		return false
	}
	hosts := f.each(func(d Diagnosis) string { return d.Host })
	isOtherHost := d.Host != "" && first.Host != "" && !slices.Contains(hosts, d.Host)
	hasSameAdvice := d.Cause == first.Cause && d.Manual == first.Manual && d.Loses == first.Loses
	return isOtherHost || hasSameAdvice
}

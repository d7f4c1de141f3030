package rehearse

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/scenarios/result/wording"
	"github.com/etcdrill/etcdrill/sop/capture"
)

// A mismatch says why a twin does not predict production. The zero value means that it does.
type mismatch struct {
	lack             string // what the twin lacks
	containersHaveIt bool
	noLabHasIt       bool // that is known
	details          []string
}

// reason begins with what the twin lacks, and which lab has it.
func (m mismatch) reason() string {
	var where string
	switch {
	case m.containersHaveIt:
		where = ", which only the container lab has (-lab=container)"
	case m.noLabHasIt:
		where = ", and so does every lab"
	}
	first := fmt.Sprintf("the twin lacks %s%s; this run does not predict the real one", m.lack, where)
	return strings.Join(append([]string{first}, m.details...), "\n")
}

// mismatchOf explains why the twin's plan has other changes than production's. refusal is the error with
// which the twin does not begin, if there is one.
func (c planComparison) mismatchOf(d planDifference, refusal string) (m mismatch) {
	if refusal != "" {
		m.details = []string{"production would begin the procedure, but the twin does not: " + refusal}
	} else {
		m.details = onlyIn(textsOf(d.onlyProduction), textsOf(d.onlyTwin))
	}
	lackedSettings := settingsOf(d.onlyProduction)
	switch {
	case m.details == nil:
	case refusal != "" && !c.postgresRuns && len(d.stepsLeftOut) > 0:
		m.lack = "a running Patroni"
		m.containersHaveIt = true
	case refusal == "" && len(lackedSettings) > 0:
		m.lack = "production's " + wording.List(lackedSettings)
		m.noLabHasIt = true // the capture leaves them out
	default:
		m.lack, m.noLabHasIt = c.lackedState()
	}
	return m
}

// diagnosisMismatch compares the names of the diagnoses that need action.
func diagnosisMismatch(production, twin []string) (m mismatch) {
	onlyProduction := slices.DeleteFunc(slices.Clone(production), func(name string) bool { return slices.Contains(twin, name) })
	onlyTwin := slices.DeleteFunc(slices.Clone(twin), func(name string) bool { return slices.Contains(production, name) })
	m.details = onlyIn(onlyProduction, onlyTwin)
	switch {
	case len(onlyProduction) > 0:
		m.lack = "the cause of production's diagnosis " + onlyProduction[0]
	case len(onlyTwin) > 0:
		m.lack = "what keeps production from having the diagnosis " + onlyTwin[0]
	}
	return m
}

// lackedState returns the most likely of the known differences. What is not captured is in no lab.
func (c planComparison) lackedState() (lack string, isNotCaptured bool) {
	for _, entry := range c.notCaptured {
		if variable, isVariable := leftOutVariable(entry); isVariable {
			return variable, true
		}
	}
	if len(c.lackedDiagnoses) > 0 {
		return "the cause of the diagnosis " + c.lackedDiagnoses[0], false
	}
	return "the state in which production makes other changes", false
}

// leftOutVariable reads an entry of Capture.Unknown. The format of captures has only that text for a variable
// of the inventory that was left out.
func leftOutVariable(entry string) (variable string, isVariable bool) {
	what, isLeftOut := strings.CutSuffix(entry, capture.LeftOut(""))
	return what, isLeftOut && strings.HasPrefix(what, "the inventory's ")
}

// settingsOf returns the names of the settings among some changes, each once.
func settingsOf(changes []change) (names []string) {
	for _, c := range changes {
		if c.setting != "" && c.setting != listSetting && !slices.Contains(names, c.setting) {
			names = append(names, c.setting)
		}
	}
	return names
}

func textsOf(changes []change) (texts []string) {
	for _, c := range changes {
		texts = append(texts, c.text)
	}
	return texts
}

// onlyIn returns a line for each list that is not empty.
func onlyIn(production, twin []string) (lines []string) {
	const mostListed = 6
	add := func(where string, all []string) {
		if len(all) > mostListed {
			all = append(all[:mostListed:mostListed], fmt.Sprintf("and %d more", len(all)-mostListed))
		}
		if len(all) > 0 {
			lines = append(lines, where+strings.Join(all, "; "))
		}
	}
	add("only in production: ", production)
	add("only in the twin: ", twin)
	return lines
}

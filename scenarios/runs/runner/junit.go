package runner

import (
	"cmp"
	"encoding/xml"
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/etcdrill/etcdrill/scenarios/execute"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
)

// The elements of a JUnit file. As is conventional, a violation is a failure. An inconclusive
// result and an infrastructure error are errors.
type (
	junitSuites struct {
		XMLName xml.Name     `xml:"testsuites"`
		Suites  []junitSuite `xml:"testsuite"`
	}
	junitSuite struct {
		Name       string          `xml:"name,attr"`
		Tests      int             `xml:"tests,attr"`
		Failures   int             `xml:"failures,attr"`
		Errors     int             `xml:"errors,attr"`
		Skipped    int             `xml:"skipped,attr"`
		Time       string          `xml:"time,attr"`
		Properties []junitProperty `xml:"properties>property"`
		Cases      []junitCase     `xml:"testcase"`
	}
	junitCase struct {
		Name       string          `xml:"name,attr"`
		Class      string          `xml:"classname,attr"`
		Time       string          `xml:"time,attr"`
		Properties []junitProperty `xml:"properties>property"`
		Failure    *junitReason    `xml:"failure"`
		Error      *junitReason    `xml:"error"`
		Skipped    *junitReason    `xml:"skipped"`
		Out        string          `xml:"system-out,omitempty"`
	}
	junitProperty struct {
		Name  string `xml:"name,attr"`
		Value string `xml:"value,attr"`
	}
	junitReason struct {
		Message string `xml:"message,attr"`
		Type    string `xml:"type,attr"`
		Text    string `xml:",chardata"`
	}
)

// JUnit returns the results as a JUnit file.
func (res *SuiteResult) JUnit(spec SuiteSpec) ([]byte, error) {
	suite := junitSuite{Name: "etcdrill scenarios " + spec.Pattern + ShardLabel(spec.Shard), Tests: len(res.Results), Time: junitSeconds(res.Seconds),
		Properties: []junitProperty{{"seed", strconv.FormatInt(res.Seed, 10)}, {"verdict", string(res.Verdict)}}}
	for _, r := range res.Results {
		c := junitCase{Name: r.Scenario.Name, Class: "etcdrill." + strings.Join(r.Scenario.Suites, "."), Time: junitSeconds(r.Seconds),
			Properties: []junitProperty{{"seed", strconv.FormatInt(r.Seed, 10)}, {"rerun", execute.RerunCommand(r, spec.Prefix)}, {"row", Clean(scenario.Sentence(r.Scenario))}}}
		if r.Dir != "" {
			c.Properties = append(c.Properties, junitProperty{"kept", r.Dir})
		}
		if note := r.Fallback; note != "" {
			c.Properties = append(c.Properties, junitProperty{"lab", Clean(note)})
		}
		// GitLab shows no property, and Jenkins only with an option. Some systems show only the
		// reason of a test that failed, and others only its output.
		c.Out = Clean(reproduction(r, spec.Prefix))
		why := &junitReason{Type: string(r.Verdict), Text: Clean(strings.Join(r.Reasons, "\n")) + "\n\n" + c.Out}
		if len(r.Reasons) > 0 {
			why.Message = Clean(r.Reasons[0])
		}
		switch r.Verdict {
		case result.Pass:
		case result.Violation:
			c.Failure = why
			suite.Failures++
		case result.Skipped:
			c.Skipped = why
			suite.Skipped++
		default:
			c.Error = why
			suite.Errors++
		}
		for _, s := range r.Strikes {
			c.Out += Clean(s.Detail) + "\n"
		}
		c.Out += Clean(result.EffectsText(&r.Summary, result.Indented))
		suite.Cases = append(suite.Cases, c)
	}
	b, err := xml.MarshalIndent(junitSuites{Suites: []junitSuite{suite}}, "", "  ")
	if err != nil {
		return nil, fmt.Errorf("write JUnit file: %w", err)
	}
	return append([]byte(xml.Header), append(b, '\n')...), nil
}

// reproduction returns the lines that a reader needs to run a scenario again.
func reproduction(r execute.Result, prefix string) string {
	lab := cmp.Or(r.Fallback, execute.LabOf(r))
	text := fmt.Sprintf("seed: %d\nlab: %s\nagain: %s\n", r.Seed, lab, execute.RerunCommand(r, prefix))
	if r.Dir != "" {
		text += "run directory: " + r.Dir + "\n"
	}
	return text
}

// WriteJUnit writes the file that the spec names.
func WriteJUnit(res *SuiteResult, spec SuiteSpec) error {
	b, err := res.JUnit(spec)
	if err == nil {
		err = result.WriteFile(spec.JUnit, b)
	}
	if err != nil {
		return fmt.Errorf("write %s: %w", spec.JUnit, err)
	}
	return nil
}

func junitSeconds(s float64) string { return strconv.FormatFloat(s, 'f', 3, 64) }

// Clean removes the characters that XML does not allow.
func Clean(s string) string {
	return strings.Map(func(r rune) rune {
		if r == utf8.RuneError || r < ' ' && r != '\n' && r != '\t' {
			return -1
		}
		return r
	}, s)
}

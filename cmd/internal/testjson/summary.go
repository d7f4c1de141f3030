// Package testjson summarizes the output of go test -json. It prints each package as it ends,
// where go test keeps the order of its arguments.
package testjson

import (
	"bufio"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"
)

const module = "github.com/etcdrill/etcdrill/"

// An event is a line of go test -json. Test is empty if it is about a whole package.
type event struct {
	Action, Package, Test, Output string
	Elapsed                       float64 // seconds
}

func (e event) name() string { return strings.TrimPrefix(e.Package, module) + " " + e.Test }

type report struct {
	out     io.Writer
	details io.Writer                      // for the skipped and the slowest tests
	output  map[string]map[string][]string // of what has not ended, by package and test
	passed  []event
	failed  bool
}

// Summarize prints the result of each package, the output of what failed, each test that was skipped,
// and the slowest tests. It returns an error if anything failed, or if no test passed.
func Summarize(in io.Reader, out io.Writer) error {
	return (&report{out: out, details: out}).read(in)
}

// SummarizeBriefly is Summarize without the skipped and the slowest tests.
func SummarizeBriefly(in io.Reader, out io.Writer) error {
	return (&report{out: out, details: io.Discard}).read(in)
}

func (r *report) read(in io.Reader) error {
	r.output = map[string]map[string][]string{}
	lines := bufio.NewScanner(in)
	lines.Buffer(nil, 16<<20)
	for lines.Scan() {
		var e event
		if json.Unmarshal(lines.Bytes(), &e) != nil {
			fmt.Fprintln(r.out, lines.Text())
			continue
		}
		r.add(e)
	}
	r.printSlowest()
	r.printCount()
	switch {
	case lines.Err() != nil:
		return fmt.Errorf("read the output of go test: %w", lines.Err())
	case r.failed:
		return errors.New("tests have failed")
	case len(r.passed) == 0:
		return errors.New("no test has passed")
	}
	return nil
}

func (r *report) add(e event) {
	switch e.Action {
	case "build-output":
		fmt.Fprint(r.out, e.Output)
	case "output":
		if r.output[e.Package] == nil {
			r.output[e.Package] = map[string][]string{}
		}
		r.output[e.Package][e.Test] = append(r.output[e.Package][e.Test], e.Output)
	case "pass", "skip", "fail":
		r.failed = r.failed || e.Action == "fail"
		if e.Test == "" {
			r.endPackage(e)
		} else {
			r.endTest(e)
		}
	}
}

// endPackage also prints the output of the tests that a panic or a timeout has interrupted.
func (r *report) endPackage(e event) {
	output := r.output[e.Package]
	delete(r.output, e.Package)
	switch e.Action {
	case "pass":
		fmt.Fprintf(r.out, "ok  \t%s\t%.1fs\n", e.Package, e.Elapsed)
	case "fail":
		for _, test := range slices.Backward(slices.Sorted(maps.Keys(output))) {
			fmt.Fprint(r.out, strings.Join(output[test], ""))
		}
	}
}

var (
	// logged matches a message of t.Log or t.Skip, or of a script's stop or skip.
	logged   = regexp.MustCompile(`^\s*(?:\S+\.go:\d+|stop|skip): (.+)`)
	untested = regexp.MustCompile(`^(?:SKIPPED, )?NOT TESTED: *`)
)

func (r *report) endTest(e event) {
	output := strings.Join(r.output[e.Package][e.Test], "")
	delete(r.output[e.Package], e.Test)
	if e.Action == "fail" {
		fmt.Fprint(r.out, output)
		return
	}
	var reasons []string
	last := "skipped"
	for line := range strings.Lines(output) {
		message := logged.FindStringSubmatch(line)
		if message == nil {
			continue
		}
		last = message[1]
		if untested.MatchString(last) {
			reasons = append(reasons, untested.ReplaceAllString(last, ""))
		}
	}
	if e.Action == "pass" {
		r.passed = append(r.passed, e)
	} else if len(reasons) == 0 {
		reasons = []string{last}
	}
	for _, reason := range slices.Compact(reasons) {
		fmt.Fprintf(r.details, "NOT TESTED: %s: %s\n", e.name(), reason)
	}
}

func (r *report) printSlowest() {
	const most = 10
	slices.SortStableFunc(r.passed, func(a, b event) int { return cmp.Compare(b.Elapsed, a.Elapsed) })
	for _, e := range r.passed[:min(most, len(r.passed))] {
		fmt.Fprintf(r.details, "slowest: %5.0f s  %s\n", e.Elapsed, e.name())
	}
}

// printCount prints how many tests have passed, without their subtests.
func (r *report) printCount() {
	count := 0
	for _, e := range r.passed {
		if !strings.Contains(e.Test, "/") {
			count++
		}
	}
	fmt.Fprintf(r.out, "tests: %d passed\n", count)
}

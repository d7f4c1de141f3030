// Testreport reads the output of go test -json, and prints what .ci/run needs of it.
//
// That is the result of each package, the output of what failed, the slowest tests, and a line
// that begins with NOT TESTED for each test that was skipped or logged those words. It exits
// with 1 if anything failed, or if no test passed.
package main

import (
	"bufio"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
)

func main() {
	log.SetFlags(0)
	if err := summarize(os.Stdin, os.Stdout); err != nil {
		log.Fatal(err)
	}
}

const module = "github.com/etcdrill/etcdrill/"

// An event is a line of go test -json. Test is empty if it is about a whole package.
type event struct {
	Action, Package, Test, Output string
	Elapsed                       float64 // seconds
}

func (e event) name() string { return strings.TrimPrefix(e.Package, module) + " " + e.Test }

type report struct {
	out    io.Writer
	output map[string]map[string][]string // of what has not ended, by package and test
	passed []event
	failed bool
}

func summarize(in io.Reader, out io.Writer) error {
	r := &report{out: out, output: map[string]map[string][]string{}}
	lines := bufio.NewScanner(in)
	lines.Buffer(nil, 16<<20)
	for lines.Scan() {
		var e event
		if json.Unmarshal(lines.Bytes(), &e) != nil {
			fmt.Fprintln(out, lines.Text())
			continue
		}
		r.add(e)
	}
	r.printSlowest()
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
		fmt.Fprintf(r.out, "NOT TESTED: %s: %s\n", e.name(), reason)
	}
}

func (r *report) printSlowest() {
	const most = 10
	slices.SortStableFunc(r.passed, func(a, b event) int { return cmp.Compare(b.Elapsed, a.Elapsed) })
	for _, e := range r.passed[:min(most, len(r.passed))] {
		fmt.Fprintf(r.out, "slowest: %5.0f s  %s\n", e.Elapsed, e.name())
	}
}

package runbook

import (
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/target"
)

// A definition is a user's function, and what it has declared.
type definition struct {
	list    func(*Runbook)
	target  sop.Target
	calls   []string // the procedures that it runs
	mistake error    // one that keeps it from being registered
	// hasFinally is set if it lists a step of Finally for some made-up values.
	hasFinally bool
}

// A sample makes up the answers for a listing without a cluster.
type sample struct {
	isYes bool // the answer to every yes-or-no question, and whether options are given
}

// declare finds the arguments, options, step IDs and safeguards, on both sides of a condition. A mistake in a
// step may be due to the made-up values, so only a real listing reports it.
func (d *definition) declare() {
	if d.list == nil {
		d.mistake = errors.New("its function is nil: pass one that lists the steps")
		return
	}
	for _, isYes := range []bool{false, true} {
		r := &Runbook{book: d, sample: &sample{isYes: isYes}}
		_ = r.fill()
		d.hasFinally = d.hasFinally || len(r.finalSteps) > 0
		for _, s := range slices.Concat(r.steps, r.finalSteps) {
			d.declareStep(s)
		}
		for _, required := range r.requirements {
			declared := sop.TargetSafeguard{Name: required.Name, Risk: required.Risk}
			if validName.MatchString(required.Name) && !d.hasSafeguard(required.Name) {
				d.target.Safeguards = append(d.target.Safeguards, declared)
			}
		}
	}
}

func (d *definition) declareStep(s *Step) {
	ids := []plan.StepID{s.id}
	switch s.kind {
	case builtInStep:
		d.calls = textfmt.AppendNew(d.calls, string(s.id))
		return
	case stopStep:
		ids = []plan.StepID{plan.StepTransferLeader, plan.StepStop}
	}
	for _, id := range ids {
		if validName.MatchString(string(id)) && !slices.Contains(d.target.Steps, id) {
			d.target.Steps = append(d.target.Steps, id)
		}
	}
}

func (d *definition) hasSafeguard(name string) bool {
	return slices.ContainsFunc(d.target.Safeguards, func(s sop.TargetSafeguard) bool { return s.Name == name })
}

func (d *definition) build(call target.Call) (plan.Procedure, error) {
	if len(call.Args) != len(d.target.Args) { // no parser has checked a call in a journal
		return nil, usageError{fmt.Sprintf("%s: it needs the arguments %v", call.Title, d.target.Args)}
	}
	return &execution{book: d, call: call}, nil
}

// validName matches the ID of a step and the name of a check.
var validName = regexp.MustCompile(`^[a-z][a-z0-9-]*$`)

// A usageError is a rejected argument.
type usageError struct{ text string }

func (e usageError) Error() string        { return e.text }
func (e usageError) Is(target error) bool { return target == plan.ErrUsage }

// An aborted is the value of the panic that ends a listing early.
type aborted struct{ err error }

func (r *Runbook) abort(err error) { panic(aborted{err}) }

// fill calls the user's function, and returns its mistakes.
func (r *Runbook) fill() (err error) {
	defer func() {
		switch value := recover().(type) {
		case nil:
		case aborted:
			err = value.err
		default:
			err = r.mistakeHere("the function has panicked: %v", value)
		}
	}()
	r.book.list(r)
	r.linkOutputs()
	return errors.Join(r.mistakes...)
}

// mistakeAt returns the error for a mistake in a line of the user's code.
func (r *Runbook) mistakeAt(line, format string, args ...any) error {
	return mistake{line: line, book: r.book.target.Name, problem: fmt.Sprintf(format, args...)}
}

// A mistake is an error in a line of the user's code.
type mistake struct{ line, book, problem string }

func (m mistake) Error() string {
	return fmt.Sprintf("%s: mistake in runbook %s: %s", m.line, m.book, m.problem)
}

func (m mistake) Is(target error) bool { return target == plan.ErrUsage }

// problemOf returns what is wrong with a list, and does not blame the code.
func problemOf(err error) string {
	if m, isMistake := errors.AsType[mistake](err); isMistake {
		return m.problem
	}
	return err.Error()
}

func (r *Runbook) mistakeHere(format string, args ...any) error {
	return r.mistakeAt(usersLine(), format, args...)
}

// report notes a mistake in the present line, once. The listing goes on, to find the others.
func (r *Runbook) report(format string, args ...any) {
	if mistake := r.mistakeHere(format, args...); !slices.Contains(r.mistakes, mistake) {
		r.mistakes = append(r.mistakes, mistake)
	}
}

// usersLine returns the file and the line of the innermost caller outside of this package and the runtime.
func usersLine() string {
	_, ownFile, _, _ := runtime.Caller(0) // an inlined closure has the name of its caller's package
	callers := make([]uintptr, 32)
	frames := runtime.CallersFrames(callers[:runtime.Callers(1, callers)])
	for {
		frame, hasMore := frames.Next()
		isOurs := filepath.Dir(frame.File) == filepath.Dir(ownFile) && !strings.HasSuffix(frame.File, "_test.go")
		isRuntime := strings.HasPrefix(frame.Function, "runtime.")
		if (!isOurs && !isRuntime) || !hasMore {
			return fmt.Sprintf("%s:%d", filepath.Base(frame.File), frame.Line)
		}
	}
}

// add appends a step, and gives it the requirements that guard it.
func (r *Runbook) add(s *Step) *Step {
	s.list, s.line = r, usersLine()
	if r.isFinal {
		r.finalSteps = append(r.finalSteps, s)
		return s
	}
	if r.stopped != nil && s.kind != startStep && r.steps[len(r.steps)-1].kind == rebootStep {
		host := r.stopped.host // its member starts at boot
		r.endBlock()
		r.beginBlock(host)
	}
	s.stop = r.stopped
	r.placeRequirements(s)
	r.steps = append(r.steps, s)
	return s
}

// addNamed is add for a step whose ID the user has chosen. The steps of a loop share theirs.
func (r *Runbook) addNamed(id string, s *Step) *Step {
	s.id, s.hasOwnID = plan.StepID(id), true
	if !validName.MatchString(id) {
		r.report("step ID %q is invalid: write lower-case words with hyphens, such as hand-over", id)
	}
	line := usersLine()
	for _, other := range slices.Concat(r.steps, r.finalSteps) {
		if other.hasOwnID && other.id == s.id && other.line != line {
			r.report("the step at %s has the ID %s too: give each step its own", other.line, id)
		}
	}
	return r.add(s)
}

func (r *Runbook) beginBlock(host string) {
	stop := r.add(&Step{kind: stopStep, id: plan.StepStop, host: host, title: "stop etcd"})
	stop.stop, r.stopped = stop, stop
}

func (r *Runbook) endBlock() {
	stop := r.stopped
	if last := len(r.steps) - 1; r.steps[last] == stop { // the block is empty
		r.steps, r.stopped = r.steps[:last], nil
		r.withdrawFromRequirements(stop)
		return
	}
	r.add(&Step{kind: startStep, id: plan.StepStart, host: stop.host, title: "start etcd"})
	r.stopped = nil
}

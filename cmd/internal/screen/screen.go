package screen

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/etcdrill/etcdrill/sop/output"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/state/journal"
)

// refresh is the interval between two redraws.
const refresh = 100 * time.Millisecond

// A Screen is a sop.Journal that shows one run on a Console.
type Screen struct {
	console *Console
	now     func() time.Time
	stop    chan struct{}
	ticking sync.WaitGroup

	mu     sync.Mutex
	stages []*stage        // not yet printed for good; the first is the current one
	steps  []placed        // of the plan, by Record.Step - 1
	text   strings.Builder // the permanent output since the last update
	// plain formats the first and last line of a run and its warnings, into said.
	plain *output.Terminal
	said  strings.Builder
}

type placed struct {
	*step
	stage *stage
}

// Start shows the preflight checks as running. The caller must call Close.
func Start(c *Console, now func() time.Time) *Screen {
	s := &Screen{console: c, now: now, stop: make(chan struct{})}
	s.plain = output.NewTerminal(&s.said, true, now().Location())
	s.preflight()
	s.ticking.Go(func() {
		tick := time.NewTicker(refresh)
		defer tick.Stop()
		for {
			select {
			case <-s.stop:
				return
			case <-tick.C:
				s.mu.Lock()
				_ = s.draw() // the console keeps the error for the next Append
				s.mu.Unlock()
			}
		}
	})
	return s
}

func (s *Screen) preflight() {
	s.stages, s.steps = []*stage{{title: "preflight checks", began: s.now()}}, nil
}

// endEarlierPlan makes room for another plan: that of the next part of a runbook, or of a run that starts over.
func (s *Screen) endEarlierPlan() {
	if s.steps == nil && len(s.stages) > 0 {
		return
	}
	if len(s.stages) == 1 { // only the final check was left
		s.advance(done)
	}
	s.end(failed)
	s.preflight()
}

// Planned ends the preflight checks and lists the stages. It implements sop.PlanJournal.
func (s *Screen) Planned(plan plan.Plan) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.endEarlierPlan()
	for i, p := range plan.Stages {
		st := &stage{title: fmt.Sprintf("%d/%d %s", i+1, len(plan.Stages), p.Title)}
		for _, ps := range p.Steps {
			one := &step{host: ps.Host, subject: journal.Record{Title: ps.Title, Host: ps.Host}.Subject()}
			st.steps, s.steps = append(st.steps, one), append(s.steps, placed{one, st})
		}
		if len(st.steps) > 0 {
			s.stages = append(s.stages, st)
		}
	}
	s.stages = append(s.stages, &stage{title: "final check"})
	s.advance(done)
}

// Append implements sop.Journal. If the terminal is gone, the error is sop.ErrInterrupted.
func (s *Screen) Append(r journal.Record) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case r.Routine:
	case r.Note:
		s.say(r, normal)
	case r.State == journal.Warned:
		s.say(r, yellow)
	case r.Step > 0 && r.Step <= len(s.steps):
		s.follow(r, s.steps[r.Step-1])
	case r.State == journal.Began:
		s.endEarlierPlan()
		s.waitFor("")
		s.say(r, normal)
	case r.State == journal.Waiting:
		s.waitFor(r.Brief())
	case r.State == journal.Finished:
		for len(s.stages) > 0 {
			s.advance(s.stages[0].outcome())
		}
		s.say(r, green)
	}
	if err := s.draw(); err != nil {
		return fmt.Errorf("%w: cannot write to the terminal: %w", plan.ErrInterrupted, err)
	}
	return nil
}

// Close prints the stages that are left, given the error of the run, and stops redrawing.
func (s *Screen) Close(err error) {
	close(s.stop)
	s.ticking.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	_, refusal := errors.AsType[*plan.Refusal](err)
	switch {
	case output.ExitStatus(err, false) == output.ExitInterrupted:
		s.end(stopped)
	case refusal:
		s.end(refused)
	default:
		s.end(failed)
	}
	_ = s.draw() // the run is over
}

// follow applies the record of a step, and prints the stages that it completes.
func (s *Screen) follow(r journal.Record, p placed) {
	p.last, p.wait = r.State, ""
	switch r.State {
	case journal.Waiting:
		p.wait = r.Brief()
	case journal.Answered:
		p.answer = r.Brief()
	case journal.Skipped:
		p.stage.skipReason = cmp.Or(r.Detail, p.stage.skipReason)
	}
	s.waitFor("")
	p.stage.began = cmp.Or(p.stage.began, s.now())
	if p.stage.finished() {
		p.stage.ended = s.now()
	}
	for len(s.stages) > 0 && s.stages[0].finished() {
		s.advance(s.stages[0].outcome())
	}
}

func (s *Screen) waitFor(reason string) {
	if len(s.stages) > 0 {
		s.stages[0].wait = reason
	}
}

// advance prints the current stage for good and starts the next.
func (s *Screen) advance(st state) {
	s.print(s.stages[0], st)
	if s.stages = s.stages[1:]; len(s.stages) > 0 {
		s.stages[0].began = cmp.Or(s.stages[0].began, s.now())
	}
}

// end prints all remaining stages. Those in progress get the given state.
func (s *Screen) end(st state) {
	for _, left := range s.stages {
		switch {
		case left.began.IsZero():
			s.print(left, pending)
		case left.finished():
			s.print(left, left.outcome())
		default:
			s.print(left, st)
		}
	}
	s.stages = nil
}

func (s *Screen) print(st *stage, as state) {
	l, _ := s.layout()
	s.text.WriteString(strings.Join(l.final(st, as), "\n") + "\n")
}

// say prints a record as a plain line.
func (s *Screen) say(r journal.Record, c color) {
	s.said.Reset()
	r.Stage = ""          // the list shows it
	_ = s.plain.Append(r) // a strings.Builder does not fail
	for line := range strings.Lines(s.said.String()) {
		s.text.WriteString(s.console.paint(c, strings.TrimSuffix(line, "\n")) + "\n")
	}
}

func (s *Screen) layout() (l layout, height int) {
	width, height := s.console.size()
	return layout{width: width, now: s.now(), paint: s.console.paint}, height
}

// draw sends the new permanent text and the live region to the console. In a short
// window the stages in progress come first.
func (s *Screen) draw() error {
	l, height := s.layout()
	var region []string
	for i, st := range s.stages {
		left := len(s.stages) - i
		if st.began.IsZero() && left > 1 && len(region) == height-1 {
			region = append(region, l.heading(st, pending, fmt.Sprintf("%d more stages", left))[0])
			break
		}
		region = append(region, l.live(st)...)
	}
	text := s.text.String()
	s.text.Reset()
	return s.console.update(text, region[:min(len(region), height)])
}

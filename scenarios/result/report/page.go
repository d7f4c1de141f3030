package report

import (
	"cmp"
	"embed"
	"fmt"
	"html/template"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/lab/workload"
)

//go:embed *.html style.css
var files embed.FS

func render(w io.Writer, name string, data any) error {
	t, err := template.New(name).Funcs(template.FuncMap{"ms": milliseconds, "verdict": verdictWord}).ParseFS(files, name, "style.css")
	if err == nil {
		err = t.Execute(w, data)
	}
	if err != nil {
		return fmt.Errorf("write the report: %w", err)
	}
	return nil
}

// WriteHTML writes the index.
func (i Index) WriteHTML(w io.Writer) error { return render(w, "index.html", i) }

// A page is what the template of a run shows.
type page struct {
	Run
	Sentence string
	Pause    *pause
	Ticks    []tick
	Lanes    []lane
	Charts   []chart
	Shades   []bar // periods of faults, behind all lanes
	Errors   []clientError
	Around   *surroundings
	Printed  []event // the output of scripts
	Reported []event // the output of the workload
	axis     axis
}

// Clock gives a time as the timeline has it.
func (p page) Clock(t time.Time) string {
	if t.IsZero() {
		return "-"
	}
	return p.axis.clock(t)
}

// WriteHTML writes the report.
func (r Run) WriteHTML(w io.Writer) error {
	a := axisOf(r)
	states := map[string][]memberState{}
	for host, lines := range r.Logs {
		states[host] = withSilence(memberStates(lines), host, r.Faults)
	}
	p := page{Run: r, axis: a, Ticks: a.ticks(), Lanes: a.lanes(r, states), Charts: a.charts(r.History), Errors: a.clientErrors(r.History)}
	for _, f := range r.Faults {
		p.Shades = append(p.Shades, a.bars(f.Span, "shade", "", f.String())...)
	}
	p.Pause = a.longestPause(r, leaderships(states))
	p.Printed = a.outputRows(r.Output)
	p.Reported = fold(a.instanceEvents(r.Instances), 1)
	p.Sentence = r.sentence(p.Pause)
	if !r.Incident.IsZero() {
		p.Around = a.around(r)
	}
	return render(w, "run.html", p)
}

// sentence is the verdict in one sentence.
func (r Run) sentence(longest *pause) string {
	if r.Verdict != "pass" {
		why := "no reason was recorded"
		if len(r.Reasons) > 0 {
			why, _, _ = strings.Cut(r.Reasons[0], "\n")
		}
		return fmt.Sprintf("%s: %s.", verdictWord(r.Verdict), strings.TrimRight(why, ".:"))
	}
	if len(r.MustFail) > 0 {
		return "Passed, because these checks were expected to fail and did: " + strings.Join(r.MustFail, ", ") + "."
	}
	if longest == nil {
		return "Passed: every check held, and no command ran under load."
	}
	return fmt.Sprintf("Passed: %d writes were acknowledged, %d were lost, and writes paused for at most %s.", r.Acked, r.Lost, longest.Length)
}

func verdictWord(verdict string) string {
	return cmp.Or(map[string]string{
		"pass": "Passed", "violation": "Failed", "unknown": "Inconclusive", "infra": "Infrastructure error", "skipped": "Skipped",
	}[verdict], verdict)
}

// A pause is the longest time without an acknowledged write, and what happened in it.
type pause struct {
	Length, From string
	Bar          bar
	During       []string
}

// LongestGap returns the longest time without an acknowledged write. It measures only while a command
// runs under load or a fault is active, because the load may be stopped on purpose between them. A script
// need not wait for the members that it starts, so it counts until the end of the load.
func (r Run) LongestGap() (gap workload.Gap) {
	h := r.History
	measure := func(from time.Duration, until time.Time) {
		to := h.End()
		if !until.IsZero() {
			to = min(to, h.Offset(until))
		}
		if g := workload.WriteGap(h, from, to); g.Longest > gap.Longest {
			gap = g
		}
	}
	for _, c := range r.Commands {
		switch {
		case !c.UnderLoad || c.From.IsZero():
		case c.Script:
			measure(h.Offset(c.From), time.Time{}) // after a disaster, the load starts later than the script
		default:
			measure(max(h.Offset(c.From), 0), c.To)
		}
	}
	for _, f := range r.Faults {
		if !f.From.IsZero() {
			measure(max(h.Offset(f.From), 0), f.To)
		}
	}
	return gap
}

func (a axis) longestPause(r Run, leaders []leadership) *pause {
	h := r.History
	if h == nil {
		return nil
	}
	gap := r.LongestGap()
	if gap.Longest == 0 {
		return nil
	}
	span := Span{h.Base.Add(gap.At), h.Base.Add(gap.At + gap.Longest)}
	p := &pause{Length: milliseconds(gap.Longest.Seconds() * 1000), From: a.clock(span.From)}
	for _, b := range a.bars(span, "pause", "", "the longest write pause") {
		p.Bar = b
	}
	for _, f := range r.Faults {
		if f.overlaps(span) {
			p.During = append(p.During, fmt.Sprintf("Fault %s was injected at %s.", f, a.clock(f.From)))
		}
	}
	for i, l := range leaders {
		if i > 0 && (Span{leaders[i-1].To, l.From}).overlaps(span) {
			p.During = append(p.During, fmt.Sprintf("The leader was %s, and %s was elected for term %d at %s.", leaders[i-1].host, l.host, l.term, a.clock(l.From)))
		}
	}
	for _, c := range r.Commands {
		var steps, tasks []string
		for _, s := range c.Steps {
			if s.overlaps(span) && s.Task {
				tasks = append(tasks, s.Title)
			} else if s.overlaps(span) {
				steps = append(steps, fmt.Sprintf("%q", strings.TrimSpace(s.Title+" "+s.Host)))
			}
		}
		if len(tasks) > 0 {
			p.During = append(p.During, fmt.Sprintf("The playbook ran the %s.", clip(strings.Join(tasks, ", then the "))))
		}
		if len(steps) > 0 && c.Script {
			p.During = append(p.During, fmt.Sprintf("The cluster's last events were %s.", clip(strings.Join(steps, ", then "))))
		} else if len(steps) > 0 {
			p.During = append(p.During, fmt.Sprintf("%s was at %s.", c.Name, clip(strings.Join(steps, ", then "))))
		}
	}
	if line, ok := r.lastOutputBy(span.From); ok {
		p.During = append(p.During, fmt.Sprintf("The script had last printed %q, at %s.", line.Text, a.clock(line.At)))
	}
	return p
}

// surroundings are the operations and log lines nearest to an incident.
type surroundings struct {
	At         string
	Percent    float64
	Ops, Lines []event
	Workload   []event
}

func (a axis) around(r Run) *surroundings {
	s := &surroundings{At: a.clock(r.Incident), Percent: round(a.percent(r.Incident))}
	if h := r.History; h != nil {
		// A history is in the order of the replies.
		at := slices.IndexFunc(h.Ops, func(o workload.Op) bool { return o.Return >= h.Offset(r.Incident) })
		for _, o := range window(h.Ops, at, 15) {
			text := strings.Join(strings.Fields(fmt.Sprint(o.Kind, " ", o.Key, " ", o.Value, " ", o.Error)), " ")
			if o.Revision != 0 {
				text += fmt.Sprintf(", revision %d", o.Revision)
			}
			row := event{At: a.clock(h.Base.Add(o.Return)), Who: fmt.Sprint("client ", o.Client), Text: clip(text), Status: o.Outcome.String()}
			if o.Outcome != workload.OK {
				row.kind = row.Status + kindOf(o.Error)
			}
			s.Ops = append(s.Ops, row)
		}
		s.Ops = fold(s.Ops, len(s.Ops))
	}
	printed := a.instanceEvents(r.Instances)
	s.Workload = window(printed, slices.IndexFunc(printed, func(e event) bool { return !e.at.Before(r.Incident) }), 15)
	var lines []event
	for _, host := range slices.Sorted(maps.Keys(r.Logs)) {
		for _, l := range r.Logs[host] {
			lines = append(lines, event{at: l.At, At: a.clock(l.At), Who: host, Text: clip(l.Text), Status: l.Level})
		}
	}
	slices.SortStableFunc(lines, func(a, b event) int { return a.at.Compare(b.at) })
	s.Lines = window(lines, slices.IndexFunc(lines, func(e event) bool { return !e.at.Before(r.Incident) }), 30)
	for i, line := range s.Lines {
		if isRoutine := line.Status == "" || line.Status == "info"; !isRoutine {
			s.Lines[i].kind = line.Who + kindOf(line.Text)
		}
	}
	s.Lines = fold(s.Lines, len(s.Lines))
	return s
}

// window gives up to n elements on each side of an index; -1 stands for the end.
func window[T any](all []T, at, n int) []T {
	if at < 0 {
		at = len(all)
	}
	return all[max(at-n, 0):min(at+n, len(all))]
}

func clip(s string) string {
	const most = 400
	if len(s) <= most {
		return s
	}
	if end := strings.LastIndexAny(s[:most], " \n"); end > 0 {
		return s[:end] + " ..."
	}
	return strings.ToValidUTF8(s[:most], "") + "..."
}

func milliseconds(ms float64) string {
	if ms >= 999.5 {
		return fmt.Sprintf("%.3g s", ms/1000)
	}
	return fmt.Sprintf("%.0f ms", ms)
}

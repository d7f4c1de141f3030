package scenarios

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/etcdrill/etcdrill/sop"
	"github.com/etcdrill/etcdrill/sop/command"
)

// commandLine returns a command as the user would type it.
func (spec RehearseSpec) commandLine(args ...string) string {
	return cmp.Or(spec.Prefix, "etcdrill ") + command.Quoted(args...)
}

// realArgs returns the rehearsed command as it is run on production.
func (spec RehearseSpec) realArgs() []string {
	args := withoutFlags(spec.Args, "rehearse", "fault", "lab", "snapshot", "json", "verbose")
	if args[0] == statusVerb {
		return append(withoutFlags(args, "sudo"), "-sudo")
	}
	if always := twinSetupOf(args[0]).always; always != "" {
		return append(withoutFlags(args, always), "-"+always)
	}
	return args
}

// nextSteps says what to do after a rehearsal on a twin.
func (rh *rehearsal) nextSteps(spec RehearseSpec, sum Summary) []NextStep {
	onProduction, dir := spec.realArgs(), runDir(sum.Dir)
	failed := slices.IndexFunc(sum.Procedures, func(p Procedure) bool { return p.Verdict != Pass && p.Verdict != Skipped && p.Output != "" })
	switch {
	case sum.Verdict == Infra:
		return []NextStep{{"check that this machine can run labs", spec.commandLine("lab:doctor")}}
	case onProduction[0] == statusVerb && (sum.Verdict == Pass || sum.Verdict == Unknown):
		return []NextStep{{"see production's diagnoses and their remedies", spec.commandLine(onProduction...)}}
	case rh.differs != "":
		return []NextStep{{"review production's plan", spec.commandLine(append(onProduction, "-plan", "-sudo")...)}}
	case failed >= 0:
		return []NextStep{{"read what the command printed", command.Quoted("less", dir.path(sum.Procedures[failed].Output+".err"))}}
	case sum.Verdict == Violation:
		return []NextStep{{"read the members' logs", command.Quoted("less", dir.path("members")) + "/*.log"}}
	case sum.Verdict != Pass:
		return []NextStep{{"remove that cause, and rehearse again", spec.commandLine(spec.Args...)}}
	case rh.production == nil:
		return []NextStep{{"find out why production was not reached", spec.commandLine(statusVerb)}}
	}
	run := NextStep{"run it on production", spec.commandLine(onProduction...)}
	if !rh.containersRunMore {
		return []NextStep{run}
	}
	inContainers := append(withoutFlags(spec.Args, "lab"), "-lab="+containerLab)
	return []NextStep{{"rehearse those steps too", spec.commandLine(inContainers...)}, run}
}

// reportLines is the room for the progress and the result of a rehearsal. With the lines that
// describe production, the output then fits a terminal of 25 lines.
const reportLines = 19

// A lineCounter counts the lines that are written through it.
type lineCounter struct {
	io.Writer
	lines atomic.Int64
}

func (c *lineCounter) Write(b []byte) (int, error) {
	c.lines.Add(int64(bytes.Count(b, []byte("\n"))))
	return c.Writer.Write(b)
}

// resultText formats the result of a rehearsal for some lines of room. The verdict and the next steps
// are last. Only changes are left out for lack of room.
func (rh *rehearsal) resultText(sum Summary, room int, verbose bool) string {
	if verbose {
		return sum.Text() + "\n" + sum.conclusion()
	}
	var b strings.Builder
	for _, part := range []struct {
		label string
		lines []string
	}{
		{"fault: ", sum.faultLines()}, {"outage: ", sum.outageLines()}, {"warning: ", sum.warningLines()}, {"expect: ", rh.predictions(sum)},
	} {
		for _, line := range part.lines {
			b.WriteString(fold(part.label, line))
		}
	}
	if d := sum.Database; d != nil {
		b.WriteString(fold("PostgreSQL: ", fmt.Sprintf("%d acknowledged rows, %d lost, longest gap %.0f ms, %s", d.AckedRows, d.LostRows, d.MaxWriteGapMS, counted(d.Failovers, "failover"))))
	}
	if sum.AckedWrites > 0 {
		b.WriteString(fold("etcd: ", sum.writesText()))
	}
	fmt.Fprintf(&b, "report, with %s of this lab: %s\n", counted(len(sum.Unknown), "limit"), runDir(sum.Dir).path(reportFile))
	b.WriteString(sum.conclusion())
	return changesWithin(sum.changeLines(), room-strings.Count(b.String(), "\n")) + b.String()
}

// changesWithin formats the changes that fit into some lines, and counts the others.
func changesWithin(changes []string, room int) string {
	var texts []string
	for _, c := range changes {
		texts = append(texts, fold("", c))
	}
	tooLong := func() bool { return len(texts) > 0 && strings.Count(strings.Join(texts, ""), "\n") > room }
	if !tooLong() {
		return strings.Join(texts, "")
	}
	for room--; tooLong(); {
		longest := slices.MaxFunc(texts, func(a, b string) int { return cmp.Compare(len(a), len(b)) })
		i := slices.Index(texts, longest)
		texts = slices.Delete(texts, i, i+1)
	}
	return strings.Join(texts, "") + fmt.Sprintf("(%s in the report)\n", counted(len(changes)-len(texts), "more change"))
}

// conclusion formats the verdict of a rehearsal, its cause, and the next steps.
func (s *Summary) conclusion() string {
	text := s.verdictText() + "\n"
	if len(s.Reasons) > 0 {
		text = fold(s.verdictText()+": ", s.Reasons[0])
	}
	if len(s.Reasons) > 1 {
		text += fmt.Sprintf("  (and %s in the report)\n", counted(len(s.Reasons)-1, "more reason"))
	}
	return text + s.nextText()
}

// nextText does not fold its lines, so that their commands can be copied.
func (s *Summary) nextText() (text string) {
	for _, n := range s.Next {
		text += sop.Plain(fmt.Sprintf("next, %s: %s", n.Purpose, n.Command), true) + "\n"
	}
	return text
}

// shown returns the summary as its tables show it. A rehearsed command has not passed unless the
// rehearsal has, and the checks that did not pass come first.
func (s Summary) shown() Summary {
	if s.Twin == "" || s.Verdict == Pass {
		return s
	}
	s.Procedures, s.Checks = slices.Clone(s.Procedures), slices.Clone(s.Checks)
	for i, p := range s.Procedures {
		if p.Main && p.Verdict == Pass {
			s.Procedures[i].Verdict = s.Verdict
		}
	}
	passed := func(f Finding) bool { return f.Verdict == Pass }
	s.Checks = append(slices.DeleteFunc(slices.Clone(s.Checks), passed), slices.DeleteFunc(s.Checks, func(f Finding) bool { return !passed(f) })...)
	return s
}

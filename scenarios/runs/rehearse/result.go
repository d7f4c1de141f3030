package rehearse

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/result/wording"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
	"github.com/etcdrill/etcdrill/sop/command"
)

// commandLine returns a command as the user would type it.
func (spec RehearseSpec) commandLine(args ...string) string {
	return cmp.Or(spec.Prefix, "etcdrill ") + command.Quoted(args...)
}

// onContainers returns the command that repeats the rehearsal on the container lab.
func (spec RehearseSpec) onContainers() string {
	return spec.commandLine(append(withoutFlags(spec.Args, "lab"), "-lab="+rig.ContainerLab)...)
}

// realArgs returns the rehearsed command as it is run on production.
func (spec RehearseSpec) realArgs() []string {
	args := withoutFlags(spec.Args, "rehearse", "fault", "lab", "inventoryonly", "snapshot", "json", "verbose", "plan")
	if args[0] == StatusVerb {
		return append(withoutFlags(args, "sudo"), "-sudo")
	}
	if always := scenario.ProcedureOf(args[0]).RehearsalFlag; always != "" {
		return append(withoutFlags(args, always), "-"+always)
	}
	return args
}

// nextSteps says what to do after a rehearsal on a twin.
func (rh *rehearsal) nextSteps(spec RehearseSpec, sum result.Summary) []result.NextStep {
	onProduction, dir := spec.realArgs(), result.Dir(sum.Dir)
	failed := slices.IndexFunc(sum.Procedures, func(p result.Procedure) bool {
		return p.Verdict != result.Pass && p.Verdict != result.Skipped && p.Output != ""
	})
	switch {
	case sum.Verdict == result.Infra:
		return []result.NextStep{{Purpose: "check that this machine can run labs", Command: spec.commandLine("lab:doctor")}}
	case onProduction[0] == StatusVerb && (sum.Verdict == result.Pass || sum.Verdict == result.Unknown):
		return []result.NextStep{{Purpose: "see production's diagnoses and their remedies", Command: spec.commandLine(onProduction...)}}
	case rh.mismatch.containersHaveIt:
		return []result.NextStep{{Purpose: "rehearse it there", Command: spec.onContainers()}}
	case rh.differs():
		return []result.NextStep{{Purpose: "review production's plan", Command: spec.commandLine(append(onProduction, "-plan", "-sudo")...)}}
	case failed >= 0:
		return []result.NextStep{{Purpose: "read what the command printed", Command: command.Quoted("less", dir.Path(sum.Procedures[failed].Output+".err"))}}
	case sum.Verdict == result.Violation:
		return []result.NextStep{{Purpose: "read the members' logs", Command: command.Quoted("less", dir.Path("members")) + "/*.log"}}
	case sum.Verdict != result.Pass:
		return []result.NextStep{{Purpose: "remove that cause, and rehearse again", Command: spec.commandLine(spec.Args...)}}
	case rh.production == nil:
		return []result.NextStep{{Purpose: "rehearse it on a twin of production", Command: spec.commandLine(withoutFlags(spec.Args, "inventoryonly")...)}}
	}
	run := result.NextStep{Purpose: "run it on production", Command: spec.commandLine(onProduction...)}
	if !rh.containersRunMore {
		return []result.NextStep{run}
	}
	return []result.NextStep{{Purpose: "rehearse those steps too", Command: spec.onContainers()}, run}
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
func (rh *rehearsal) resultText(sum result.Summary, room int, verbose bool) string {
	if verbose {
		return sum.Text() + "\n" + result.Conclusion(&sum)
	}
	var b strings.Builder
	for _, part := range []struct {
		label string
		lines []string
	}{
		{"fault: ", result.FaultLines(&sum)}, {"outage: ", result.OutageLines(&sum)}, {"warning: ", result.WarningLines(&sum)},
		{"rerun: ", rerunLines(sum)}, {"expect: ", rh.predictions(sum)},
		{"left out: ", rh.sampleLines()},
	} {
		for _, line := range part.lines {
			b.WriteString(wording.Fold(part.label, line))
		}
	}
	if d := sum.Database; d != nil {
		rows := fmt.Sprintf("%d acknowledged rows, %d lost, longest gap %.0f ms", d.AckedRows, d.LostRows, d.MaxWriteGapMS)
		b.WriteString(wording.Fold("PostgreSQL: ", rows+", "+textfmt.Pluralize(d.Failovers, "failover")))
	}
	if sum.AckedWrites > 0 {
		b.WriteString(wording.Fold("etcd: ", result.WritesText(&sum)))
	}
	fmt.Fprintf(&b, "report, with %s of this lab: %s\n", textfmt.Pluralize(len(sum.Unknown), "limit"), result.Dir(sum.Dir).Path(result.ReportFile))
	b.WriteString(result.Conclusion(&sum))
	return changesWithin(result.ChangeLines(&sum), room-strings.Count(b.String(), "\n")) + b.String()
}

// sampleLines says which PostgreSQL clusters the twin has left out.
func (rh *rehearsal) sampleLines() []string {
	if rh.Captured == nil {
		return nil
	}
	return ListOf(rh.Captured.SampleNote)
}

// rerunLines says that the command had to be run again, as it would on production.
func rerunLines(sum result.Summary) []string {
	i := slices.IndexFunc(sum.Procedures, func(p result.Procedure) bool { return p.Main })
	if i < 0 || !slices.ContainsFunc(sum.Procedures[i+1:], func(p result.Procedure) bool {
		return p.Command == sum.Procedures[i].Command && p.Verdict != result.Skipped
	}) {
		return nil
	}
	switch first := sum.Procedures[i]; {
	case first.Killed:
		return []string{"the first run was killed, so the command was run again"}
	case first.Status != 0:
		return []string{fmt.Sprintf("the first run stopped with exit status %d, so the command was run again", first.Status)}
	}
	return nil
}

// changesWithin formats the changes that fit into some lines, and counts the others.
func changesWithin(changes []string, room int) string {
	var texts []string
	for _, c := range changes {
		texts = append(texts, wording.Fold("", c))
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
	noun := "more change"
	if len(texts) == 0 {
		noun = "change"
	}
	return strings.Join(texts, "") + fmt.Sprintf("(%s in the report)\n", textfmt.Pluralize(len(changes)-len(texts), noun))
}

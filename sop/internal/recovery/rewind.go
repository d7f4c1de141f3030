package recovery

import (
	"errors"
	"fmt"
	"path"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/activity"
	"github.com/etcdrill/etcdrill/sop/internal/system/shell"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A Patroni that finds another leader makes its instance a replica. It then removes the rows that the
// leader lacks, with pg_rewind or with a new base backup.

// A Divergence says whether an instance has WAL that the primary of its cluster lacks.
type Divergence int

// The kinds of Divergence.
const (
	NotDiverged   Divergence = iota // or no other primary runs
	MayDiverge                      // it was a primary, and the WAL could not be compared
	Diverged                        // it does not run as a primary
	SecondPrimary                   // it runs as one
)

// DivergenceOf compares an instance with another of its cluster that runs as the primary, and returns that one too.
// It needs the data directories of both.
func DivergenceOf(v view.View, i Instance) (d Divergence, primary Instance) {
	if !i.hasReadableData() || i.serves() {
		return NotDiverged, primary
	}
	primary, found := primaryBeside(v, i)
	switch {
	case !found:
		return NotDiverged, primary
	case i.runsAsPrimary():
		return SecondPrimary, primary
	case primary.hasOtherSystemID(i): // Patroni refuses to manage it
		return NotDiverged, primary
	}
	reason := cannotBeCompared
	if primary.Data.HasData {
		reason = whyWALNotContained(primary, i)
	}
	// Its position was read later than the primary's, and may be higher for that reason alone.
	mayFollow := i.isUp() && i.WAL.Timeline == primary.WAL.Timeline
	switch {
	case reason == isContained, reason == hasOtherWAL && mayFollow:
		return NotDiverged, primary
	case reason != cannotBeCompared:
		return Diverged, primary
	case i.wroteItsWAL():
		return MayDiverge, primary
	}
	return NotDiverged, primary
}

func (i Instance) hasOtherSystemID(other Instance) bool {
	return i.WAL.SystemID != "" && i.WAL.SystemID != other.WAL.SystemID
}

// primaryBeside prefers the leader to a primary without Patroni.
func primaryBeside(v view.View, i Instance) (primary Instance, found bool) {
	others := filter(Siblings(v, i), func(other Instance) bool { return !other.worksWithOtherEtcd() })
	if leader, found := find(others, Instance.serves); found {
		return leader, true
	}
	return find(others, Instance.runsAsPrimary)
}

// Siblings returns the other instances whose files name the same keys.
func Siblings(v view.View, i Instance) (all []Instance) {
	for _, name := range view.Derive(v, hostsByPrefixIn).hosts[i.Config.Prefix] {
		h := v.HostOrZero(name)
		for _, config := range h.PatroniInstances() {
			isSameCluster := config.Prefix != "" && config.Prefix == i.Config.Prefix
			if isSameCluster && h.Reachable() && !i.isAt(h.Name, config.Path) {
				all = append(all, ReadInstance(v, h, config))
			}
		}
	}
	return all
}

// hostsByPrefix also has the instances that an index leaves out, such as those of another store.
type hostsByPrefix struct{ hosts map[string][]string }

func hostsByPrefixIn(v view.View) *hostsByPrefix {
	hosts := map[string][]string{}
	for _, h := range v.Hosts {
		for _, config := range h.PatroniInstances() {
			hosts[config.Prefix] = textfmt.AppendNew(hosts[config.Prefix], h.Name)
		}
	}
	return &hostsByPrefix{hosts}
}

// RunsWithoutPatroni reports whether PostgreSQL was seen to serve, and its Patroni is stopped.
func (i Instance) RunsWithoutPatroni() bool { return i.PatroniIsOff() && i.State().Serves() }

// WhyStateIsUnknown returns nil if it was seen whether PostgreSQL runs, or that it has no data.
func (i Instance) WhyStateIsUnknown() error {
	switch state := i.State(); {
	case state.Activity != activity.Unknown:
		return nil
	case i.Unread != nil:
		return i.Unread
	case i.Config.DataDir == "":
		return errors.New("its data directory is not known")
	}
	return errors.New(i.State().Evidence)
}

// StartPatroni is the advice to start or to restart the Patroni of an instance. If that may remove rows, the
// command saves the data directory first, and starts nothing unless it has.
func StartPatroni(v view.View, i Instance, verb host.Verb) advice.Command {
	command := advice.RunOnHost(i.Host, shell.Join("systemctl", string(verb), i.Config.Unit))
	if d, _ := DivergenceOf(v, i); d != NotDiverged {
		command.Shell = i.saveLine() + " && " + command.Shell
	}
	return command.Interrupting(i.Config.Path) // even a start does, if pg_rewind has outlived its Patroni
}

// RewindWarning says what the start of an instance's Patroni may remove. It is empty if nothing.
func RewindWarning(v view.View, i Instance) string {
	d, primary := DivergenceOf(v, i)
	if d == NotDiverged {
		return ""
	}
	return fmt.Sprintf("%s may have rows that the primary %s lacks, and its Patroni removes those when it starts", i, primary)
}

// SaveData is the advice to stop an instance, and to copy its data directory.
func SaveData(i Instance) advice.Command {
	return advice.RunOnHost(i.Host, i.saveLine()).Interrupting(i.Config.Path)
}

// CopyLine is the shell line that copies a data directory. It follows the links to the WAL and to tablespaces, and
// fails rather than write over an earlier copy.
func CopyLine(dir, saved string) string {
	return shell.Sprintf("mkdir -m 700 %s && cp -aLT %s %s", saved, dir, saved)
}

// unlessRewinding makes a line fail if Patroni has begun a rewind since the line was printed.
const unlessRewinding = "! pgrep -ax pg_rewind && "

func (i Instance) saveLine() string {
	dir := path.Clean(i.Config.DataDir)
	line := CopyLine(dir, fmt.Sprintf("%s.timeline-%d", dir, i.WAL.Timeline))
	switch {
	case i.hasActivePatroni() && i.Config.Unit != "":
		return unlessRewinding + shell.Join("systemctl", "stop", i.Config.Unit) + " && " + line
	case i.isUp():
		return i.stopCommand() + " && " + line
	}
	return line
}

// hasActivePatroni reports whether Patroni would start PostgreSQL again during a copy.
func (i Instance) hasActivePatroni() bool {
	if i.Answers() {
		return !i.Status.Paused
	}
	return i.PatroniRuns && i.sources.Key.State != "" && !i.sources.Key.Paused
}

// canCopy is false if SaveData would stop a Patroni while a primary serves. That demotes it in failsafe mode.
// It is also false if SaveData would interrupt the instance.
func (s Scope) canCopy(i Instance) bool {
	mayDemotePrimary := i.hasActivePatroni() && s.hasServingLeader()
	return i.hasReadableData() && !i.standing.isSnapshot && !mayDemotePrimary && !i.State().EndsByItself()
}

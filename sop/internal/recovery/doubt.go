package recovery

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/internal/system/shell"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
)

// A Doubt is an instance that may have rows which the chosen one lacks.
type Doubt struct {
	Instance
	reason reason
}

type reason int

const (
	isContained      reason = iota
	takesWrites             // it runs as a primary
	hasOtherWAL             // it is ahead, on another branch, or another database
	hasOtherRecords         // the bytes differ at positions that both have
	divergedBefore          // see haveDivergedBefore
	isBeyondProof           // it may have been a primary, and the segment that would be compared is recycled
	hasOtherSlots           // see slotsOnlyOn
	cannotBeCompared        // it is silent or empty, or the WAL of either could not be read
)

var errSegmentMissing = errors.New("a segment is missing from pg_wal")

func unwaived(doubts []Doubt) []Doubt {
	return slices.DeleteFunc(slices.Clone(doubts), func(d Doubt) bool { return d.standing.isGivenUp })
}

// A hindrance keeps an instance from leading whatever its WAL is. Its text follows "but".
type hindrance string

const (
	patroniFileIsUnusable   hindrance = "the configuration of its Patroni cannot be read"
	patroniIsDisabled       hindrance = "its Patroni is disabled, and etcdrill does not start it"
	patroniHasNoUnit        hindrance = "its Patroni is stopped, and has no unit that etcdrill could start"
	tagsForbidPromotion     hindrance = "its tags forbid a promotion"
	wasExcluded             hindrance = "an earlier run has excluded it"
	primaryInStandbyCluster hindrance = "it is a primary, and the configuration has standby_cluster"
)

const runAgain = "run the same command again"

func waiverFor(host string) string {
	return "-waive=" + safeguard.OnHost(safeguard.PostgresLeader, host)
}

// refusalFor explains a doubt, and says how to go on.
func (p Paused) refusalFor(d Doubt) *plan.Refusal {
	return &plan.Refusal{
		Host:   d.Host,
		Found:  p.describeDoubt(d),
		Needed: "an instance of " + p.Name() + " whose WAL contains that of all others",
		Hint:   p.choicesHint(),
	}
}

func (p Paused) describeDoubt(d Doubt) string {
	chosen, other := p.Primary, d.Instance
	mayHaveLed := ", and may have been the last primary of " + p.Name()
	if p.pause.Planned && p.pause.Primary != "" && chosen.isNamed(p.pause.Primary) {
		mayHaveLed = ", so it is not known whether somebody has promoted it during the outage"
	}
	switch {
	case other.standing.isSnapshot && other.WAL.SystemID != chosen.WAL.SystemID:
		return fmt.Sprintf("%s has another system identifier than the database in the snapshot", chosen)
	case other.standing.isSnapshot:
		return fmt.Sprintf("%s lacks WAL that %s had %s", chosen, other.Name, p.whenKeysWereRead())
	case d.reason == takesWrites && chosen.runsAsPrimary():
		return fmt.Sprintf("%s and %s both run as primaries", chosen, other)
	case d.reason == cannotBeCompared && other.Unread != nil:
		return fmt.Sprintf("%s cannot be read", other) + mayHaveLed
	case d.reason == cannotBeCompared && other.isAbsent:
		return fmt.Sprintf("no instance was found on %s, which may have had the last primary of %s", other, p.Name())
	case d.reason == cannotBeCompared && !other.hasData():
		return fmt.Sprintf("%s has no data in %s", other, other.Config.DataDir) + mayHaveLed
	case d.reason == cannotBeCompared && other.EndUnknown != nil:
		return fmt.Sprintf("it is not known where the WAL of %s ends: %v", other, other.EndUnknown)
	case d.reason == cannotBeCompared:
		why := cmp.Or(other.checksums.Problem(), chosen.checksums.Problem(), errSegmentMissing)
		return fmt.Sprintf("the WAL of %s could not be compared with that of %s: %v", other, chosen, why)
	case d.reason == divergedBefore:
		return fmt.Sprintf("the WAL of %s and that of %s could not be matched earlier in this recovery, "+
			"so each may have rows that the other lacks", chosen, other)
	case other.WAL.SystemID != chosen.WAL.SystemID:
		return fmt.Sprintf("%s and %s have different system identifiers", chosen, other)
	case d.reason == hasOtherRecords:
		return fmt.Sprintf("%s and %s have different records on timeline %d, "+
			"as after pg_resetwal, or after a copy or a replica was started as a primary",
			chosen, other, other.WAL.Timeline)
	case d.reason == isBeyondProof:
		return fmt.Sprintf("%s may have been a primary on timeline %d, and %s no longer has the WAL that would show "+
			"whether it has all of its rows", other, other.WAL.Timeline, chosen)
	case d.reason == hasOtherSlots:
		return fmt.Sprintf("%s lacks replication slots that the primary %s has: %s",
			chosen, other, strings.Join(slotsOnlyOn(other, chosen), ", "))
	case p.hindranceOf(other) != "" && !other.WAL.Contains(chosen.WAL):
		return fmt.Sprintf("%s and %s have diverged, so keeping %[2]s loses rows of %[1]s; also, %[3]s",
			chosen, other, p.hindranceOf(other))
	case p.hindranceOf(other) != "":
		return fmt.Sprintf("%s may have rows that %s lacks, but %s", other, chosen, p.hindranceOf(other))
	case other.WAL.Contains(chosen.WAL) && chosen.runsAsPrimary():
		return fmt.Sprintf("%s runs as a primary, but %s has WAL that it lacks", chosen, other)
	case d.reason == takesWrites:
		return fmt.Sprintf("%s runs as a primary, but %s has WAL that it lacks", other, chosen)
	case other.WAL.Contains(chosen.WAL):
		return fmt.Sprintf("%s has WAL that %s lacks", other, chosen)
	}
	return fmt.Sprintf("%s and %s have diverged: each has WAL that the other lacks", chosen, other)
}

// stopCommand returns the command that stops an instance on its host. A paused Patroni leaves
// PostgreSQL running when it exits, and does not start it again.
func (i Instance) stopCommand() string {
	program := i.Config.PgCtlProgram()
	return shell.Sprintf("runuser -u %s -- %s stop -D %s", i.Data.Owner, program, i.Config.DataDir)
}

package fake

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/status/report"
)

// RequireSoundReport fails unless a report has the properties that every report must have. Rig.Examine
// checks them for each View that a test diagnoses.
func RequireSoundReport(t testing.TB, r report.Report) {
	t.Helper()
	text := r.Text()
	require.Empty(t, DeniedCauses(text), "an item calls its cause unknown, and then states it:\n%s", text)
	require.Empty(t, ClientDeadEnds(r), "these diagnoses end in no command that repairs them:\n%s", text)
}

var (
	unknownCauseRow = regexp.MustCompile(`^  cause  The cause is not known`)
	// statedCauseRow matches the cause of an item or of one of its consequences, and evidence that is a cause.
	statedCauseRow = regexp.MustCompile(`^ +(?:cause  |seen   .*(?:OOM killer|is stopped \(state T\)|open files, and its limit))`)
)

// DeniedCauses returns the lines of an output that state a cause below "The cause is not known" in the same item.
func DeniedCauses(output string) (denied []string) {
	isCalledUnknown := false
	for _, line := range unwrap(output) {
		switch {
		case !strings.HasPrefix(line, " "):
			isCalledUnknown = false
		case unknownCauseRow.MatchString(line):
			isCalledUnknown = true
		case isCalledUnknown && statedCauseRow.MatchString(line) && !strings.Contains(line, "is not known"):
			denied = append(denied, line)
		}
	}
	return denied
}

var (
	clientSideID = regexp.MustCompile(`^(?:client-(?:rejected|cannot-connect|fails)$|patroni-|postgres-|vip-|endpoints-)`)
	// onlyLooks matches the commands that change nothing. status -sudo is none of them: it leads to a repair.
	onlyLooks = regexp.MustCompile(`etcdrill status$|patronictl .*\blist\b|journalctl|systemctl --failed`)
	// refersElsewhere matches advice that another diagnosis, a run or a refusal takes the place of. It also
	// matches advice about a program that has no known unit, and the advice to let Patroni finish its work.
	refersElsewhere = regexp.MustCompile(`Repair [a-z-]+ first|repair this too|Wait until that run|would refuse it now|` +
		`in the way in which it was started|another application_name|Wait while .* is |It goes on once that is repaired`)
)

// ClientDeadEnds returns the IDs of the diagnoses on the clients' side that need action, and have no command
// that changes anything.
func ClientDeadEnds(r report.Report) (ids []string) {
	for _, d := range r.Diagnoses {
		if !clientSideID.MatchString(d.ID) || !d.NeedsAction() || refersElsewhere.MatchString(d.Manual) {
			continue
		}
		commands := slices.Clone(d.Remedy)
		for _, c := range d.Choices {
			commands = append(commands, c.Commands...)
		}
		for line := range strings.SplitSeq(d.Manual, "\n") {
			if strings.HasPrefix(line, " ") {
				commands = append(commands, line)
			}
		}
		if len(slices.DeleteFunc(commands, onlyLooks.MatchString)) == 0 {
			ids = append(ids, d.ID)
		}
	}
	return ids
}

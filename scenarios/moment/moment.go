package moment

import (
	"cmp"
	"strings"

	"github.com/etcdrill/etcdrill/scenarios/moment/hook"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/state/journal"
)

// Applied is the moment when the reply to a membership change has arrived, but the
// procedure has not seen it yet. A change that timed out has this moment too, because it
// may have been applied. One that etcd rejected or postponed does not.
const Applied journal.State = hook.Applied

// Unheard is the moment when the reply to a change was dropped.
const Unheard journal.State = hook.Unheard

// Scanned is the moment before a HashKV request for revision 0. No procedure should make such
// a request.
const Scanned journal.State = hook.Scanned

// A Moment is a point in a run: a kill point, or a record of its journal.
type Moment = hook.Moment

// StepOf returns the name of the moment's step in At.Step. The title is used only for a
// process that sends no ID, such as a binary of the first release.
func StepOf(m Moment) string {
	if name := cmp.Or(string(m.StepID), m.Safeguard); name != "" {
		return name
	}
	id, _ := journal.StepIDOfTitle(m.Title)
	return cmp.Or(string(id), m.Title)
}

// onlyWaits reports whether a moment belongs to a step that changes nothing.
func onlyWaits(m Moment) bool {
	id := string(m.StepID)
	return id == "" && m.Safeguard != "" || m.StepID == plan.StepSoak || strings.HasPrefix(id, "wait-") || strings.HasPrefix(id, "check-")
}

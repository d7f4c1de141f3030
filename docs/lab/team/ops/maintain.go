package ops

import (
	"context"
	"fmt"

	"github.com/etcdrill/etcdrill/sop/runbook"
)

var Maintain = runbook.New("maintain", "saves a backup, compacts and defragments", func(r *runbook.Runbook) {
	keep := r.Option("keep", "1000", "how many of the latest revisions to keep")
	r.Require(noFreeze)
	r.Run("snapshot", "maintain-"+r.Stamp()+".db")
	r.Local("silence", silenceAlerts).EveryRun()
	r.Run("compact", "-keep="+keep)
	r.Run("defrag")
	r.Finally(func() {
		r.Local("unsilence", unsilenceAlerts)
	})
})

var noFreeze = runbook.Check{
	Name:   "no-freeze",
	Risk:   "the members pause one after the other, at a time for which somebody has forbidden changes",
	Prefix: "/ops/freeze",
	Holds: func(_ context.Context, s runbook.State) error {
		if reason, exists := s.Keys["/ops/freeze"]; exists {
			return fmt.Errorf("changes are frozen: %s", reason)
		}
		return nil
	},
}

package diagnose

import (
	"context"
	"fmt"
	"path"
	"slices"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/health/census"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/clients"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/pgdata"
	"github.com/etcdrill/etcdrill/sop/internal/recovery"
	"github.com/etcdrill/etcdrill/sop/internal/system/shell"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/view"
)

// keptSlotRule names the replication slots that a recovery has added to ignore_slots.
func keptSlotRule() Rule {
	return Rule{
		ID:       "replication-slot-kept",
		Severity: advice.SeverityInfo,
		Cause:    advice.KnownCause("A restore or a rebuild has kept a replication slot whose owner it did not know."),
		detect:   findKeptSlots,
	}
}

// readKeptSlots lists the slots on disk, only in scopes that have a kept one. The entry in ignore_slots
// outlasts the slot, and a switchover leaves the slot on the former primary.
func readKeptSlots(ctx context.Context, s *observe.Observer, v view.View) view.View {
	v.Hosts = slices.Clone(v.Hosts)
	for n, h := range v.Hosts {
		for _, i := range h.PatroniInstances() {
			if i.DataDir == "" || len(keptSlotsOn(v, h, i)) == 0 {
				continue
			}
			facts, _ := s.QueryHost(ctx, v, h.Name, pgdata.Question(h.Facts, i.Location())) // Read fails then
			if _, err := pgdata.Read(facts, i.Location()); err == nil {
				pattern := i.Location().SlotPattern()
				listed := map[string][]string{pattern: facts.Globs[pattern]}
				v.Hosts[n].Facts.Globs = view.MergeFacts(v.Hosts[n].Facts.Globs, listed)
			}
		}
	}
	return v
}

// keptSlotsOn returns the kept slots of a scope, except those that an instance is known not to have.
func keptSlotsOn(v view.View, h view.HostView, i clients.PatroniInstance) []recovery.KeptSlot {
	dirs, wereListed := h.Facts.Globs[i.Location().SlotPattern()]
	isGone := func(slot recovery.KeptSlot) bool {
		return wereListed && !slices.ContainsFunc(dirs, func(dir string) bool { return path.Base(dir) == slot.Name })
	}
	return slices.DeleteFunc(recovery.KeptSlots(view.PatroniKeysOf(v, i.Prefix)["config"]), isGone)
}

func findKeptSlots(v view.View) (all []advice.Finding) {
	for _, r := range census.Instances(v) {
		for _, slot := range keptSlotsOn(v, v.HostOrZero(r.Host), r.Config) {
			all = append(all, advice.Finding{
				Host: r.Host,
				Message: fmt.Sprintf("the replication slot %s of %s is in ignore_slots, and holds WAL on %s "+
					"until it is used or dropped", slot.Name, r.Config.Scope, r.Host),
				Advice: advice.Steps{advice.Say("To drop it: %s", advice.RunOnHost(r.Host, shell.Join(slot.DropCommand(r.Config)...)))},
			})
		}
	}
	return all
}

package step

import (
	"cmp"
	"fmt"
	"net"
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/dcs"
	"github.com/etcdrill/etcdrill/sop/internal/system/shell"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/plan/show"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A reload of Patroni activates every edit of its file. A planned change refuses one that it can see.
// A repair cannot wait for the author of that edit, and warns instead.

// noPendingEdit refuses the reload of a Patroni whose file differs from what is in effect.
func noPendingEdit(name string) plan.Safeguard {
	return plan.Waivable(plan.Safeguard{
		Name:       safeguard.PatroniEdits,
		Show:       show.Patronictl("list", func(v view.View) show.Patroni { return show.PatroniOn(v, name) }),
		OtherHosts: []string{name},
		Holds: func(v view.View) error {
			edits := pendingEdits(v, name)
			if len(edits) == 0 {
				return nil
			}
			patroni := v.HostOrZero(name).PatroniClient()
			return &plan.Refusal{
				Host: name,
				Found: fmt.Sprintf("a reload of Patroni on %s would also activate other edits of %s: %s",
					name, cmp.Or(patroni.Dir, patroni.Path), strings.Join(edits, "; ")),
				Needed: "a file that has only the settings which are in effect",
				Hint: advice.Say("undo those edits; or, if they may take effect now, run %s",
					advice.RunOnHost(name, shell.Join("systemctl", "reload", patroni.Unit))),
			}
		},
	})
}

// pendingEdits describes the known differences between a running Patroni and its file.
func pendingEdits(v view.View, name string) (seen []string) {
	h := v.HostOrZero(name)
	if !h.RunsClient(h.PatroniClient()) {
		return nil
	}
	f := h.ManagedPatroni()
	if f.HasPendingHBAEdit(h.Facts) {
		seen = append(seen, "postgresql.pg_hba has other rules than "+f.HBAFile())
	}
	m, err := v.PatroniStatusOn(name)
	if err != nil {
		return seen
	}
	differs := func(what, file, runs string) {
		if file != "" && runs != "" && file != runs {
			seen = append(seen, fmt.Sprintf("%s is %s in the file and %s in the running Patroni", what, file, runs))
		}
	}
	differs("scope", f.Scope, m.Scope)
	differs("name", f.Name, m.Name)
	c, _ := dcs.ParseCluster(h.Facts.HTTP[v.PatroniRESTURL(h, "cluster")].Body)
	for _, l := range c.Members {
		if l.Name == m.Name && l.Name != "" {
			host, _, _ := net.SplitHostPort(f.PostgresConnect)
			differs("postgresql.connect_address", host, l.Host)
		}
	}
	return seen
}

// ReloadWarnings returns a warning about what a reload would activate besides etcdrill's edit, as far
// as that can be known.
func ReloadWarnings(v view.View, name string) []advice.Note {
	seen := pendingEdits(v, name)
	h := v.HostOrZero(name)
	was := v.Admin.Clients.Patroni[name]
	hasWarnedBefore := was.Owed || was.Sum == view.FileSum(h.Facts.Files[h.PatroniClient().Path].Content)
	if m, _ := v.PatroniStatusOn(name); len(m.Pending) > 0 && !hasWarnedBefore {
		seen = append(seen, "PostgreSQL has a pending restart for "+strings.Join(m.Pending, ", "))
	}
	if len(seen) == 0 {
		return nil
	}
	return []advice.Note{advice.NoteOn(name, "reloading Patroni on %s also activates the other changes in %s. "+
		"Known differences: %s", name, h.PatroniClient().Path, strings.Join(seen, "; "))}
}

// addPlannedReload adds a step that reloads Patroni while it works. Its refusal comes before the run's first change.
func (r *EndpointUpdate) addPlannedReload(v view.View, reload plan.Step) {
	name := reload.Host
	r.add(view.PatroniConf, []string{name}, WithSafeguards(reload, noPendingEdit(name)))
	r.warn(view.PatroniConf, name, ReloadWarnings(v, name)...)
	if reload.Until(v) != nil {
		r.Needs = append(r.Needs, noPendingEdit(name))
	}
}

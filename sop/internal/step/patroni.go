package step

//lint:file-ignore ST1005 errors may begin with the name Patroni

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/clients"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/dcs"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/fact"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/plan/show"
	"github.com/etcdrill/etcdrill/sop/view"
)

// MaxPatroniSilence is how recently Patroni must have reached etcd.
const MaxPatroniSilence = health.MaxPatroniSilence

// RecheckWindow is how long after an action on a client a rerun still checks the result.
const RecheckWindow = 5 * time.Minute

// unlistedInstances warns about the instances of a PostgreSQL cluster that Patroni reports on
// hosts that etcdrill does not know.
func unlistedInstances(v view.View, p health.PostgresView) (warnings []advice.Note) {
	h := v.HostOrZero(p.Hosts[0])
	if v.IsPigstyPostgres(h.Name) || !plan.UsesCluster(v, plan.EndpointChange{}.RefreshFor(h.Name, h.PatroniClient())) {
		return nil
	}
	c, _ := dcs.ParseCluster(h.Facts.HTTP[v.PatroniRESTURL(h, "cluster")].Body) // no answer lists no instance
	for _, m := range c.Members {
		if !slices.ContainsFunc(p.Hosts, func(name string) bool { return name == m.Host || PatroniInstanceName(v, name) == m.Name }) {
			warnings = append(warnings, advice.NoteOn(m.Host, "Patroni of %s also runs on %s, "+
				"where its endpoint list is not updated; add that host to the group patroni in the inventory",
				p.Name, m.Host))
		}
	}
	return warnings
}

// PostgresClusters returns the names of the PostgreSQL clusters in the inventory.
func PostgresClusters(v view.View) []string {
	var names []string
	for _, p := range v.Wanted.Postgres {
		names = append(names, p.Cluster)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// patroniUpdate returns the updates of Patroni's files in one PostgreSQL cluster.
func patroniUpdate(v view.View, c plan.EndpointChange, p health.PostgresView) (r EndpointUpdate) {
	r.warn(view.PatroniConf, "", unlistedInstances(v, p)...)
	var reloaded []string
	checked := 0
	mayStartPatroni := len(v.Alarms()) > 0 && v.ReadsPostgresData // after the alarm, and before these edits
	for _, h := range p.Hosts {
		a := c.RefreshFor(h, v.HostOrZero(h).PatroniClient())
		if !r.include(v, a) {
			continue
		}
		if !c.ReloadsPatroni {
			r.add(view.PatroniConf, []string{h}, refreshPatroni(a))
			mayRun := v.UnitRuns(h, v.HostOrZero(h).PatroniClient().Unit) || mayStartPatroni
			if mayRun && guard.EndpointsCurrent(a)(v) != nil {
				r.Needs = append(r.Needs, PostgresHealthy(p))
			}
			continue
		}
		a.BeforeReload = true
		if h == p.Leader && len(reloaded) > 0 { // check the replicas before the primary is updated
			r.add(view.PatroniConf, reloaded, waitForPostgres(p, reloaded))
			checked = len(reloaded)
		}
		r.add(view.PatroniConf, []string{h}, refreshPatroni(a))
		was, stale := v.Admin.Clients.Patroni[h], guard.EndpointsCurrent(a)(v) != nil
		switch {
		case !v.UnitRuns(h, v.HostOrZero(h).PatroniClient().Unit) && !mayStartPatroni:
			continue // it reads its file when it starts
		case stale || isReloadPending(v, h):
			r.addPlannedReload(v, plan.Step{
				ID:    plan.StepReloadPatroni,
				Title: "reload Patroni",
				Host:  h,
				Act:   plan.TellPatroni{Host: h},
				Until: wasReloaded(h, a),
				Needs: []plan.Safeguard{PostgresHealthy(p)},
			}.Reading(fact.OtherHosts(p.Hosts...)))
			r.Needs = append(r.Needs, PostgresHealthy(p))
		case was.ReloadedAt.IsZero() || v.Taken.Sub(was.ReloadedAt) > RecheckWindow:
			continue
		}
		reloaded = append(reloaded, h)
	}
	if len(reloaded) > checked {
		r.add(view.PatroniConf, reloaded, waitForPostgres(p, reloaded))
	}
	return r
}

// refreshPatroni returns the step that edits Patroni's file. It reads the file back and parses it, because
// nothing else may do so before Patroni's next start.
func refreshPatroni(a plan.Refresh) plan.Step {
	file := plan.RefreshPath(a)
	parses := guard.OnPath(a.Host, file, func(_ view.View, facts host.Facts) error {
		if _, err := config.PatroniEndpoints(facts.Files[file].Content); err != nil {
			return fmt.Errorf("%s on %s cannot be parsed: %w", file, a.Host, err)
		}
		return nil
	})
	s := refreshStep(a)
	s.Until = plan.All(s.Until, parses)
	return s
}

// startedSinceChange reports whether a client runs, and has started since its settings last changed.
func startedSinceChange(v view.View, h view.HostView, c clients.Client) bool {
	u, changed := h.Facts.Units[c.Unit], v.Admin.Clients.SettingsChangedAt(h, c.Path)
	return u.Runs() && !changed.IsZero() && u.Since.After(changed)
}

// isReloadPending reports whether etcdrill has edited Patroni's file, and Patroni has neither
// been reloaded nor started since.
func isReloadPending(v view.View, name string) bool {
	h := v.HostOrZero(name)
	return v.Admin.Clients.Patroni[name].Owed && !startedSinceChange(v, h, h.PatroniClient())
}

// wasReloaded holds when Patroni's file is up to date, and Patroni has been reloaded since or is
// not running.
func wasReloaded(name string, a plan.Refresh) plan.Condition {
	return func(v view.View) error {
		if err := guard.EndpointsCurrent(a)(v); err != nil {
			return err
		}
		if isReloadPending(v, name) && v.UnitRuns(name, v.HostOrZero(name).PatroniClient().Unit) {
			return fmt.Errorf("Patroni on %s has not been reloaded yet", name)
		}
		return nil
	}
}

// waitForPostgres returns a step that waits until PostgreSQL is seen to run as before. Patroni
// reads its file at the start of its next loop iteration, up to loop_wait later, and then
// contacts etcd.
func waitForPostgres(p health.PostgresView, told []string) plan.Step {
	return plan.Step{
		ID:       plan.StepCheckPostgres,
		Title:    "check that " + p.Name + " keeps running",
		Host:     told[len(told)-1],
		Until:    PostgresKeepsRunning(p, slices.Clone(told)),
		Patience: plan.Settling,
		Longer:   MaxPatroniSilence / 2,
	}.Reading(fact.OtherHosts(p.Hosts...))
}

// PostgresKeepsRunning holds when every Patroni that responded before still responds, with the same leader
// and timeline, and has reached etcd since it was reloaded. The baseline is the leader just
// before the first reload, because no reload can have caused an earlier change.
func PostgresKeepsRunning(was health.PostgresView, told []string) plan.Condition {
	return func(v view.View) error {
		was, is := was, health.PostgresState(v, was.Name)
		for _, h := range told {
			if at := v.Admin.Clients.Patroni[h]; at.ReloadedAt.After(was.ObservedAt) {
				was.Leader, was.Timeline = at.Leader, at.Timeline
				break
			}
		}
		if was.Leader != "" && is.Leader != was.Leader {
			return fmt.Errorf("%s was the leader of %s; now the leader is %s",
				was.Leader, was.Name, textfmt.OrNone(is.Leader))
		}
		for _, h := range was.Hosts {
			if _, ok := was.Reports[h]; !ok {
				continue // it did not respond before, so there is nothing to compare
			}
			if err := is.Unresponsive[h]; err != nil {
				return err
			}
			m, hv := is.Reports[h], v.HostOrZero(h)
			clock := hv.Facts.Clock
			switch {
			case !is.States[h].IsConfirmed && was.States[h].IsConfirmed:
				return fmt.Errorf("PostgreSQL on %s is %s", h, is.States[h].Describe())
			case m.Unlocked && !was.Reports[h].Unlocked, m.Failsafe && !was.Reports[h].Failsafe:
				return fmt.Errorf("Patroni on %s no longer sees the leader key of %s in etcd", h, was.Name)
			case was.Timeline != 0 && m.Timeline != 0 && m.Timeline != was.Timeline && m.Timeline != was.Reports[h].Timeline:
				return fmt.Errorf("PostgreSQL on %s is on timeline %d, %s was on %d",
					h, m.Timeline, was.Name, was.Timeline)
			case !m.Fresh(clock, MaxPatroniSilence):
				return fmt.Errorf("Patroni on %s last reached etcd %v ago", h, clock.Sub(m.LastSeen).Round(time.Second))
			case !slices.Contains(told, h):
				continue
			}
			reload := v.Admin.Clients.Patroni[h]
			if startedSinceChange(v, hv, hv.PatroniClient()) && reload.Owed {
				continue // it needed no reload
			}
			if reload.Owed || reload.ReloadedAt.IsZero() {
				return fmt.Errorf("Patroni on %s has not been reloaded yet", h)
			}
			if !reload.Applied && !m.LastSeen.IsZero() && !health.ReloadApplied(v, hv, m, reload.ReloadedAt) {
				return fmt.Errorf("Patroni on %s has not contacted etcd since it was reloaded", h)
			}
		}
		return nil
	}
}

// PostgresHealthy checks that the PostgreSQL cluster has a leader and can reach etcd. Only then
// can a later check show whether the run did harm.
func PostgresHealthy(p health.PostgresView) plan.Safeguard {
	return plan.Waivable(plan.Safeguard{
		Name:       safeguard.PostgresSound,
		Show:       show.Patronictl("list", func(v view.View) show.Patroni { return show.PatroniOn(v, p.Hosts...) }),
		WaitsUpTo:  plan.Settling,
		OtherHosts: p.Hosts,
		Holds: func(v view.View) error {
			now := health.PostgresState(v, p.Name)
			if now.Problem == "" {
				return nil
			}
			return &plan.Refusal{
				Host:   p.Hosts[len(p.Hosts)-1],
				Found:  now.Problem,
				Needed: "a PostgreSQL leader that holds its leader key in etcd",
				Hint:   advice.Say("repair the PostgreSQL cluster first"),
			}
		},
	})
}

// PatroniInstanceName returns the name of the instance on a host, for messages.
func PatroniInstanceName(v view.View, h string) string {
	_, name := v.PatroniInstanceOn(h)
	return cmp.Or(name, h)
}

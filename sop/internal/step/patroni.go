package step

//lint:file-ignore ST1005 errors may begin with the name Patroni

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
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
		if h == p.Leader && len(reloaded) > 0 { // check the replicas before the primary is updated
			r.add(view.PatroniConf, reloaded, waitForPostgres(p, reloaded))
			checked = len(reloaded)
		}
		r.add(view.PatroniConf, []string{h}, refreshStep(a))
		was, stale := v.Admin.Clients.Patroni[h], guard.EndpointsCurrent(a)(v) != nil
		switch {
		case !v.UnitRuns(h, v.HostOrZero(h).PatroniClient().Unit) && !mayStartPatroni:
			continue // it reads its file when it starts
		case stale || isReloadPending(v, h):
			r.add(view.PatroniConf, []string{h}, plan.Step{
				ID:    plan.StepReloadPatroni,
				Title: "reload Patroni",
				Host:  h,
				Act:   plan.TellPatroni{Host: h},
				Until: wasReloaded(h, a),
				Needs: []plan.Safeguard{PostgresHealthy(p)},
			}.Reading(fact.OtherHosts(p.Hosts...)))
			r.Needs = append(r.Needs, PostgresHealthy(p))
			r.warn(view.PatroniConf, h, ReloadWarnings(v, h)...)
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

// startedSinceChange reports whether a client runs, and has started since its file last changed.
func startedSinceChange(h view.HostView, c clients.Client) bool {
	u, f := h.Facts.Units[c.Unit], h.Facts.Files[c.Path]
	return u.Runs() && !f.Changed.IsZero() && u.Since.After(f.Changed)
}

// isReloadPending reports whether etcdrill has edited Patroni's file, and Patroni has neither
// been reloaded nor started since.
func isReloadPending(v view.View, name string) bool {
	h := v.HostOrZero(name)
	return v.Admin.Clients.Patroni[name].Owed && !startedSinceChange(h, h.PatroniClient())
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
			if startedSinceChange(hv, hv.PatroniClient()) && reload.Owed {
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
// can a later check show whether a reload or restart did harm.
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

// ReloadWarnings returns a warning about what a reload would activate besides etcdrill's edit, as far
// as that can be known. It returns nil if no difference is known, if a reload is already pending,
// or if the file has not changed since etcdrill last reloaded Patroni.
func ReloadWarnings(v view.View, name string) []advice.Note {
	h := v.HostOrZero(name)
	content := h.Facts.Files[h.PatroniClient().Path].Content
	sum := sha256.Sum256(content)
	was := v.Admin.Clients.Patroni[name]
	if was.Owed || was.Sum == hex.EncodeToString(sum[:]) {
		return nil
	}
	var seen []string
	m, err := v.PatroniStatusOn(name)
	f := h.ManagedPatroni()
	if err == nil {
		c, _ := dcs.ParseCluster(h.Facts.HTTP[v.PatroniRESTURL(h, "cluster")].Body)
		differs := func(what, file, runs string) {
			if file != "" && runs != "" && file != runs {
				seen = append(seen, fmt.Sprintf("%s is %s in the file and %s in the running Patroni", what, file, runs))
			}
		}
		differs("scope", f.Scope, m.Scope)
		differs("name", f.Name, m.Name)
		for _, l := range c.Members {
			if l.Name == m.Name && l.Name != "" {
				host, _, _ := net.SplitHostPort(f.PostgresConnect)
				differs("postgresql.connect_address", host, l.Host)
			}
		}
		if len(m.Pending) > 0 {
			seen = append(seen, "PostgreSQL has a pending restart for "+strings.Join(m.Pending, ", "))
		}
	}
	if len(seen) == 0 {
		return nil
	}
	return []advice.Note{advice.NoteOn(name, "reloading Patroni on %s also activates the other changes in %s. "+
		"Known differences: %s", name, h.PatroniClient().Path, strings.Join(seen, "; "))}
}

// PatroniInstanceName returns the name of the instance on a host, for messages.
func PatroniInstanceName(v view.View, h string) string {
	_, name := v.PatroniInstanceOn(h)
	return cmp.Or(name, h)
}

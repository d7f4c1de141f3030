package diagnose

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/clients"
	"github.com/etcdrill/etcdrill/sop/internal/recovery"
	"github.com/etcdrill/etcdrill/sop/status/diagnose/clientadvice"
	"github.com/etcdrill/etcdrill/sop/view"
)

func dependentUnitRules() []Rule {
	return []Rule{{
		ID:       "patroni-cannot-start",
		Severity: advice.SeverityWarning,
		Cause:    advice.KnownCause("systemd does not start a unit without the units that it requires."),
		detect:   patronisThatCannotStart,
	}, {
		ID:       "unit-depends-on-etcd",
		Severity: advice.SeverityInfo,
		Cause: advice.KnownCause("systemd stops Patroni, PostgreSQL or vip-manager whenever etcd stops or " +
			"restarts on the same host."),
		detect: unitsThatDependOnEtcd,
	}, {
		ID:       "client-stopped",
		Severity: advice.SeverityInfo,
		Cause: advice.KnownCause("An enabled Patroni or vip-manager was stopped, " +
			"by a person or together with another unit."),
		detect: stoppedClients,
	}}
}

func unitsThatDependOnEtcd(v view.View) (all []advice.Finding) {
	matters := func(u guard.DependentUnit) bool { return u.Role != guard.RunsOther && (u.Runs || u.Enabled) }
	var notes []advice.Note
	for _, h := range v.Wanted.Hosts {
		for _, d := range guard.DependenciesOn(v, h.Name) {
			if units := d.Names(matters); len(units) > 0 {
				notes = append(notes, advice.NoteOn(h.Name, "%s, so %s stops whenever etcd stops or restarts there; "+
					"change that to Wants= in %s", d, strings.Join(units, ", "), d.File))
			}
		}
	}
	for _, text := range advice.NoteTexts(notes) {
		all = append(all, advice.Finding{Message: text, Advice: advice.Steps{advice.Say("Then run systemctl daemon-reload.")}})
	}
	return all
}

// patronisThatCannotStart finds the enabled Patronis that require a unit which cannot start.
func patronisThatCannotStart(v view.View) (all []advice.Finding) {
	for _, h := range v.Hosts {
		for _, i := range h.PatroniInstances() {
			if h.Facts.Units[i.Unit].Enabled != "enabled" {
				continue
			}
			for _, required := range i.RequiredUnits(h.Facts) {
				if why := whyUnitCannotStart(v, h, required); why != "" {
					all = append(all, blockedPatroni(v, h, i, required, why))
				}
			}
		}
	}
	return all
}

func whyUnitCannotStart(v view.View, h view.HostView, name string) string {
	unit := h.Facts.Units[name]
	isRetiredEtcd := name == v.UnitName(h.Name) && !unit.Runs() && unit.Enabled != "enabled"
	_, isWanted := v.Wanted.Host(h.Name)
	switch {
	case unit.Load == "not-found":
		return "does not exist"
	case unit.Load == "masked":
		return "is masked"
	case isRetiredEtcd && !isWanted:
		return "is stopped, and has no member of this cluster"
	}
	return ""
}

func blockedPatroni(v view.View, h view.HostView, i clients.PatroniInstance, required, why string) advice.Finding {
	runs := h.Facts.Units[i.Unit].Runs()
	state := "cannot start"
	if runs {
		state = "runs, but cannot start again"
	}
	f := advice.Finding{
		Host:    h.Name,
		Message: fmt.Sprintf("Patroni on %s %s: %s requires %s, which %s", h.Name, state, i.Unit, required, why),
	}
	blocking := slices.DeleteFunc(guard.DependenciesOnUnit(h, required), func(d guard.Dependency) bool {
		return !d.Reaches(i.Unit)
	})
	f.Advise(guard.FixDependencies(blocking).AsSentence())
	if !runs {
		start := advice.Do(recovery.StartPatroni(v, recovery.ReadInstance(v, h, i), host.Start)).Afterwards()
		pg, _ := v.Wanted.PostgresOn(h.Name)
		if health.PostgresState(v, pg.Cluster).Leader == "" {
			start = start.OnlyIf("no other instance has newer rows")
		}
		f.Advise(start)
	}
	return f
}

// stoppedClients finds the enabled units that are stopped while their cluster has a running primary. Without
// one, the order of the starts matters, and other rules have the advice.
func stoppedClients(v view.View) (all []advice.Finding) {
	for _, pg := range v.Wanted.Postgres {
		h := v.HostOrZero(pg.Host)
		for _, c := range clientadvice.StartedClients(h) {
			unit := h.Facts.Units[c.Unit]
			isManaged := c == h.ManagedClient(c.Kind)
			isStopped := unit.Enabled == "enabled" && unit.Active == "inactive"
			if !v.Linear || !isManaged || !isStopped || view.FenceOf(h, c.Unit).Stopped {
				continue
			}
			cluster := health.PostgresState(v, pg.Cluster)
			isBlocked := func(required string) bool { return whyUnitCannotStart(v, h, required) != "" }
			if !cluster.States[cluster.Leader].Leads() || slices.ContainsFunc(c.RequiredUnits(h.Facts), isBlocked) {
				continue
			}
			if c.Kind == clients.Patroni && startMayRemoveRows(v, recovery.ReadInstance(v, h, c.Patroni(h.Facts))) {
				continue // silentPatroniRules say how to start it
			}
			f := advice.Finding{Host: h.Name, Message: fmt.Sprintf("%s on %s is enabled but stopped, so that host "+
				"is not ready for a failover; unless that is intended, start the unit", c.Unit, h.Name)}
			f.Instruct("Its journal says when it was stopped.")
			all = append(all, f)
		}
	}
	return all
}

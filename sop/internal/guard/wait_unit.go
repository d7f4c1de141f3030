package guard

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/internal/servicelog"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// votersUpFor holds when the etcd process of every available voter has run for at least d.
func votersUpFor(d time.Duration) plan.Condition {
	return func(v view.View) error {
		for _, m := range v.LivingVoters() {
			name := v.HostOf(m)
			if up, known := plan.EtcdUptime(v, name); known && up < d {
				return fmt.Errorf("etcd on %s started at %s, "+
					"and etcd accepts a membership change only after all voters have been connected for %v",
					name, v.Taken.Add(-up).Format(time.TimeOnly), plan.HealthInterval)
			}
		}
		return nil
	}
}

// UnitRanFor holds when etcd on a host has run for at least d, the soak time.
func UnitRanFor(name string, d time.Duration) plan.Condition {
	return func(v view.View) error {
		if d <= 0 {
			return nil
		}
		up, ok := plan.EtcdUptime(v, name)
		if !ok {
			return fmt.Errorf("etcd on %s is not running", name)
		}
		if up < d {
			return fmt.Errorf("soak time: etcd on %s has run for %v of %v", name, up.Round(time.Second), d)
		}
		return nil
	}
}

// UnitStartedAfter holds when etcd on a host was started after t, and no other process serves in its place.
func UnitStartedAfter(name string, t time.Time) plan.Condition {
	return OnHost(name, func(v view.View, h host.Facts) error {
		u := h.Units[v.UnitName(name)]
		hv, _ := v.Host(name)
		if u.PID == 0 || !u.Since.Add(-hv.Skew).After(t) {
			err := fmt.Errorf("etcd on %s has not been restarted since %s", name, t.Format(time.TimeOnly))
			if u.Sub == "auto-restart" { // a failed unit may have its restart queued
				return withExit(v, name, err)
			}
			return err
		}
		return NotOutsideUnit(name)(v)
	})
}

// UnitRunning holds when the unit is running or is about to start.
func UnitRunning(name string) plan.Condition {
	return OnHost(name, func(v view.View, facts host.Facts) error {
		if u := facts.Units[v.UnitName(name)]; !u.Runs() {
			return fmt.Errorf("%s on %s is %s (%s)%s", v.UnitName(name), name, u.Active, u.Sub, ExitStatusSuffix(u))
		}
		return nil
	})
}

// ExitStatusSuffix returns ", exit status N" to append to a message, or "" if the unit's exit status
// is 0.
func ExitStatusSuffix(u host.Unit) string {
	if u.Exit == 0 {
		return ""
	}
	if failure, isOfSystemd := servicelog.StartFailureOf(u.Exit); isOfSystemd {
		return fmt.Sprintf(", exit status %d: systemd cannot apply %s", u.Exit, failure.Directive)
	}
	return fmt.Sprintf(", exit status %d", u.Exit)
}

// UnitStopped holds when the unit has no process and systemd will not start one.
func UnitStopped(name string) plan.Condition {
	return OnHost(name, func(v view.View, facts host.Facts) error {
		if u := facts.Units[v.UnitName(name)]; u.Runs() {
			return fmt.Errorf("%s on %s is %s", v.UnitName(name), name, u.Active)
		}
		return nil
	})
}

// UnitFileState holds when the unit file is in one of the wanted states, such as enabled, disabled
// or masked.
func UnitFileState(name string, want ...string) plan.Condition {
	return OnHost(name, func(v view.View, facts host.Facts) error {
		u := facts.Units[v.UnitName(name)]
		got := u.Enabled
		if u.Load == "masked" {
			got = "masked"
		}
		if !slices.Contains(want, got) {
			return fmt.Errorf("%s on %s is %q, not %s", v.UnitName(name), name, got, strings.Join(want, " or "))
		}
		return nil
	})
}

// UnitLoaded holds when systemd has loaded the current unit files.
func UnitLoaded(name string) plan.Condition {
	return OnHost(name, func(v view.View, facts host.Facts) error {
		if facts.Units[v.UnitName(name)].Stale {
			return fmt.Errorf("systemd on %s has not reloaded the changed unit", name)
		}
		return nil
	})
}

// UnitInstalled holds when a host needs no unit to be written: it has the template's, perhaps from
// a package. Without a template, an environment file is taken to be for the host's own unit.
func UnitInstalled(name string) plan.Condition {
	return OnHost(name, func(v view.View, facts host.Facts) error {
		in := view.InstallationOn(v, name)
		u, f := facts.Units[in.Unit], facts.Files[in.UnitPath()]
		if !f.Exists {
			f = facts.Files[u.Path]
		}
		hasTemplate := in.Template.Unit.Exists
		matchesTemplate := hasTemplate && bytes.Equal(f.Content, WantedUnit(in))
		isLoaded := f.Exists && u.Load == "loaded"
		anyUnitWillDo := !hasTemplate && in.Form == config.Env
		if matchesTemplate || (anyUnitWillDo && isLoaded) {
			return nil
		}
		return FileInstalled(plan.Install{
			Host: name,
			File: view.UnitFile,
			At:   v.CustomPath(name, view.UnitFile),
		})(v)
	})
}

// ConfigLoaded holds when etcd on a host started after the last change to its configuration.
// So a resumed run restarts a member again if its etcd.conf was changed in between. Both times
// are by the host's clock.
func ConfigLoaded(name string) plan.Condition {
	return OnHost(name, func(v view.View, _ host.Facts) error {
		if conf := v.LayoutOn(name).Conf; v.IsNewerThanProcess(name, conf) {
			return fmt.Errorf("%s on %s was changed since etcd started", conf, name)
		}
		return nil
	})
}

// SettingsLoaded is ConfigLoaded without etcdrill's own updates of the member list.
func SettingsLoaded(name string) plan.Condition {
	return func(v view.View) error {
		if v.HostOrZero(name).Reachable() && !v.ChangedSinceStart(name, v.LayoutOn(name).Conf) {
			return nil
		}
		return ConfigLoaded(name)(v)
	}
}

// NotMasked holds when etcd's unit on a host is not masked, so that systemd may start it.
func NotMasked(name string) plan.Condition {
	return OnHost(name, func(v view.View, facts host.Facts) error {
		if facts.Units[v.UnitName(name)].Load == "masked" {
			return fmt.Errorf("%s on %s is masked", v.UnitName(name), name)
		}
		return nil
	})
}

package step

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/fact"
	"github.com/etcdrill/etcdrill/sop/view"
)

// VIPRunningEndpoints returns the endpoint list that the vip-manager on a host runs with, as far as it is
// known. If two lists are possible, it returns their intersection. The only evidence is the
// record of etcdrill's own edits. A process that started before the first edit is assumed to
// have read the list that this edit found. If there are no edits, it is assumed to have read
// the current file. See vipEndpointsGuessed.
func VIPRunningEndpoints(v view.View, name string) []string {
	facts, err := view.HostFacts(v, name)
	if err != nil {
		return nil
	}
	u := facts.Units[plan.VIPManagerClient(v.HostOrZero(name)).Unit]
	edits := v.Admin.Clients.VIP[name]
	k := slices.IndexFunc(edits, func(e view.VIPEdit) bool { return e.PID != 0 && e.PID == u.PID && e.BootID == facts.BootID })
	_, now := vipConfig(v, name)
	switch {
	case len(edits) == 0:
		return now
	case k == 0:
		return edits[0].Before
	case k > 0: // it started between the previous edit and this one
		return commonEndpoints(edits[k-1].After, edits[k].Before)
	case startedSinceChange(v, v.HostOrZero(name), plan.VIPManagerClient(v.HostOrZero(name))):
		return now
	}
	return commonEndpoints(edits[len(edits)-1].After, now)
}

// vipEndpointsGuessed reports whether the result of VIPRunningEndpoints is only a guess: the file was changed
// externally after the process started, and its earlier content is unknown.
func vipEndpointsGuessed(v view.View, name string) bool {
	facts, err := view.HostFacts(v, name)
	if err != nil {
		return false
	}
	edits := v.Admin.Clients.VIP[name]
	if len(edits) == 0 {
		return plan.VIPFileChangedExternally(v.HostOrZero(name))
	}
	first, unit := edits[0], plan.VIPManagerClient(v.HostOrZero(name)).Unit
	isSameProcess := first.PID == facts.Units[unit].PID && first.BootID == facts.BootID
	return first.Unread && isSameProcess
}

// commonEndpoints returns the endpoints that are in both lists.
func commonEndpoints(a, b []string) []string {
	return slices.DeleteFunc(slices.Clone(a), func(e string) bool { return !config.MeetsCluster([]string{e}, b) })
}

// vipEndpointsAdequate holds when the list that vip-manager on a host runs with is adequate: it has two
// live voters, or one if the new list has only one. If asked is set, it must also equal the
// file's new list. A guessed list is adequate until a member is removed, because that member
// may be the last one in it. The condition also holds if vip-manager is not running, so that
// it is not started.
func vipEndpointsAdequate(a plan.Refresh, asked bool) plan.Condition {
	return func(v view.View) error {
		if !vipManagerRuns(v, a.Host) {
			return nil
		}
		runs, want := VIPRunningEndpoints(v, a.Host), plan.WantedEndpoints(a, v)
		if (asked || len(a.Without) > 0) && vipEndpointsGuessed(v, a.Host) {
			return fmt.Errorf("the endpoints that vip-manager on %s uses are unknown: "+
				"%s was changed outside etcdrill after it started",
				a.Host, plan.VIPManagerClient(v.HostOrZero(a.Host)).Path)
		}
		if n, least := plan.CountLiveVotersIn(v, runs, a.Without), min(2, len(want)); n < least {
			return fmt.Errorf("vip-manager on %s runs with %s, %d of which are available",
				a.Host, textfmt.OrNone(strings.Join(runs, ", ")), n)
		}
		if asked && !config.SameEndpoints(runs, want) {
			return fmt.Errorf("vip-manager on %s runs with %s", a.Host, textfmt.OrNone(strings.Join(runs, ", ")))
		}
		return nil
	}
}

// VIPOrder returns the hosts of a PostgreSQL cluster, with the host that holds the VIP last. If that
// is a replica, it comes first: it has to release the VIP before the leader takes it.
func VIPOrder(v view.View, p health.PostgresView) []string {
	rank := func(h string) int {
		switch ip, _ := vipConfig(v, h); {
		case !v.HasAddress(h, ip):
			return 0
		case p.Leader != "" && p.Leader != h && !view.IsLoopback(ip):
			return -1
		}
		return 1
	}
	order := slices.Clone(p.Hosts)
	slices.SortStableFunc(order, func(a, b string) int { return rank(a) - rank(b) })
	return order
}

// UnknownVIPRestart returns a placeholder for the restart of a running vip-manager whose file needs root.
func UnknownVIPRestart(v view.View, h string) []plan.Step {
	if !vipManagerRuns(v, h) {
		return nil
	}
	file := plan.VIPManagerClient(v.HostOrZero(h)).Path
	return plan.UnknownWithoutRoot(v, plan.StepRestartVIPManager, "restart vip-manager", h, file)
}

// unknownRestartFor is UnknownVIPRestart with the condition of vipEndpointsAdequate, if a list of the present
// voters would stay adequate.
func unknownRestartFor(v view.View, c plan.EndpointChange, h string) []plan.Step {
	steps := UnknownVIPRestart(v, h)
	staying := plan.CountLiveVotersIn(v, v.Endpoints(), c.Without)
	if c.RestartVIPManagers || c.NewCluster || c.AsWanted || staying < 2 {
		return steps
	}
	condition := "it runs with fewer than two live members in its list"
	if len(c.Without) > 0 {
		condition = "it is not known to run with two of the remaining members in its list"
	}
	for i := range steps {
		steps[i].OnlyIf = condition
	}
	return steps
}

// vipUpdate returns the updates of vip-manager's files in one PostgreSQL cluster.
func vipUpdate(v view.View, c plan.EndpointChange, p health.PostgresView) (r EndpointUpdate) {
	for _, h := range VIPOrder(v, p) {
		a := c.RefreshFor(h, plan.VIPManagerClient(v.HostOrZero(h)))
		if !r.include(v, a) {
			continue
		}
		r.add(view.VIPConf, []string{h}, refreshStep(a))
		if !vipManagerRuns(v, h) && !vipRestartUnfinished(v, h, p.Name) {
			continue
		}
		unchanged := c.NewCluster && config.SameEndpoints(VIPRunningEndpoints(v, h), plan.WantedEndpoints(a, v))
		isAdequate := vipEndpointsAdequate(a, c.RestartVIPManagers)(v) == nil
		isSettled := (isAdequate || unchanged) && !vipRestartUnfinished(v, h, p.Name)
		if isVIPFileHidden(v, h) {
			r.add(view.VIPConf, []string{h}, unknownRestartFor(v, c, h)...)
			continue
		}
		if isSettled {
			continue
		}
		r.Needs = append(r.Needs, VIPVersionSupported(h, p.Name), PostgresHealthy(p))
		r.add(view.VIPConf, []string{h}, vipRestartSteps(v, a, p, c.RestartVIPManagers)...)
		if ip, _ := vipConfig(v, h); v.HasAddress(h, ip) {
			r.warn(view.VIPConf, h, vipRestartWarning(p.Name, h, ip))
		}
		if vipEndpointsGuessed(v, h) {
			r.warnf(a, "%s on %s was changed outside etcdrill after vip-manager started: "+
				"the restart activates those changes too", plan.RefreshPath(a), h)
		}
	}
	return r
}

func vipRestartWarning(cluster, name, ip string) advice.Note {
	const summary = "vip-manager is restarted, and the VIP is down until it has reconnected to etcd"
	const format = "vip-manager on %s is restarted: the VIP %s is down until vip-manager has reconnected to etcd"
	return advice.NoteOn(name, format, name, ip).In(cluster).Routine(summary)
}

// lastVIPEdit returns etcdrill's last edit of vip-manager's file on a host, or the zero value.
func lastVIPEdit(v view.View, name string) view.VIPEdit {
	edits := v.Admin.Clients.VIP[name]
	if len(edits) == 0 {
		return view.VIPEdit{}
	}
	return edits[len(edits)-1]
}

// VIPRollbackList returns the endpoints that a rollback writes. If the file was edited several
// times under one process, that is the oldest of its former lists that has a live voter.
func VIPRollbackList(v view.View, name string) []string {
	last := lastVIPEdit(v, name)
	if last.Back { // the rollback was recorded, but perhaps not written
		return last.After
	}
	for _, edit := range v.Admin.Clients.VIP[name] {
		if edit.PID != 0 && edit.PID == last.PID && edit.BootID == last.BootID && !edit.Back && hasLiveVoter(v, name, edit.Before) {
			return edit.Before
		}
	}
	return last.Before
}

func hasLiveVoter(v view.View, name string, endpoints []string) bool {
	return slices.ContainsFunc(v.LivingVoters(), func(m view.Member) bool { return plan.ListsMember(v, endpoints, name, m) })
}

// hasUntestedEdit reports whether etcdrill has edited the file of a running vip-manager, and has not
// seen it work since. Only such an edit can be why it fails.
func hasUntestedEdit(v view.View, name string) bool {
	wasRunning := func(edit view.VIPEdit) bool { return edit.PID != 0 }
	return !v.Admin.Clients.VIPTested[name] && slices.ContainsFunc(v.Admin.Clients.VIP[name], wasRunning)
}

// HostsWithWorkingEdit returns the hosts whose vip-manager has started since an untested edit, and works.
func HostsWithWorkingEdit(v view.View) (hosts []string) {
	for _, pg := range v.Wanted.Postgres {
		edit, h := lastVIPEdit(v, pg.Host), v.HostOrZero(pg.Host)
		isSameProcess := edit.PID == vipManagerPID(v, pg.Host) && edit.BootID == h.Facts.BootID
		if !hasUntestedEdit(v, pg.Host) || isSameProcess {
			continue
		}
		// Without a leader or a valid file, the place of the VIP shows nothing.
		ip, _ := vipConfig(v, pg.Host)
		if ip != "" && health.PostgresState(v, pg.Cluster).Leader != "" && VIPHealthy(pg.Host, pg.Cluster)(v) == nil {
			hosts = append(hosts, pg.Host)
		}
	}
	return hosts
}

// vipRestartUnfinished reports whether there is an untested edit, vip-manager has failed or started
// recently, and VIPHealthy does not hold. A run that was interrupted in that state is resumed.
func vipRestartUnfinished(v view.View, name, cluster string) bool {
	if !hasUntestedEdit(v, name) || VIPHealthy(name, cluster)(v) == nil {
		return false
	}
	facts, err := view.HostFacts(v, name)
	if err != nil {
		return false
	}
	u := facts.Units[plan.VIPManagerClient(v.HostOrZero(name)).Unit]
	return u.Active == "failed" || u.Sub == "auto-restart" || !u.Since.IsZero() && facts.Clock.Sub(u.Since) < RecheckWindow
}

// RestartVIPManager returns the action that restarts the unit of the managed vip-manager on a host.
func RestartVIPManager(v view.View, h string) plan.Act {
	unit := plan.VIPManagerClient(v.HostOrZero(h)).Unit
	a := plan.On{Host: h, Act: host.Systemctl{Verb: host.Restart, Unit: unit}}
	if unit != config.VIPManagerUnit {
		return plan.RestartClient{On: a}
	}
	return a
}

// vipRestartSteps returns the steps that restart vip-manager, and that roll the edit back if the
// VIP does not come up.
func vipRestartSteps(v view.View, a plan.Refresh, p health.PostgresView, asked bool) []plan.Step {
	h := a.Host
	sound, restart := VIPHealthy(h, p.Name), RestartVIPManager(v, h)
	return []plan.Step{
		plan.Step{
			ID:    plan.StepRestartVIPManager,
			Title: "restart vip-manager",
			Host:  h,
			Act:   restart,
			Until: plan.All(guard.EndpointsCurrent(a), vipEndpointsAdequate(a, asked)),
			Needs: []plan.Safeguard{
				VIPVersionSupported(h, p.Name),
				VIPConfigValid(h),
				enoughLiveEndpoints(a),
				ClientCanConnect(a, true),
				vipManagerAccepted(h),
				PostgresHealthy(p),
			},
		}.Reading(fact.OtherHosts(p.Hosts...), fact.VIPManagerProbes),
		plan.Step{
			ID:       plan.StepWaitVIP,
			Title:    "wait for the VIP",
			Host:     h,
			Until:    plan.AnyOf(vipExitedOrTimedOut(h), sound),
			Patience: plan.Settling,
			Longer:   VIPTimeout,
		}.Reading(fact.OtherHosts(p.Hosts...)),
		plan.Step{
			ID:    plan.StepRollBackVIPManager,
			Title: "roll back the endpoints if the VIP stays down",
			Host:  h,
			Act:   plan.PutBack{Host: h},
			Until: plan.AnyOf(sound, vipFileRolledBack(h), vipUnaffectedByEdit(h)),
		}.Reading(fact.OtherHosts(p.Hosts...)),
		plan.Step{
			ID:    plan.StepRestartAfterRollback,
			Title: "restart vip-manager if rolled back",
			Host:  h,
			Act:   restart,
			Until: plan.AnyOf(sound, vipRollbackLoaded(h), vipUnaffectedByEdit(h)),
		}.Reading(fact.OtherHosts(p.Hosts...)),
		plan.Step{
			ID:    plan.StepCheckVIP,
			Title: "check that the VIP is up with the new endpoints",
			Host:  h,
			Until: plan.All(vipEditKept(a), sound),
		}.Reading(fact.OtherHosts(p.Hosts...)),
	}
}

// vipUnaffectedByEdit holds when a rollback cannot bring the VIP back: there is no untested edit,
// the old list has no live voter, or vip-manager has run with the edit for a long time. A restore
// plans the restart while no member is running, and no longer needs it once they are.
func vipUnaffectedByEdit(name string) plan.Condition {
	return func(v view.View) error {
		facts, err := view.HostFacts(v, name)
		if err != nil {
			return err
		}
		canRollBack := hasUntestedEdit(v, name) && hasLiveVoter(v, name, VIPRollbackList(v, name))
		u := facts.Units[plan.VIPManagerClient(v.HostOrZero(name)).Unit]
		if canRollBack && (!u.Runs() || facts.Clock.Sub(u.Since) < RecheckWindow) {
			return fmt.Errorf("vip-manager on %s has not run with the updated endpoints for long enough", name)
		}
		return nil
	}
}

// vipExitedOrTimedOut holds when vip-manager has exited, or has run for VIPTimeout. If it was not
// started for an edit by etcdrill, its uptime means nothing, and the step waits for its full
// timeout.
func vipExitedOrTimedOut(name string) plan.Condition {
	return func(v view.View) error {
		facts, err := view.HostFacts(v, name)
		if err != nil {
			return err
		}
		u := facts.Units[plan.VIPManagerClient(v.HostOrZero(name)).Unit]
		if u.PID == 0 || u.Active != "active" {
			return nil
		}
		if up := facts.Clock.Sub(u.Since); up < VIPTimeout {
			return fmt.Errorf("vip-manager on %s has run for %v of %v", name, up.Round(time.Second), VIPTimeout)
		}
		if vipUnaffectedByEdit(name)(v) == nil {
			return fmt.Errorf("vip-manager on %s may still bring the VIP up", name)
		}
		return nil
	}
}

// vipFileRolledBack holds when the file has been rolled back to the list from before the last edit.
func vipFileRolledBack(name string) plan.Condition {
	return func(v view.View) error {
		edit := lastVIPEdit(v, name)
		_, now := vipConfig(v, name)
		if !edit.Back || !config.SameEndpoints(now, edit.After) {
			return fmt.Errorf("%s on %s has the new endpoints",
				plan.VIPManagerClient(v.HostOrZero(name)).Path, name)
		}
		return nil
	}
}

// vipRollbackLoaded holds when the running vip-manager has read the rolled-back list.
func vipRollbackLoaded(name string) plan.Condition {
	return func(v view.View) error {
		if err := vipFileRolledBack(name)(v); err != nil {
			return err
		}
		_, now := vipConfig(v, name)
		if !vipManagerRuns(v, name) || !config.SameEndpoints(VIPRunningEndpoints(v, name), now) {
			return fmt.Errorf("vip-manager on %s is not running with the old endpoints", name)
		}
		return nil
	}
}

// vipEditKept holds when the file is up to date and was not rolled back.
func vipEditKept(a plan.Refresh) plan.Condition {
	return func(v view.View) error {
		if vipFileRolledBack(a.Host)(v) == nil {
			return fmt.Errorf("vip-manager on %s was rolled back to its old endpoints: with the new ones, "+
				"the VIP did not come up on the leader",
				a.Host)
		}
		return guard.EndpointsCurrent(a)(v)
	}
}

// vipManagerRuns reports whether the unit of vip-manager runs on a host.
func vipManagerRuns(v view.View, name string) bool {
	return v.UnitRuns(name, plan.VIPManagerClient(v.HostOrZero(name)).Unit)
}

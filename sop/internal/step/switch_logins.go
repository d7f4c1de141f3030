package step

//lint:file-ignore ST1005 errors may begin with the name Patroni

import (
	"fmt"
	"path"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/clients"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/dcs"
	"github.com/etcdrill/etcdrill/sop/internal/recovery"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/fact"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A LoginSwitch moves some clients from one valid login to another.
type LoginSwitch struct {
	Clients []plan.ClientCredentials
	User    string // it has the wanted password by then
}

// Hosts returns the hosts of the clients.
func (s LoginSwitch) Hosts() (hosts []string) {
	for _, c := range s.Clients {
		hosts = append(hosts, c.Host)
	}
	slices.Sort(hosts)
	return slices.Compact(hosts)
}

// Update returns the steps. In each PostgreSQL cluster, the replicas come first and the holder of the VIP last.
func (s LoginSwitch) Update(v view.View) (all EndpointUpdate) {
	rest := s.Clients
	for _, p := range s.clusters(v) {
		var r EndpointUpdate
		s.switchPatronis(&r, v, p)
		s.switchVIPManagers(&r, v, p)
		all.merge(r.forPostgres(p.Name))
		rest = slices.DeleteFunc(slices.Clone(rest), func(c plan.ClientCredentials) bool { return slices.Contains(p.Hosts, c.Host) })
	}
	for _, c := range rest {
		all.add(plan.ClientFileKinds[c.Client.Kind], []string{c.Host}, s.write(c))
	}
	return all
}

func (s LoginSwitch) clusters(v view.View) (all []health.PostgresView) {
	for _, cluster := range PostgresClusters(v) {
		hasClient := func(c plan.ClientCredentials) bool {
			pg, _ := v.Wanted.PostgresOn(c.Host)
			return pg.Cluster == cluster
		}
		if slices.ContainsFunc(s.Clients, hasClient) {
			all = append(all, health.PostgresState(v, cluster))
		}
	}
	return all
}

func (s LoginSwitch) on(name string, kind clients.Kind) []plan.ClientCredentials {
	return slices.DeleteFunc(slices.Clone(s.Clients), func(c plan.ClientCredentials) bool {
		return c.Host != name || c.Client.Kind != kind
	})
}

func (s LoginSwitch) switchPatronis(r *EndpointUpdate, v view.View, p health.PostgresView) {
	var reloaded, unchecked []string
	check := func() {
		if len(unchecked) > 0 {
			wait := waitForPostgres(p, reloaded)
			wait.Until = s.patronisHaveSwitched(p, slices.Clone(reloaded))
			r.add(view.PatroniConf, unchecked, wait)
		}
		unchecked = nil
	}
	for _, h := range p.Hosts {
		if h == p.Leader {
			check()
		}
		for _, c := range s.on(h, clients.Patroni) {
			r.add(view.PatroniConf, []string{h}, s.write(c))
			if !v.HostOrZero(h).RunsClient(c.Client) {
				continue
			}
			reload := reloadForLogin(c, p, PostgresHealthy(p))
			reload.Until = s.isLoadedBy(c)
			r.addPlannedReload(v, reload)
			reloaded = append(reloaded, h)
			unchecked = append(unchecked, h)
		}
	}
	check()
	if len(reloaded) > 0 {
		r.Needs = append(r.Needs, PostgresHealthy(p))
	}
}

func (s LoginSwitch) switchVIPManagers(r *EndpointUpdate, v view.View, p health.PostgresView) {
	for _, h := range VIPOrder(v, p) {
		for _, c := range s.on(h, clients.VIPManager) {
			r.add(view.VIPConf, []string{h}, s.write(c))
			if !v.HostOrZero(h).RunsClient(c.Client) {
				continue
			}
			r.Needs = append(r.Needs, VIPVersionSupported(h, p.Name), VIPConfigValid(h))
			r.add(view.VIPConf, []string{h}, restartForLogin(v, c, p, s.isLoadedBy(c))...)
			if ip, _ := vipConfig(v, h); v.HasAddress(h, ip) {
				r.warn(view.VIPConf, h, vipRestartWarning(p.Name, h, ip))
			}
		}
	}
}

func (s LoginSwitch) edit(c plan.ClientCredentials) plan.ReplaceLogin {
	return plan.ReplaceLogin{Host: c.Host, Path: c.Path, User: s.User}
}

// isWritten is false until etcd accepts the login, because until then the file has to get another one first.
func (s LoginSwitch) isWritten(c plan.ClientCredentials) plan.Condition {
	return plan.All(HasWantedPassword(s.User), s.edit(c).Holds)
}

func (s LoginSwitch) write(c plan.ClientCredentials) plan.Step {
	return plan.Step{
		ID:    plan.StepWriteClientLogin,
		Title: "log in as " + s.User + " in " + path.Base(c.Path),
		Host:  c.Host,
		Act:   s.edit(c),
		Until: s.isWritten(c),
	}
}

func (s LoginSwitch) isLoadedBy(c plan.ClientCredentials) plan.Condition {
	return plan.All(s.isWritten(c), loginIsLoaded(c), func(v view.View) error {
		h := v.HostOrZero(c.Host)
		if c.Client == h.PatroniClient() && h.RunsClient(c.Client) && isReloadPending(v, c.Host) {
			return fmt.Errorf("the reload of Patroni on %s is pending", c.Host)
		}
		return nil
	})
}

// patronisHaveSwitched holds when the Patronis on some hosts have carried out their reloads, and PostgreSQL runs as before.
func (s LoginSwitch) patronisHaveSwitched(p health.PostgresView, hosts []string) plan.Condition {
	return func(v view.View) error {
		var told []string
		for _, name := range hosts {
			for _, c := range s.on(name, clients.Patroni) {
				if err := s.isInUseBy(v, c); err != nil {
					return err
				}
			}
			if h := v.HostOrZero(name); !startedSinceChange(v, h, h.PatroniClient()) {
				told = append(told, name)
			}
		}
		return PostgresKeepsRunning(p, told)(v)
	}
}

// isInUseBy returns nil if a client uses the new login from now on, whether it runs or is started later.
func (s LoginSwitch) isInUseBy(v view.View, c plan.ClientCredentials) error {
	if err := s.isLoadedBy(c)(v); err != nil {
		return err
	}
	h := v.HostOrZero(c.Host)
	if !h.RunsClient(c.Client) || startedSinceChange(v, h, c.Client) {
		return nil
	}
	if c.Client != h.PatroniClient() {
		return fmt.Errorf("the client with %s on %s has not been restarted", c.Path, c.Host)
	}
	return patroniHasLooped(v, c.Host, v.Admin.Clients.Patroni[c.Host].ReloadedAt)
}

func patroniHasLooped(v view.View, name string, since time.Time) error {
	m, err := v.PatroniStatusOn(name)
	if err != nil {
		return err
	}
	if !health.ReloadApplied(v, v.HostOrZero(name), m, since) {
		return fmt.Errorf("waiting for Patroni on %s to contact etcd again", name)
	}
	return nil
}

// IsComplete holds when no known client of the account uses another login. That includes one that has
// been started or configured since the plan was made.
func (s LoginSwitch) IsComplete(v view.View) error {
	for _, c := range slices.Concat(s.Clients, plan.AccountOf(v, s.User).Clients) {
		if err := s.isInUseBy(v, c); err != nil {
			return err
		}
	}
	return nil
}

// Pause returns the steps that pause the clients' Patronis, and those that test their logins and resume them. A paused
// Patroni that is locked out keeps its primary. The needs refuse a scope that could not be resumed.
// Pause leaves out a scope that is paused already, by a user or by an earlier run.
func (s LoginSwitch) Pause(v view.View) (pause, resume []plan.Step, needs []plan.Safeguard) {
	if !v.ReadsPostgresData {
		return nil, nil, nil
	}
	target := string(advice.TargetEnableAuth)
	switches := func(i recovery.Instance) bool { return i.Answers() && len(s.on(i.Host, clients.Patroni)) > 0 }
	for _, scope := range recovery.ScopesInUse(v) {
		if !slices.ContainsFunc(scope.Instances, switches) {
			continue
		}
		live, _ := recovery.LiveScope(v, scope.Prefix)
		if r := scope.PauseOnRequest(v); r.Precaution == recovery.PauseFirst {
			paused := pausedScope{Scope: scope, target: target, hosts: scope.Hosts(v), unpausedRevision: &live.ConfigRevision}
			canResume := recovery.SafeguardsIfPaused(scope.Prefix, target)
			needs = append(needs, canResume...)
			first := WithSafeguards(PauseForRepair(v, r, target), canResume...)
			pause = append(pause, paused.inLane(v, first, WaitForPause(v, scope))...)
			resume = append(resume, paused.inLane(v, s.waitForWrites(v, scope), paused.waitForLeader(v), paused.resume())...)
		}
	}
	return pause, resume, needs
}

// waitForWrites waits until each Patroni that answers now has rewritten the member key that the change of password has
// marked. It gives up before the leader key of a Patroni that is locked out expires, if it can.
func (s LoginSwitch) waitForWrites(planned view.View, scope recovery.Scope) plan.Step {
	user := plan.PermanentUser(s.User)
	return plan.Step{
		ID:    plan.StepCheckPostgres,
		Title: "wait until each Patroni of " + scope.Name() + " has written to etcd",
		Until: plan.All(HasWantedPassword(user), func(v view.View) error {
			marked := v.Admin.Clients.LoginEnded
			live, exists := view.LiveScopeOf(v, scope.Prefix)
			if !exists || !marked.After(planned.Taken) || v.MembersQueriedAt.Before(marked) {
				return recovery.ErrKeysUnread
			}
			for _, i := range scope.Instances {
				value, hasKey := live.Keys["members/"+i.Name]
				if i.Answers() && (!hasKey || dcs.IsMarked(value)) {
					return fmt.Errorf("Patroni of %s has not written its member key since the old password has ended", i)
				}
			}
			return nil
		}),
		Patience: plan.Looking,
		Longer:   scope.Timing(planned).LoopWait * 3 / 2,
	}.Reading(fact.MembersAgain)
}

// ForLockedOutPatronis returns the steps that give only the Patronis the login. They need no healthy PostgreSQL.
func (s LoginSwitch) ForLockedOutPatronis(v view.View) (steps []plan.Step) {
	for _, p := range s.clusters(v) {
		for _, h := range slices.Backward(p.Hosts) {
			for _, c := range s.on(h, clients.Patroni) {
				steps = append(steps, s.write(c))
				if v.HostOrZero(h).RunsClient(c.Client) {
					reload := reloadForLogin(c, p)
					reload.Until = s.isLoadedBy(c)
					steps = append(steps, reload)
				}
			}
		}
	}
	return steps
}

// Checks wait until each Patroni has done without the login that the clients have left, once hasEnded holds.
// Until then it has used the token of that login, so no earlier check shows which login it has.
func (s LoginSwitch) Checks(v view.View, hasEnded plan.Condition) (steps []plan.Step) {
	for _, p := range s.clusters(v) {
		haveLooped := func(v view.View) error {
			for _, name := range p.Hosts {
				if _, answered := p.Reports[name]; !answered {
					continue
				}
				if err := patroniHasLooped(v, name, v.Admin.Clients.LoginEnded); err != nil {
					return err
				}
			}
			return nil
		}
		if len(p.Reports) > 0 {
			wait := waitForPostgres(p, p.Hosts)
			wait.Until = plan.All(hasEnded, haveLooped, PostgresKeepsRunning(p, nil))
			wait.PostgresCluster = p.Name
			steps = append(steps, wait.Reading(fact.MembersAgain))
		}
	}
	return steps
}

// HasWantedPassword holds when etcd has accepted the wanted password for a user.
func HasWantedPassword(user string) plan.Condition {
	return func(v view.View) error {
		if !v.HasWantedPassword(user) {
			return fmt.Errorf("etcd has not accepted the password in %s for the user %s", plan.PasswordVariable(user), user)
		}
		return nil
	}
}

// UpdatePatronictls returns the steps that give an account's password to patronictl.
func UpdatePatronictls(a plan.Account) (steps []plan.Step) {
	for _, c := range a.Patronictls {
		if a.Password == "" || !a.IsOutdated(c) {
			continue
		}
		edit := plan.ReplaceLogin{Host: c.Host, Path: c.Path, User: a.User}
		steps = append(steps, plan.Step{
			ID:    plan.StepWriteClientLogin,
			Title: "update the password in " + path.Base(c.Path),
			Host:  c.Host,
			Act:   edit,
			Until: edit.Holds,
		})
	}
	return steps
}

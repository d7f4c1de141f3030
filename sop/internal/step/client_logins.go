package step

import (
	"errors"
	"fmt"
	"path"
	"slices"

	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/clients"
	"github.com/etcdrill/etcdrill/sop/internal/recovery"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/fact"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A login does no harm while authentication is off, and a client uses it as soon as etcd asks for one. So
// the clients get their logins first, and keep them after a rollback. Patroni loads a login at a reload, and
// vip-manager at its start.

// GiveClientsLogins returns the steps that write the missing logins, and make the clients load theirs. If
// authentication is on already, a cluster may have no primary yet. The steps that need one are then in later.
func GiveClientsLogins(v view.View) (first, later EndpointUpdate) {
	for _, cluster := range PostgresClusters(v) {
		p := health.PostgresState(v, cluster)
		if !isAuthOn(v) {
			first.merge(preparePatronis(v, p).forPostgres(cluster))
			first.merge(vipManagerLogins(v, p).forPostgres(cluster))
			continue
		}
		reloads, wait := letPatronisIn(v, p)
		first.merge(reloads.forPostgres(cluster))
		later.merge(wait.forPostgres(cluster))
		later.merge(vipManagerLogins(v, p).forPostgres(cluster))
	}
	return first, later
}

func isAuthOn(v view.View) bool {
	on, _ := v.AuthEnabled()
	return on
}

// preparePatronis reloads the replicas, checks them, and then does the same with the primary.
func preparePatronis(v view.View, p health.PostgresView) (r EndpointUpdate) {
	var reloaded []string
	checked := 0
	for _, h := range p.Hosts {
		if h == p.Leader && len(reloaded) > 0 {
			r.add(view.PatroniConf, reloaded, waitForPostgres(p, reloaded))
			checked = len(reloaded)
		}
		c, mustReload := r.writeLogins(v, h, clients.Patroni)
		if mustReload {
			r.addPlannedReload(v, reloadForLogin(c, p, PostgresHealthy(p)))
		}
		if mustReload || isReloadUnconfirmed(v, h) {
			reloaded = append(reloaded, h)
		}
	}
	if len(reloaded) > checked {
		r.add(view.PatroniConf, reloaded, waitForPostgres(p, reloaded))
	}
	return r
}

// isReloadUnconfirmed reports whether an interrupted run has reloaded a Patroni, and has not checked the result.
func isReloadUnconfirmed(v view.View, name string) bool {
	reload := v.Admin.Clients.Patroni[name]
	isRecent := v.Taken.Sub(reload.ReloadedAt) <= RecheckWindow
	return isRecent && !reload.Applied && !reload.Owed
}

// letPatronisIn is for a cluster that has authentication already. A primary that still runs gets in first, and
// takes its leader key again. Without one the order does not matter, because the run pauses the cluster.
func letPatronisIn(v view.View, p health.PostgresView) (r, wait EndpointUpdate) {
	var reloaded []string
	_, mustAwaitPrimary := p.Reports[p.Leader]
	for _, h := range slices.Backward(p.Hosts) {
		c, isUnloaded := r.writeLogins(v, h, clients.Patroni)
		if !isUnloaded {
			continue
		}
		works := !plan.LacksLogin(v, c) && !isReloadPending(v, h) && seesLeaderKey(v, p, h)
		if works {
			continue
		}
		if h != p.Leader && mustAwaitPrimary {
			r.add(view.PatroniConf, []string{p.Leader}, waitUntilPatroniIsIn(v, p, p.Leader))
			mustAwaitPrimary = false
		}
		r.add(view.PatroniConf, []string{h}, reloadForLogin(c, p))
		reloaded = append(reloaded, h)
	}
	if len(reloaded) == 0 {
		return r, wait
	}
	wait.add(view.PatroniConf, reloaded, plan.Step{
		ID:       plan.StepCheckPostgres,
		Title:    "wait until " + p.Name + " has a primary",
		Host:     reloaded[0],
		Until:    postgresUsesEtcd(p.Name),
		Patience: plan.Settling,
		Longer:   recovery.ReturnTimeOn(v, p.Hosts...),
	}.Reading(fact.OtherHosts(p.Hosts...)))
	return r, wait
}

func waitUntilPatroniIsIn(v view.View, p health.PostgresView, name string) plan.Step {
	return plan.Step{
		ID:    plan.StepCheckPostgres,
		Title: "wait until Patroni reaches etcd",
		Host:  name,
		Until: func(v view.View) error {
			m, err := v.PatroniStatusOn(name)
			if err != nil {
				return err
			}
			if !health.ReloadApplied(v, v.HostOrZero(name), m, v.Admin.Clients.Patroni[name].ReloadedAt) {
				return fmt.Errorf("etcd has not been contacted by Patroni on %s since its reload", name)
			}
			return nil
		},
		Patience: plan.Settling,
		Longer:   recovery.ReturnTimeOn(v, p.Hosts...),
	}.Reading(fact.OtherHosts(p.Hosts...))
}

func seesLeaderKey(v view.View, p health.PostgresView, name string) bool {
	m, answers := p.Reports[name]
	if !answers || m.Unlocked || m.Failsafe {
		return false
	}
	return m.Fresh(v.HostOrZero(name).Facts.Clock, MaxPatroniSilence)
}

func postgresUsesEtcd(cluster string) plan.Condition {
	return func(v view.View) error {
		p := health.PostgresState(v, cluster)
		if p.Problem != "" {
			return errors.New(p.Problem)
		}
		return checkPatronisReachEtcd(v, p)
	}
}

func reloadForLogin(c plan.ClientCredentials, p health.PostgresView, needs ...plan.Safeguard) plan.Step {
	return plan.Step{
		ID:    plan.StepReloadPatroni,
		Title: "reload Patroni",
		Host:  c.Host,
		Act:   plan.ReloadForLogin{TellPatroni: plan.TellPatroni{Host: c.Host}},
		Until: plan.All(hasLogin(c), loginIsLoaded(c)),
		Needs: needs,
	}.Reading(fact.OtherHosts(p.Hosts...))
}

// vipManagerLogins restarts the vip-manager that holds the VIP last.
func vipManagerLogins(v view.View, p health.PostgresView) (r EndpointUpdate) {
	for _, h := range VIPOrder(v, p) {
		if !isAuthOn(v) {
			r.add(view.VIPConf, []string{h}, UnknownVIPRestart(v, h)...)
		}
		c, isUnloaded := r.writeLogins(v, h, clients.VIPManager)
		if !isUnloaded {
			continue
		}
		lacksOnlyEndpoints := isAuthOn(v) && !plan.LacksLogin(v, c) && !vipEndpointsGuessed(v, h)
		if lacksOnlyEndpoints {
			continue
		}
		r.Needs = append(r.Needs, VIPVersionSupported(h, p.Name), VIPConfigValid(h))
		r.add(view.VIPConf, []string{h}, restartForLogin(v, c, p, plan.All(hasLogin(c), loginIsLoaded(c)))...)
		if ip, _ := vipConfig(v, h); v.HasAddress(h, ip) {
			r.warn(view.VIPConf, h, vipRestartWarning(p.Name, h, ip))
		}
	}
	return r
}

func restartForLogin(v view.View, c plan.ClientCredentials, p health.PostgresView, loaded plan.Condition) []plan.Step {
	h := c.Host
	file := plan.EndpointChange{}.RefreshFor(h, c.Client)
	return []plan.Step{
		plan.Step{
			ID:    plan.StepRestartVIPManager,
			Title: "restart vip-manager",
			Host:  h,
			Act:   RestartVIPManager(v, h),
			Until: loaded,
			Needs: []plan.Safeguard{VIPConfigValid(h), ClientCanConnect(file, true), vipManagerAccepted(h), PostgresHealthy(p)},
		}.Reading(fact.OtherHosts(p.Hosts...), fact.VIPManagerProbes),
		plan.Step{
			ID:       plan.StepWaitVIP,
			Title:    "wait for the VIP",
			Host:     h,
			Until:    plan.All(loaded, VIPHealthy(h, p.Name)),
			Patience: plan.Settling,
			Longer:   VIPTimeout,
		}.Reading(fact.OtherHosts(p.Hosts...)),
	}
}

// writeLogins adds the steps that write the missing logins of one kind of client on a host. It returns the
// client that then has to load its login, if there is one.
func (r *EndpointUpdate) writeLogins(v view.View, name string, kind clients.Kind) (toLoad plan.ClientCredentials, found bool) {
	h := v.HostOrZero(name)
	for _, c := range plan.ClientLoginsOn(v, h) {
		if c.Client.Kind != kind {
			continue
		}
		file, title := plan.ClientFileKinds[kind], "add a login to "+path.Base(c.Path)
		if plan.CheckLoginReadable(v, c) != nil {
			if !isAuthOn(v) {
				r.add(file, []string{name}, plan.UnknownWithoutRoot(v, plan.StepWriteClientLogin, title, name, c.Path)...)
			}
			continue
		}
		if c.IsComplete() {
			title = "update the password in " + path.Base(c.Path)
		}
		if plan.LacksLogin(v, c) {
			r.add(file, []string{name}, plan.Step{
				ID:    plan.StepWriteClientLogin,
				Title: title,
				Host:  name,
				Act:   plan.WriteClientLogin{Host: name, Path: c.Path},
				Until: hasLogin(c),
			})
		}
		isUnloaded := plan.LacksLogin(v, c) || WhyLoginIsNotLoaded(v, c) != ""
		if isUnloaded && h.RunsClient(c.Client) && CanLoadLogin(v, c) {
			toLoad, found = c, true
		}
	}
	return toLoad, found
}

// CanLoadLogin reports whether etcdrill can make a running client load the login in its file.
func CanLoadLogin(v view.View, c plan.ClientCredentials) bool {
	h := v.HostOrZero(c.Host)
	isManaged := c.Client == h.ManagedClient(c.Client.Kind)
	if !isManaged || c.Client.Unit == "" {
		return false
	}
	if c.Client.Kind == clients.VIPManager {
		return true
	}
	return c.Client.MayReload(h.Facts) && !c.Client.Patroni(h.Facts).HasOldLoginVariables(h.Facts)
}

// WhyLoginIsNotLoaded says why a running client may use another login than its settings have, or returns "".
// Of Patroni's reloads, only those by etcdrill can be detected.
func WhyLoginIsNotLoaded(v view.View, c plan.ClientCredentials) string {
	h, client := v.HostOrZero(c.Host), c.Client
	if client.Patroni(h.Facts).HasOldLoginVariables(h.Facts) {
		return client.Unit + " was started before the login in its variables was changed, and needs a restart"
	}
	isReloadable := client == h.PatroniClient() && client.MayReload(h.Facts)
	reload := v.Admin.Clients.Patroni[c.Host]
	hasWorked := isReloadable && reload.Sum != ""
	for _, file := range client.Files(h.Facts) {
		changed := v.Admin.Clients.SettingsChangedAt(h, file)
		wasReloaded := hasWorked && reload.ReloadedAt.Add(h.Skew).After(changed)
		if !wasReloaded && StartedAfterChange(c.Host, client.Unit, file)(v) != nil {
			return fmt.Sprintf("%s was started before %s was changed", client.Unit, file)
		}
	}
	return ""
}

func loginIsLoaded(c plan.ClientCredentials) plan.Condition {
	return func(v view.View) error {
		if why := WhyLoginIsNotLoaded(v, c); why != "" {
			return errors.New(why)
		}
		return nil
	}
}

// hasLogin holds when a client's file has a user and a password that is not outdated.
func hasLogin(was plan.ClientCredentials) plan.Condition {
	return func(v view.View) error {
		c, err := plan.WriteClientLogin{Host: was.Host, Path: was.Path}.Login(v)
		if err != nil {
			return err
		}
		if !c.IsComplete() || plan.LacksLogin(v, c) {
			return fmt.Errorf("%s on %s has no valid user and password", c.Path, c.Host)
		}
		return nil
	}
}

package step

//lint:file-ignore ST1005 errors may begin with the name Patroni

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/clients"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/probe"
	"github.com/etcdrill/etcdrill/sop/internal/recovery"
	"github.com/etcdrill/etcdrill/sop/internal/system/shell"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/fact"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/plan/show"
	"github.com/etcdrill/etcdrill/sop/view"
)

// Patroni notices a new etcd cluster by itself. vip-manager reads the leader key once, and then
// watches it from the old cluster's revision, so it can miss every later change. It is restarted
// once the primary holds the key: before that, the restart would take the VIP down.

// ReconnectPostgres returns the steps that follow the start of the cluster with this token. It
// leaves out the PostgreSQL clusters that have one of the given hosts.
func ReconnectPostgres(v view.View, token string, without ...string) EndpointUpdate {
	return reconnect(v, view.ExpectedClusterID(v, token), tokenTime(token), without)
}

func reconnect(v view.View, id uint64, founded time.Time, without []string) (r EndpointUpdate) {
	for _, p := range PatroniClusters(v) {
		if slices.ContainsFunc(p.Hosts, func(h string) bool { return slices.Contains(without, h) }) {
			continue
		}
		var own EndpointUpdate
		// A PostgreSQL cluster that stays down does not fail this step. The ending reports it.
		own.add(view.PatroniConf, p.Hosts, plan.Step{
			ID:       plan.StepCheckPostgres,
			Title:    "wait until the primary of " + p.Name + " holds its leader key",
			Until:    usesNewCluster(p.Name, id),
			Soak:     recovery.ReturnTimeOn(v, p.Hosts...),
			Patience: plan.Settling,
			Longer:   recovery.ReturnTimeOn(v, p.Hosts...),
		}.Reading(fact.OtherHosts(p.Hosts...)))
		r.merge(own.forPostgres(p.Name))
		r.merge(restartVIPManagers(v, p, founded, vipManagerHosts(v, p)).forPostgres(p.Name).skippingUnready(v, id))
	}
	return r
}

// FinishReconnect returns what remains of ReconnectPostgres once the new cluster is complete. resumes is
// set if steps that resume Patroni come first.
func FinishReconnect(v view.View, resumes bool, without ...string) EndpointUpdate {
	if resumes {
		return reconnect(v, v.StoredClusterID(), foundingTime(v), without)
	}
	return RepairVIPs(v, without...).skippingUnready(v, v.ClusterID())
}

// skippingUnready skips the restart of a vip-manager whose primary has not returned to the cluster
// with this ID, or that cannot use this cluster. Its VIP stays up, and the other PostgreSQL clusters
// are not held up. PostgresProblems reports it. Nothing is skipped while a host that answered in
// the planned View is silent: it may have the primary.
func (r EndpointUpdate) skippingUnready(planned view.View, id uint64) EndpointUpdate {
	for _, part := range r.parts {
		for i, s := range part.steps {
			hosts := s.OtherHosts()
			part.steps[i] = s.Reading(fact.VIPManagerProbes)
			part.steps[i].Until = func(v view.View) error {
				isLeaderless := checkLeaderKey(health.PostgresState(v, s.PostgresCluster)) != nil
				fellSilent := func(h string) bool {
					return planned.HostOrZero(h).Reachable() && !v.HostOrZero(h).Reachable()
				}
				cannotConnect := vipManagerRejection(v, s.Host) != nil || listsLiveVoter(s.Host).Holds(v) != nil
				if v.ClusterID() == id && !slices.ContainsFunc(hosts, fellSilent) && (isLeaderless || cannotConnect) {
					return nil
				}
				return s.Until(v)
			}
		}
	}
	return r
}

// vipManagerRejection returns a probe in which a member has rejected the vip-manager on a host, or nil.
func vipManagerRejection(v view.View, h string) *view.ClientProbe {
	for _, p := range v.ClientProbes() {
		isRejection := p.Host == h && p.Kind == clients.VIPManager && p.Outcome == probe.Rejected
		if isRejection && p.File == plan.VIPManagerClient(v.HostOrZero(h)).Path {
			return &p
		}
	}
	return nil
}

// rejectionRemedy says how to let in a client that a member rejects.
const rejectionRemedy = "create its user and role in etcd, or correct the login or the certificate in that file"

// vipManagerAccepted checks that the members accept the request that vip-manager on a host makes at
// its start. Until one answers it, the VIP is down. The step must read fact.VIPManagerProbes.
func vipManagerAccepted(h string) plan.Safeguard {
	return plan.Waivable(plan.Safeguard{Name: safeguard.ClientReaches, Show: show.Call(advice.StatusAsRoot()),
		Holds: func(v view.View) error {
			p := vipManagerRejection(v, h)
			if p == nil {
				return nil
			}
			return &plan.Refusal{
				Host: h,
				Found: fmt.Sprintf("%s rejects %s, so a restart could take the VIP down: %s",
					p.Endpoint, p.Client(), p.Reason),
				Needed: "a vip-manager that can read the leader key",
				Hint:   advice.Say(rejectionRemedy + ", and run the same command again"),
			}
		}})
}

// RepairVIPs returns the steps that restart each vip-manager that is older than the running
// cluster, or whose VIP is misplaced. It leaves out the PostgreSQL clusters that have one of the given hosts.
func RepairVIPs(v view.View, without ...string) (r EndpointUpdate) {
	founded := foundingTime(v)
	for _, p := range PatroniClusters(v) {
		if slices.ContainsFunc(p.Hosts, func(h string) bool { return slices.Contains(without, h) }) {
			continue
		}
		hosts := slices.DeleteFunc(vipManagerHosts(v, p), func(h string) bool { return vipFollowsLeader(v, h, p.Name, founded) == nil })
		r.merge(restartVIPManagers(v, p, founded, hosts).forPostgres(p.Name))
	}
	return r
}

// PatroniClusters returns the PostgreSQL clusters in which a Patroni runs that uses this etcd, or in
// which a recovery may start one.
func PatroniClusters(v view.View) (all []health.PostgresView) {
	for _, cluster := range PostgresClusters(v) {
		p := health.PostgresState(v, cluster)
		if slices.ContainsFunc(p.Hosts, func(h string) bool {
			c := v.HostOrZero(h).PatroniClient()
			runs := v.HostOrZero(h).RunsClient(c) || wasRecovered(v, h)
			return runs && plan.UsesCluster(v, plan.EndpointChange{}.RefreshFor(h, c))
		}) {
			all = append(all, p)
		}
	}
	return all
}

// hasOwnVIP reports whether the vip-manager on a host is set up for a real VIP and this etcd.
func hasOwnVIP(v view.View, h string) bool {
	ip, _ := vipConfig(v, h)
	return ip != "" && !view.IsLoopback(ip) && plan.UsesCluster(v, vipRefresh(v, h))
}

// checkLeaderVIPManager returns an error if the primary lacks the VIP because its vip-manager has failed or was stopped.
func checkLeaderVIPManager(v view.View, p health.PostgresView) error {
	hv := v.HostOrZero(p.Leader)
	name := plan.VIPManagerClient(hv).Unit
	unit := hv.Facts.Units[name]
	ip, _ := vipConfig(v, p.Leader)
	switch {
	case ip == "" || view.IsLoopback(ip) || v.HasAddress(p.Leader, ip):
	case unit.Active == "failed" || unit.Active == "activating" && unit.PID == 0:
		return fmt.Errorf("the VIP %s is not on %s, the leader of %s, because vip-manager has failed there; "+
			"see:%s", ip, p.Leader, p.Name,
			plan.CommandLine(v, advice.RunOnHost(p.Leader, shell.Join("journalctl", "-u", name))))
	case unit.Active == "inactive" && unit.Enabled == "enabled":
		return fmt.Errorf("the VIP %s is not on %s, the leader of %s, because vip-manager is stopped there; "+
			"to start it:%s", ip, p.Leader, p.Name,
			plan.CommandLine(v, advice.RunOnHost(p.Leader, shell.Join("systemctl", "start", name))))
	}
	return nil
}

// checkLeaderKey returns an error unless a primary holds the leader key. It ignores the replicas,
// which report failsafe mode for another ttl after etcd is back.
func checkLeaderKey(p health.PostgresView) error {
	if p.Leader == "" {
		return fmt.Errorf("PostgreSQL cluster %s does not have a single primary", p.Name)
	}
	if m := p.Reports[p.Leader]; m.Unlocked || m.Failsafe {
		return fmt.Errorf("the primary of %s, on %s, does not hold its leader key in etcd", p.Name, p.Leader)
	}
	return nil
}

// usesNewCluster holds when a primary holds its leader key, and has reached etcd since the members
// of the cluster with this ID started. Until then, Patroni may report what it read from the old one.
// It also holds for a PostgreSQL cluster that nothing will start.
func usesNewCluster(cluster string, id uint64) plan.Condition {
	return func(v view.View) error {
		if v.ClusterID() != id {
			return fmt.Errorf("cluster %s does not answer yet", view.ID(id))
		}
		p := health.PostgresState(v, cluster)
		if err := checkPrimaryServes(v, p); err != nil {
			isStopped := slices.ContainsFunc(p.Hosts, func(h string) bool { return staysStopped(v, h) })
			if isStopped || isKeptDownByUser(v, p) {
				return nil
			}
			return err
		}
		seen := p.Reports[p.Leader].LastSeen
		for _, h := range v.Wanted.Hosts {
			member := v.HostOrZero(h.Name)
			started := member.Facts.Units[v.UnitName(h.Name)].Since.Add(-member.Skew)
			if !seen.IsZero() && seen.Add(-v.HostOrZero(p.Leader).Skew).Before(started) {
				return fmt.Errorf("Patroni on %s has not reached the new cluster yet", p.Leader)
			}
		}
		return nil
	}
}

// mayTakeVIP is PostgresHealthy for a restart of vip-manager on a host, in a cluster that has just
// been without etcd. The leader's vip-manager adds the VIP, so no other host may have it.
func mayTakeVIP(p health.PostgresView, h string) plan.Safeguard {
	s := PostgresHealthy(p)
	s.Holds = func(v view.View) error {
		now := health.PostgresState(v, p.Name)
		ip, _ := vipConfig(v, h)
		for _, other := range p.Hosts {
			if h == now.Leader && other != h && !view.IsLoopback(ip) && v.HasAddress(other, ip) {
				return &plan.Refusal{
					Host: other,
					Found: fmt.Sprintf("the VIP %s is still on %s, "+
						"so a restart on the leader would put it on two hosts",
						ip, other),
					Needed: "no replica with the VIP",
					Hint: advice.Say("start vip-manager on " + other +
						", or remove the address there, and run the same command again"),
				}
			}
		}
		if err := checkLeaderKey(now); err != nil {
			return &plan.Refusal{
				Host:   p.Hosts[len(p.Hosts)-1],
				Found:  err.Error(),
				Needed: "a PostgreSQL leader that holds its leader key in etcd",
				Hint: advice.Say("etcd is running; see Patroni's log, repair the PostgreSQL cluster, " +
					"and run the same command again"),
			}
		}
		return nil
	}
	return s
}

// vipManagerHosts returns the hosts on which a vip-manager runs that uses this etcd, in the order of restarts.
func vipManagerHosts(v view.View, p health.PostgresView) []string {
	return slices.DeleteFunc(VIPOrder(v, p), func(h string) bool {
		return !vipManagerRuns(v, h) || !plan.UsesCluster(v, vipRefresh(v, h))
	})
}

func vipRefresh(v view.View, h string) plan.Refresh {
	return plan.EndpointChange{}.RefreshFor(h, plan.VIPManagerClient(v.HostOrZero(h)))
}

// restartVIPManagers returns the steps that restart vip-manager on some hosts, unless it follows the leader by then.
func restartVIPManagers(v view.View, p health.PostgresView, founded time.Time, hosts []string) (r EndpointUpdate) {
	restart := func(h, title string, until plan.Condition) plan.Step {
		a := vipRefresh(v, h)
		status, _ := plan.ListStatusOf(v, a)
		return plan.Step{
			ID:    plan.StepRestartVIPManager,
			Title: title,
			Host:  h,
			Act:   RestartVIPManager(v, h),
			Until: until,
			Needs: []plan.Safeguard{
				VIPVersionSupported(h, p.Name),
				VIPConfigValid(h),
				listsLiveVoter(h),
				ClientCanConnect(a, status == plan.ListEditable),
				vipManagerAccepted(h),
				mayTakeVIP(p, h),
			},
		}.Reading(fact.OtherHosts(p.Hosts...), fact.VIPManagerProbes)
	}
	for _, h := range hosts { // first, so that two hosts never have the VIP
		if ip, _ := vipConfig(v, h); h != p.Leader && v.HasAddress(h, ip) {
			r.add(view.VIPConf, []string{h}, restart(h, "restart vip-manager if a replica has the VIP", vipNotOnReplica(h, p.Name)))
		}
	}
	for _, h := range hosts {
		before := vipManagerPID(v, h)
		r.add(view.VIPConf, []string{h},
			restart(h, "restart vip-manager", func(v view.View) error {
				if pid := vipManagerPID(v, h); pid != before && v.HostOrZero(h).Reachable() {
					return nil // restarted, or stopped by somebody else
				}
				return vipFollowsLeader(v, h, p.Name, founded)
			}),
			plan.Step{
				ID:       plan.StepWaitVIP,
				Title:    "wait for the VIP",
				Host:     h,
				Until:    VIPHealthy(h, p.Name),
				Patience: plan.Settling,
				Longer:   VIPTimeout,
			}.Reading(fact.OtherHosts(p.Hosts...)))
		if ip, _ := vipConfig(v, h); v.HasAddress(h, ip) {
			r.warn(view.VIPConf, h, vipRestartWarning(p.Name, h, ip))
		}
	}
	return r
}

func vipManagerPID(v view.View, h string) int {
	hv := v.HostOrZero(h)
	return hv.Facts.Units[plan.VIPManagerClient(hv).Unit].PID
}

// vipNotOnReplica holds unless a host has the VIP while another one is the leader.
func vipNotOnReplica(h, cluster string) plan.Condition {
	return func(v view.View) error {
		ip, _ := vipConfig(v, h)
		leader := health.PostgresState(v, cluster).Leader
		isReplica := leader != "" && leader != h
		if isReplica && !view.IsLoopback(ip) && v.HasAddress(h, ip) {
			return fmt.Errorf("the VIP %s is on %s, but %s is the leader of %s", ip, h, leader, cluster)
		}
		return nil
	}
}

// vipFollowsLeader returns an error if vip-manager on a host is older than a cluster that was
// founded at some time, or if its VIP is misplaced.
func vipFollowsLeader(v view.View, h, cluster string, founded time.Time) error {
	facts, err := view.HostFacts(v, h)
	if err != nil {
		return err
	}
	hv := v.HostOrZero(h)
	// The time in a token is rounded down to a second. One in the future is from a wrong clock.
	since := facts.Units[plan.VIPManagerClient(hv).Unit].Since
	areTimesKnown := !since.IsZero() && !founded.After(v.Taken)
	if areTimesKnown && since.Add(-hv.Skew).Before(founded.Add(time.Second)) {
		return fmt.Errorf("vip-manager on %s was started before this etcd cluster was created, "+
			"so the VIP may not follow the next switchover",
			h)
	}
	ip, _ := vipConfig(v, h)
	return checkVIPLocation(v, h, cluster, ip)
}

// listsLiveVoter checks that vip-manager on a host finds a member when it starts.
func listsLiveVoter(h string) plan.Safeguard {
	s := enoughLiveEndpoints(plan.Refresh{Host: h})
	s.Holds = func(v view.View) error {
		hv := v.HostOrZero(h)
		c := plan.VIPManagerClient(hv)
		if err := view.CheckReadableOn(v, h, c.Path); err != nil {
			return err
		}
		endpoints := plan.ClientEndpoints(hv, c)
		if hasLiveVoter(v, h, endpoints) || hv.IsBehindProxy(c.Path) {
			return nil
		}
		return &plan.Refusal{
			Host:   h,
			Found:  "none of the endpoints of vip-manager answers: " + textfmt.OrNone(strings.Join(endpoints, ", ")),
			Needed: "an available voter in its endpoint list",
			Hint:   advice.Say("update the list: %s", advice.ReloadConfig().With(advice.FlagVIPs)),
		}
	}
	return s
}

// foundingTime returns when createCluster or restore began to build the running cluster. It is
// zero if that is unknown, as it is once the members have changed.
func foundingTime(v view.View) time.Time {
	for _, h := range guard.ReachableHostNames(v) {
		if c, err := view.InstallationOn(v, h).Configured(); err == nil && view.ExpectedClusterID(v, c.Token) == v.ClusterID() {
			return tokenTime(c.Token)
		}
	}
	return time.Time{}
}

// tokenTime returns the time in the token of a created or restored cluster, or zero.
func tokenTime(token string) time.Time {
	made, _ := config.TokenTime(strings.Replace(token, "-restore-", "-", 1))
	return made
}

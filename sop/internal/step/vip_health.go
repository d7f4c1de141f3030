package step

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/internal/version"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/clients"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/plan/show"
	"github.com/etcdrill/etcdrill/sop/view"
)

const (
	// vipSettleTime is how long a vip-manager must have run before the VIP's location is
	// attributed to it. The previous process leaves the VIP in place.
	vipSettleTime = 4 * time.Second
	// VIPTimeout is the time that vip-manager gets to bring the VIP up.
	VIPTimeout = 12 * time.Second
)

// vipConfig returns the VIP and the endpoints in a host's vip-manager file. It returns the
// endpoints even if vip-manager would reject the file.
func vipConfig(v view.View, name string) (ip string, endpoints []string) {
	facts, err := view.HostFacts(v, name)
	if err != nil {
		return "", nil
	}
	content := facts.Files[plan.VIPManagerClient(v.HostOrZero(name)).Path].Content
	endpoints, _ = config.VIPManagerEndpoints(content)
	m, err := config.ParseVIPManager(content)
	if err != nil {
		return "", endpoints
	}
	return m.IP, endpoints
}

// VIPHealthy holds when vip-manager on a host has been running for vipSettleTime, and the VIP is on
// the right host.
func VIPHealthy(name, cluster string) plan.Condition {
	return func(v view.View) error {
		facts, err := view.HostFacts(v, name)
		if err != nil {
			return err
		}
		u := facts.Units[plan.VIPManagerClient(v.HostOrZero(name)).Unit]
		if u.Active != "active" || u.PID == 0 {
			return fmt.Errorf("vip-manager on %s is %s (%s)%s",
				name, textfmt.OrNone(u.Active), textfmt.OrNone(u.Sub), guard.ExitStatusSuffix(u))
		}
		if up := facts.Clock.Sub(u.Since); up < vipSettleTime {
			return fmt.Errorf("vip-manager on %s has run for %v of %v", name, up.Round(time.Second), vipSettleTime)
		}
		ip, _ := vipConfig(v, name)
		return checkVIPLocation(v, name, cluster, ip)
	}
}

// checkVIPLocation checks the location of a VIP, as far as it concerns one host. If vip-manager runs
// for that VIP on the leader, the VIP must be on the leader and on no other host. Problems
// that involve only other hosts are ignored, because a later step on one of those hosts may
// fix them.
func checkVIPLocation(v view.View, name, cluster, ip string) error {
	if ip == "" || view.IsLoopback(ip) {
		return nil
	}
	p := health.PostgresState(v, cluster)
	var bear []string
	for _, h := range p.Hosts {
		if v.HasAddress(h, ip) {
			bear = append(bear, h)
		}
	}
	slices.Sort(bear)
	expected := ""
	leaderManagesThisVIP := p.Leader != "" && VIPOf(v, p.Leader) == ip
	if leaderManagesThisVIP && vipManagerRuns(v, p.Leader) {
		expected = p.Leader
	}
	here := slices.Contains(bear, name)
	switch {
	case len(bear) > 1 && (here || expected == name):
		return DuplicateVIP{IP: ip, Cluster: cluster, Hosts: bear}
	case expected == name && !here:
		return StrayVIP{IP: ip, Cluster: cluster, Leader: expected}
	case expected != "" && expected != name && here:
		return StrayVIP{IP: ip, Cluster: cluster, Leader: expected, Host: name}
	}
	return nil
}

// A StrayVIP is the error for a VIP that is not on the leader.
type StrayVIP struct {
	IP, Cluster, Leader string
	Host                string // where it is instead; empty if that is not the point
}

func (e StrayVIP) Error() string {
	if e.Host == "" {
		return fmt.Sprintf("the VIP %s is not on %s, the leader of %s", e.IP, e.Leader, e.Cluster)
	}
	return fmt.Sprintf("the VIP %s is on %s, but %s is the leader of %s", e.IP, e.Host, e.Leader, e.Cluster)
}

// A DuplicateVIP is the error for a VIP that several hosts have.
type DuplicateVIP struct {
	IP, Cluster string
	Hosts       []string
}

func (d DuplicateVIP) Error() string {
	return fmt.Sprintf("the VIP %s of %s is on %s", d.IP, d.Cluster, strings.Join(d.Hosts, " and "))
}

// VIPVersionSupported checks that vip-manager is a version that supports etcd's v3 API.
func VIPVersionSupported(name, cluster string) plan.Safeguard {
	return plan.Waivable(plan.Safeguard{Name: safeguard.VIPManagerVersion, Show: show.OnHost("vip-manager --version"),
		Holds: func(v view.View) error {
			if _, err := view.HostFacts(v, name); err != nil {
				return err
			}
			reported, where := VIPManagerVersion(v, name)
			is, known := version.Parse(reported)
			ip, _ := vipConfig(v, name)
			switch {
			case known && is.Before(2, 0, 0):
				return &plan.Refusal{
					Host: name,
					Found: fmt.Sprintf("%s is vip-manager %s, which supports only etcd's v2 API and cannot see "+
						"the leader key that Patroni writes with etcd3", where, reported),
					Needed: "vip-manager 2 or newer",
					Hint:   advice.Say("install a newer vip-manager, or disable its unit: this version cannot have been working"),
				}
			case reported == "" && (v.HasAddress(name, ip) && checkVIPLocation(v, name, cluster, ip) == nil):
				return nil // the version is unknown, but it works
			case reported == "":
				return &plan.Refusal{
					Host:   name,
					Found:  "the version of vip-manager on this host cannot be determined",
					Needed: "vip-manager 2 or newer",
					Hint:   advice.Say("check the version yourself, then add -waive=vip-manager-version:" + name),
				}
			}
			return nil
		}})
}

// VIPConfigValid checks that vip-manager would accept its current file.
func VIPConfigValid(name string) plan.Safeguard {
	return plan.Safeguard{Name: safeguard.VIPManagerFile, Show: show.OnHost("less %s", vipManagerFile()),
		Holds: func(v view.View) error {
			facts, err := view.HostFacts(v, name)
			if err != nil {
				return err
			}
			if _, err := config.ParseVIPManager(facts.Files[plan.VIPManagerClient(v.HostOrZero(name)).Path].Content); err != nil {
				return &plan.Refusal{
					Host:   name,
					Found:  err.Error(),
					Needed: "a valid vip-manager configuration",
					Hint: advice.Say("correct the file; otherwise vip-manager " +
						"exits and leaves the VIP up and unmanaged"),
				}
			}
			return nil
		}}
}

// VIPManagersRun checks that no vip-manager of a PostgreSQL cluster has failed. The error that
// made one exit at startup may make the next one exit too, and there may be no old file to
// roll back to.
func VIPManagersRun(p health.PostgresView) plan.Safeguard {
	return plan.Waivable(plan.Safeguard{
		Name: safeguard.VIPManagersRun,
		Show: show.OnHost("journalctl -u %s -n 40", VIPManagerUnit()),
		Holds: func(v view.View) error {
			var all plan.RefusalList
			for _, h := range p.Hosts {
				hv := v.HostOrZero(h)
				c := plan.VIPManagerClient(hv)
				if u := hv.Facts.Units[c.Unit]; u.Active == "failed" && !c.IsOnlyInstalled(hv.Facts) {
					all = append(all, &plan.Refusal{
						Host:   h,
						Found:  "vip-manager has failed" + guard.ExitStatusSuffix(u),
						Needed: "a running vip-manager before the rotation continues",
						Hint:   advice.Say("correct the error in its log, start it, and run the same command again"),
					})
				}
			}
			return all.OrElse(nil)
		},
	})
}

// VIPOf returns the VIP in a host's vip-manager file, or the inventory's if only root can read that file.
func VIPOf(v view.View, name string) string {
	if isVIPFileHidden(v, name) {
		pg, _ := v.Wanted.PostgresOn(name)
		return pg.VIP
	}
	ip, _ := vipConfig(v, name)
	return ip
}

func isVIPFileHidden(v view.View, name string) bool {
	return view.CheckReadableOn(v, name, plan.VIPManagerClient(v.HostOrZero(name)).Path) != nil
}

// hostsWithVIP returns the PostgreSQL hosts with a vip-manager that uses this cluster, or may do so.
func hostsWithVIP(v view.View) []inventory.Postgres {
	return slices.DeleteFunc(slices.Clone(v.Wanted.Postgres), func(pg inventory.Postgres) bool {
		_, endpoints := vipConfig(v, pg.Host)
		return VIPOf(v, pg.Host) == "" || !isVIPFileHidden(v, pg.Host) && !config.MeetsCluster(endpoints, plan.KnownURLs(v, pg.Host))
	})
}

// Is reports whether target is a DuplicateVIP for the same address and cluster.
func (d DuplicateVIP) Is(target error) bool {
	other, isDuplicate := errors.AsType[DuplicateVIP](target)
	return isDuplicate && other.IP == d.IP && other.Cluster == d.Cluster
}

// MisplacedVIPs reports the VIPs that are not on their leader alone.
func MisplacedVIPs(v view.View) (all []error) {
	for _, pg := range hostsWithVIP(v) {
		err := checkVIPLocation(v, pg.Host, pg.Cluster, VIPOf(v, pg.Host))
		isSame := func(other error) bool { return errors.Is(err, other) }
		if err != nil && !slices.ContainsFunc(all, isSame) {
			all = append(all, err)
		}
	}
	return all
}

// VIPManagerProblems reports vip-managers that have failed, and files whose VIP differs from the inventory's.
func VIPManagerProblems(v view.View) (all []advice.Note) {
	for _, pg := range hostsWithVIP(v) {
		h, ip := v.HostOrZero(pg.Host), VIPOf(v, pg.Host)
		var state string
		switch u := h.Facts.Units[plan.VIPManagerClient(h).Unit]; {
		case u.Active == "failed":
			state = "has failed" + guard.ExitStatusSuffix(u)
		case u.Active == "inactive" && u.Enabled == "enabled" && h.RunsClient(h.PatroniClient()):
			state = "is stopped"
		}
		if state != "" && !view.IsLoopback(ip) {
			all = append(all, advice.NoteOn(pg.Host, "vip: vip-manager on %s %s: "+
				"the VIP %s does not follow a failover from or to that host",
				pg.Host, state, ip).OfClient(clients.VIPManager.Title()))
		}
		if vipDiffers(pg, ip) {
			all = append(all, advice.NoteOn(pg.Host, "vip: %s on %s has %s, the inventory has %s",
				plan.VIPManagerClient(h).Path, pg.Host, ip, pg.VIP).OfClient(clients.VIPManager.Title()))
		}
	}
	return all
}

func vipDiffers(pg inventory.Postgres, ip string) bool { return pg.VIP != "" && pg.VIP != ip }

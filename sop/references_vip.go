package sop

import (
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/hostlocal"
	"github.com/etcdrill/etcdrill/sop/internal/shell"
	"github.com/etcdrill/etcdrill/sop/internal/version"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

// vip-manager reads its endpoint list at startup, and never discovers other members. At
// startup it also takes the VIP down until etcd responds. That takes a few milliseconds if a
// listed member is running, and forever if none is. A vip-manager that cannot read its file
// exits, and leaves the VIP up and unmanaged.
//
// So vip-manager is not restarted while the list that it runs with still has two live voters.
// Before a restart, everything that it needs is tested from its own host. The host that holds
// the VIP is restarted last. If the VIP does not come back, the old list is restored.

// PutBack rolls a vip-manager file back to the endpoints that it had before the last edit.
type PutBack struct{ Host string }

func (a PutBack) String() string {
	return "restore the old endpoints of vip-manager on " + a.Host
}

// ByHand implements Act.
func (a PutBack) ByHand(v View) []string {
	return []string{v.onHost(a.Host, shell.Sprintf("vi %s", v.hostView(a.Host).vipManager().Path)+"   # only if the VIP does not come up: dcs-endpoints as before")}
}

// putBack returns the action that writes the file with its old endpoints.
func putBack(a PutBack, v View) (host.WriteFile, error) {
	edits := v.Admin.Clients.VIP[a.Host]
	if len(edits) == 0 {
		return host.WriteFile{}, fmt.Errorf("no edit of %s on %s is recorded", v.hostView(a.Host).vipManager().Path, a.Host)
	}
	f := v.hostView(a.Host).Facts.Files[v.hostView(a.Host).vipManager().Path]
	content, err := config.EditVIPManager(f.Content, edits[len(edits)-1].Before)
	return host.WriteFile{Path: v.hostView(a.Host).vipManager().Path, Content: content, Owner: f.Owner, Group: f.Group, Mode: f.Mode, Secret: true}, err
}

const (
	// vipSettles is how long a vip-manager must have run before the VIP's location is
	// attributed to it. The previous process leaves the VIP in place.
	vipSettles = 4 * time.Second
	// vipPatience is the time that vip-manager gets to bring the VIP up.
	vipPatience = 12 * time.Second
)

// vipManagers returns the possible paths of the program. vip-manager2 is from Debian's package
// of version 2 and newer.
func vipManagers(h HostView) []string {
	usual := []string{config.VIPManagerBin, config.VIPManagerBin + "2"}
	// The program is run as root, so only the unit may name it, and not a process.
	if args := h.Facts.Units[h.vipManager().Unit].Args; len(args) > 0 && path.IsAbs(args[0]) && strings.HasPrefix(path.Base(args[0]), "vip-manager") {
		return append([]string{args[0]}, usual...)
	}
	return usual
}

// vipOf returns the VIP and the endpoints in a host's vip-manager file. It returns the
// endpoints even if vip-manager would reject the file.
func (v View) vipOf(name string) (ip string, endpoints []string) {
	facts, err := v.facts(name)
	if err != nil {
		return "", nil
	}
	content := facts.Files[v.hostView(name).vipManager().Path].Content
	endpoints, _ = config.VIPManagerEndpoints(content)
	m, err := config.ParseVIPManager(content)
	if err != nil {
		return "", endpoints
	}
	return m.IP, endpoints
}

// vipRuns returns the endpoint list that the vip-manager on a host runs with, as far as it is
// known. If two lists are possible, it returns their intersection. The only evidence is the
// record of etcdrill's own edits. A process that started before the first edit is assumed to
// have read the list that this edit found. If there are no edits, it is assumed to have read
// the current file. See vipGuessed.
func (v View) vipRuns(name string) []string {
	facts, err := v.facts(name)
	if err != nil {
		return nil
	}
	u := facts.Units[v.hostView(name).vipManager().Unit]
	edits := v.Admin.Clients.VIP[name]
	k := slices.IndexFunc(edits, func(e VIPEdit) bool { return e.PID != 0 && e.PID == u.PID && e.BootID == facts.BootID })
	_, now := v.vipOf(name)
	switch {
	case len(edits) == 0:
		return now
	case k == 0:
		return edits[0].Before
	case k > 0: // it started between the previous edit and this one
		return common(edits[k-1].After, edits[k].Before)
	}
	return common(edits[len(edits)-1].After, now)
}

// vipGuessed reports whether the result of vipRuns is only a guess: the file was changed
// externally after the process started, and its earlier content is unknown.
func (v View) vipGuessed(name string) bool {
	facts, err := v.facts(name)
	if err != nil {
		return false
	}
	edits := v.Admin.Clients.VIP[name]
	if len(edits) == 0 {
		return changedUnder(v.hostView(name))
	}
	return edits[0].Unread && edits[0].PID == facts.Units[v.hostView(name).vipManager().Unit].PID && edits[0].BootID == facts.BootID
}

// changedUnder reports whether vip-manager's file was changed while it was running: by hand,
// by a playbook, or by etcdrill on another admin host.
func changedUnder(h HostView) bool {
	u := h.Facts.Units[h.vipManager().Unit]
	return u.PID != 0 && !u.Since.IsZero() && h.Facts.Files[h.vipManager().Path].Changed.After(u.Since)
}

// common returns the endpoints that are in both lists.
func common(a, b []string) []string {
	return slices.DeleteFunc(slices.Clone(a), func(e string) bool { return !config.MeetsCluster([]string{e}, b) })
}

// vipEnough holds when the list that vip-manager on a host runs with is adequate: it has two
// live voters, or one if the new list has only one. If asked is set, it must also equal the
// file's new list. A guessed list is adequate until a member is removed, because that member
// may be the last one in it. The condition also holds if vip-manager is not running, so that
// it is not started.
func vipEnough(a Refresh, asked bool) Condition {
	return func(v View) error {
		if !v.unitRuns(a.Host, v.hostView(a.Host).vipManager().Unit) {
			return nil
		}
		runs, want := v.vipRuns(a.Host), a.endpoints(v)
		if (asked || len(a.Without) > 0) && v.vipGuessed(a.Host) {
			return fmt.Errorf("the endpoints that vip-manager on %s uses are unknown: %s was changed outside etcdrill after it started", a.Host, v.hostView(a.Host).vipManager().Path)
		}
		if n, least := v.livingIn(runs, a.Without), min(2, len(want)); n < least {
			return fmt.Errorf("vip-manager on %s runs with %s, %d of which are available", a.Host, orNone(strings.Join(runs, ", ")), n)
		}
		if asked && !config.SameEndpoints(runs, want) {
			return fmt.Errorf("vip-manager on %s runs with %s", a.Host, orNone(strings.Join(runs, ", ")))
		}
		return nil
	}
}

// vipOrder returns the hosts of a PostgreSQL cluster, with the host that holds the VIP last.
func (v View) vipOrder(p postgresView) []string {
	order := slices.Clone(p.hosts)
	bears := func(h string) bool {
		ip, _ := v.vipOf(h)
		return v.hasAddr(h, ip)
	}
	slices.SortStableFunc(order, func(a, b string) int {
		switch {
		case bears(a) == bears(b):
			return 0
		case bears(a):
			return 1
		}
		return -1
	})
	return order
}

// vipRefreshment returns the updates of vip-manager's files in one PostgreSQL cluster.
func (v View) vipRefreshment(c change, p postgresView) (r refreshment) {
	for _, h := range v.vipOrder(p) {
		a := c.of(h, v.hostView(h).vipManager())
		if !r.take(v, a) {
			continue
		}
		r.add(VIPConf, []string{h}, refreshStep(a))
		if !v.unitRuns(h, v.hostView(h).vipManager().Unit) && !v.vipSuspect(h, p.name) {
			continue
		}
		if err := vipEnough(a, c.vips)(v); err == nil && !v.vipSuspect(h, p.name) || v.hiddenOn(h, a.path()) != nil {
			continue
		}
		r.needs = append(r.needs, vipVersion(h, p.name), postgresSound(p))
		r.add(VIPConf, []string{h}, vipRestart(v, a, p, c.vips)...)
		if ip, _ := v.vipOf(h); v.hasAddr(h, ip) {
			r.warn(VIPConf, h, fmt.Sprintf("vip-manager on %s is restarted: the VIP %s is down until vip-manager has reconnected to etcd", h, ip))
		}
		if v.vipGuessed(h) {
			r.warn(VIPConf, h, fmt.Sprintf("%s on %s was changed outside etcdrill after vip-manager started: "+
				"the restart activates those changes too", a.path(), h))
		}
	}
	return r
}

// vipSuspect reports whether etcdrill has edited the file, vip-manager has failed or started
// recently, and vipSound does not hold. A run that was interrupted in that state is resumed.
func (v View) vipSuspect(name, cluster string) bool {
	if len(v.Admin.Clients.VIP[name]) == 0 || vipSound(name, cluster)(v) == nil {
		return false
	}
	facts, err := v.facts(name)
	if err != nil {
		return false
	}
	u := facts.Units[v.hostView(name).vipManager().Unit]
	return u.Active == "failed" || u.Sub == "auto-restart" || !u.Since.IsZero() && facts.Clock.Sub(u.Since) < lately
}

// restartClient restarts a client's unit. The engine takes an On for any unit but the usual
// ones as an action on etcd.
type restartClient struct{ On }

func restartVIPManager(v View, h string) Act {
	unit := v.hostView(h).vipManager().Unit
	a := On{h, host.Systemctl{Verb: host.Restart, Unit: unit}}
	if unit != config.VIPManagerUnit {
		return restartClient{a}
	}
	return a
}

// vipRestart returns the steps that restart vip-manager, and that roll the edit back if the
// VIP does not come up.
func vipRestart(v View, a Refresh, p postgresView, asked bool) []Step {
	h := a.Host
	sound, restart := vipSound(h, p.name), restartVIPManager(v, h)
	return []Step{
		{ID: StepRestartVIPManager, Title: "restart vip-manager", Host: h, Also: p.hosts, Act: restart, Until: All(isFresh(a), vipEnough(a, asked)), Shake: true,
			Needs: []Safeguard{vipVersion(h, p.name), vipReadable(h), livingEndpoints(a), clientReaches(a, true), postgresSound(p)}},
		{ID: StepWaitVIP, Title: "wait for the VIP", Host: h, Also: p.hosts, Until: either(vipHopeless(h), sound), Patience: Settling, Longer: vipPatience},
		{ID: StepRollBackVIPManager, Title: "roll back the endpoints if the VIP stays down", Host: h, Also: p.hosts, Act: PutBack{h}, Until: either(sound, vipPutBack(h), vipNotOurs(h))},
		{ID: StepRestartAfterRollback, Title: "restart vip-manager if rolled back", Host: h, Also: p.hosts, Act: restart, Until: either(sound, vipRunsOld(h), vipNotOurs(h))},
		{ID: StepCheckVIP, Title: "check that the VIP is up with the new endpoints", Host: h, Also: p.hosts, Until: All(vipKept(a), sound)},
	}
}

// vipSound holds when vip-manager on a host has been running for vipSettles, and the VIP is on
// the right host.
func vipSound(name, cluster string) Condition {
	return func(v View) error {
		facts, err := v.facts(name)
		if err != nil {
			return err
		}
		u := facts.Units[v.hostView(name).vipManager().Unit]
		if u.Active != "active" || u.PID == 0 {
			return fmt.Errorf("vip-manager on %s is %s (%s)%s", name, orNone(u.Active), orNone(u.Sub), exitOf(u))
		}
		if up := facts.Clock.Sub(u.Since); up < vipSettles {
			return fmt.Errorf("vip-manager on %s has run for %v of %v", name, up.Round(time.Second), vipSettles)
		}
		ip, _ := v.vipOf(name)
		return v.vipPlace(name, cluster, ip)
	}
}

// vipPlace checks the location of a VIP, as far as it concerns one host. If vip-manager runs
// for that VIP on the leader, the VIP must be on the leader and on no other host. Problems
// that involve only other hosts are ignored, because a later step on one of those hosts may
// fix them.
func (v View) vipPlace(name, cluster, ip string) error {
	if ip == "" || isLoopback(ip) {
		return nil
	}
	p := v.postgres(cluster)
	var bear []string
	for _, h := range p.hosts {
		if v.hasAddr(h, ip) {
			bear = append(bear, h)
		}
	}
	slices.Sort(bear)
	expected := ""
	if its, _ := v.vipOf(p.leader); p.leader != "" && its == ip && v.unitRuns(p.leader, v.hostView(p.leader).vipManager().Unit) {
		expected = p.leader
	}
	here := slices.Contains(bear, name)
	switch {
	case len(bear) > 1 && (here || expected == name):
		return fmt.Errorf("the VIP %s of %s is on %s", ip, cluster, strings.Join(bear, " and "))
	case expected == name && !here:
		return fmt.Errorf("the VIP %s is not on %s, the leader of %s", ip, expected, cluster)
	case expected != "" && expected != name && here:
		return fmt.Errorf("the VIP %s is on %s, but %s is the leader of %s", ip, name, expected, cluster)
	}
	return nil
}

// isLoopback reports whether ip is a loopback address. Until 3.7, Pigsty wrote 127.0.0.1 for a
// cluster without a VIP.
func isLoopback(ip string) bool { return hostlocal.Is(ip) }

func (v View) hasAddr(name, ip string) bool {
	facts, err := v.facts(name)
	return err == nil && ip != "" && slices.Contains(facts.Addrs, ip)
}

// vipNotOurs holds when no edit by etcdrill can be the reason why the VIP is down: there is no
// edit, or vip-manager has run with it for a long time. A restore plans the restart while no
// member is running, and no longer needs it once they are.
func vipNotOurs(name string) Condition {
	return func(v View) error {
		facts, err := v.facts(name)
		if err != nil {
			return err
		}
		u := facts.Units[v.hostView(name).vipManager().Unit]
		if len(v.Admin.Clients.VIP[name]) > 0 && (!u.Runs() || facts.Clock.Sub(u.Since) < lately) {
			return fmt.Errorf("vip-manager on %s has not run with the updated endpoints for long enough", name)
		}
		return nil
	}
}

// vipHopeless holds when vip-manager has exited, or has run for vipPatience. If it was not
// started for an edit by etcdrill, its uptime means nothing, and the step waits for its full
// timeout.
func vipHopeless(name string) Condition {
	return func(v View) error {
		facts, err := v.facts(name)
		if err != nil {
			return err
		}
		u := facts.Units[v.hostView(name).vipManager().Unit]
		if u.PID == 0 || u.Active != "active" {
			return nil
		}
		if up := facts.Clock.Sub(u.Since); up < vipPatience {
			return fmt.Errorf("vip-manager on %s has run for %v of %v", name, up.Round(time.Second), vipPatience)
		}
		if vipNotOurs(name)(v) == nil {
			return fmt.Errorf("vip-manager on %s may still bring the VIP up", name)
		}
		return nil
	}
}

// vipPutBack holds when the file has been rolled back to the list from before the last edit.
func vipPutBack(name string) Condition {
	return func(v View) error {
		edits := v.Admin.Clients.VIP[name]
		_, now := v.vipOf(name)
		if n := len(edits); n == 0 || !edits[n-1].Back || !config.SameEndpoints(now, edits[n-1].After) {
			return fmt.Errorf("%s on %s has the new endpoints", v.hostView(name).vipManager().Path, name)
		}
		return nil
	}
}

// vipRunsOld holds when the running vip-manager has read the rolled-back list.
func vipRunsOld(name string) Condition {
	return func(v View) error {
		if err := vipPutBack(name)(v); err != nil {
			return err
		}
		_, now := v.vipOf(name)
		if !v.unitRuns(name, v.hostView(name).vipManager().Unit) || !config.SameEndpoints(v.vipRuns(name), now) {
			return fmt.Errorf("vip-manager on %s is not running with the old endpoints", name)
		}
		return nil
	}
}

// vipKept holds when the file is up to date and was not rolled back.
func vipKept(a Refresh) Condition {
	return func(v View) error {
		if vipPutBack(a.Host)(v) == nil {
			return fmt.Errorf("vip-manager on %s was rolled back to its old endpoints: with the new ones, the VIP did not come up on the leader", a.Host)
		}
		return isFresh(a)(v)
	}
}

// vipVersion checks that vip-manager is a version that supports etcd's v3 API.
func vipVersion(name, cluster string) Safeguard {
	return waivable(Safeguard{Name: "vip-manager-version", Show: "vip-manager --version",
		Holds: func(v View) error {
			facts, err := v.facts(name)
			if err != nil {
				return err
			}
			reported, where := "", ""
			for _, path := range vipManagers(v.hostView(name)) {
				if b, ok := facts.Programs[path]; ok && reported == "" {
					reported, where = b.Version, path
				}
			}
			is, known := version.Parse(reported)
			ip, _ := v.vipOf(name)
			switch {
			case known && is.Before(2, 0, 0):
				return &Refusal{Host: name, Found: fmt.Sprintf("%s is vip-manager %s, which supports only etcd's v2 API and cannot see "+
					"the leader key that Patroni writes with etcd3", where, reported),
					Needed: "vip-manager 2 or newer", Hint: "install a newer vip-manager, or disable its unit: this version cannot have been working"}
			case reported == "" && (v.hasAddr(name, ip) && v.vipPlace(name, cluster, ip) == nil):
				return nil // the version is unknown, but it works
			case reported == "":
				return &Refusal{Host: name, Found: "the version of vip-manager on this host cannot be determined", Needed: "vip-manager 2 or newer", Hint: "check the version yourself, then add -waive=vip-manager-version:" + name}
			}
			return nil
		}})
}

// vipReadable checks that vip-manager would accept its current file.
func vipReadable(name string) Safeguard {
	return Safeguard{Name: "vip-manager-file", Show: "less " + config.VIPManagerPath,
		Holds: func(v View) error {
			facts, err := v.facts(name)
			if err != nil {
				return err
			}
			if _, err := config.ParseVIPManager(facts.Files[v.hostView(name).vipManager().Path].Content); err != nil {
				return &Refusal{Host: name, Found: err.Error(), Needed: "a valid vip-manager configuration", Hint: "correct the file; otherwise vip-manager " +
					"exits and leaves the VIP up and unmanaged"}
			}
			return nil
		}}
}

// vipManagersRun checks that no vip-manager of a PostgreSQL cluster has failed. The error that
// made one exit at startup may make the next one exit too, and there may be no old file to
// roll back to.
func vipManagersRun(p postgresView) Safeguard {
	return waivable(Safeguard{Name: "vip-managers-run", Show: "journalctl -u " + config.VIPManagerUnit + " -n 40",
		Holds: func(v View) error {
			var all refusals
			for _, h := range p.hosts {
				if u := v.hostView(h).Facts.Units[v.hostView(h).vipManager().Unit]; u.Active == "failed" {
					all = append(all, &Refusal{Host: h, Found: "vip-manager has failed" + exitOf(u), Needed: "a running vip-manager before the rotation continues",
						Hint: "correct the error in its log, start it, and run the same command again"})
				}
			}
			return all.or(nil)
		}})
}

// vipFindings reports VIPs that are on the wrong host, vip-managers that have failed, and
// files whose VIP differs from the inventory's.
func (v View) vipFindings() (all []string) {
	for _, cluster := range v.postgresClusters() {
		seen := map[string]bool{}
		for _, pg := range v.Wanted.PostgresOf(cluster) {
			ip, endpoints := v.vipOf(pg.Host)
			if ip == "" || !config.MeetsCluster(endpoints, v.knownURLs(pg.Host)) {
				continue
			}
			if err := v.vipPlace(pg.Host, cluster, ip); err != nil && !seen[err.Error()] {
				all = append(all, "vip: "+err.Error())
				seen[err.Error()] = true
			}
			if u := v.hostView(pg.Host).Facts.Units[v.hostView(pg.Host).vipManager().Unit]; u.Active == "failed" && !isLoopback(ip) {
				all = append(all, fmt.Sprintf("vip: vip-manager on %s has failed%s: the VIP %s does not follow a failover from or to that host", pg.Host, exitOf(u), ip))
			}
			if differs(pg, ip) {
				all = append(all, fmt.Sprintf("vip: %s on %s has %s, the inventory has %s", v.hostView(pg.Host).vipManager().Path, pg.Host, ip, pg.VIP))
			}
		}
	}
	return all
}

func differs(pg inventory.Postgres, ip string) bool { return pg.VIP != "" && pg.VIP != ip }

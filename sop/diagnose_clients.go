package sop

import (
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/config"
)

// clientRules are about the files and programs that list the members.
func clientRules() []rule {
	return []rule{
		{id: "update-pending", severity: SeverityWarning, explains: []string{"references-reachable", "references-editable"}, detect: updatesPending,
			cause: "The members were changed while this host could not be updated, so its files list the old ones."},
		{id: "endpoints-outdated", severity: SeverityWarning, detect: endpointsOutdated,
			cause: "A file lists endpoints that differ from the cluster's voters."},
		{id: "endpoints-without-member", severity: SeverityWarning, detect: listsWithoutMember,
			cause: "A client's file lists no current member. Unless it uses another cluster or a proxy, the client cannot reach etcd after its next start."},
		{id: "former-host-unreachable", severity: SeverityInfo, detect: messages(formerHostsUnreachable, ""),
			cause: "The host of a removed member had Patroni or another client, and its files cannot be checked."},
		{id: "host-unreachable", severity: SeverityWarning, explains: []string{"references-reachable", "reachable"}, detect: hostsUnreachable,
			cause: "SSH, sudo or a program on the host fails, so its files cannot be checked or updated."},
		{id: "vip-misplaced", severity: SeverityWarning, detect: messages(View.vipFindings, "Check vip-manager on the PostgreSQL hosts: systemctl status vip-manager."),
			cause: "The virtual IP does not follow the PostgreSQL leader."},
		{id: "endpoints-overridden", severity: SeverityInfo, detect: messages(View.overrides, ""),
			cause: "A variable or an option overrides the endpoints in a client's file, so that file is not updated."},
	}
}

// messages makes a finding of each text, for failures of a running cluster that no command repairs.
func messages(texts func(View) []string, manual string) func(View) []finding {
	return func(v View) (all []finding) {
		if !v.Exists() {
			return nil
		}
		for _, text := range texts(v) {
			all = append(all, finding{message: text, manual: manual})
		}
		return all
	}
}

func (v View) reloading() []advice {
	return []advice{v.skippingClients(runTarget(targetReloadConfig), "")}
}

func updatesPending(v View) (all []finding) {
	for _, h := range v.pendingUpdates() {
		f := finding{host: h, message: "an update of the endpoint lists on " + h + " is pending"}
		switch {
		case !v.hostView(h).Reachable():
			f.message += ", and it cannot be reached: " + v.unreachableBecause(h)
			f.manual = "Bring the host back, and run reloadConfig. If it is permanently gone, remove it from " + v.Inventory.Path + "."
		case v.stubbornOn(h):
			f.manual = "Edit the list by hand. The voters are " + strings.Join(v.VoterURLs(), ",") + "."
			for _, s := range v.refreshmentOf(change{}).needs {
				if r := v.firstRefusal([]Safeguard{s}, nil); r != nil && r.Host == h && s.Name == "references-editable" {
					f.message += ": " + r.Found
				}
			}
		default:
			f.remedy = v.reloading()
		}
		all = append(all, f)
	}
	return all
}

// An outdatedFile is a file on a host that reloadConfig would change, or a client that has
// not read its file since.
type outdatedFile struct {
	host, why string
	unused    bool // it is a member's initial-cluster, which etcd ignores while it has data
}

// outdatedFiles leaves out the configuration of a member that is down: its failure has
// another cause.
func (v View) outdatedFiles() (all []outdatedFile) {
	for _, step := range v.refreshmentOf(change{}).steps() {
		if h, ok := v.Host(step.Host); !ok || !h.Reachable() || step.Act == nil {
			continue
		}
		err := step.Until(v)
		if err == nil || isHidden(err) {
			continue
		}
		f := outdatedFile{host: step.Host, why: err.Error(), unused: step.ID == StepRefreshConfig}
		if a, ok := step.Act.(Refresh); ok && f.unused {
			if !v.stateOf(f.host).alive {
				continue
			}
			conf, _ := v.installation(f.host).Configured()
			want := a.peers(v)
			if len(conf.Initial) == len(want) && !slices.ContainsFunc(want, func(p config.Peer) bool { return !slices.Contains(conf.Initial, p) }) {
				f.why = a.path() + " on " + f.host + " does not have initial-cluster-state existing"
			}
		}
		all = append(all, f)
	}
	return all
}

func endpointsOutdated(v View) (all []finding) {
	// The lists are right only once the members are.
	if !v.Linear || len(v.strays()) > 0 || slices.ContainsFunc(v.memberStates(), func(s memberState) bool { return s.wrongPeerURL(v) }) {
		return nil
	}
	var used, unused []string
	var hosts []string
	for _, f := range v.outdatedFiles() {
		switch {
		case slices.Contains(v.pendingUpdates(), f.host):
		case f.unused:
			unused = append(unused, f.why)
		default:
			used, hosts = append(used, f.why), append(hosts, f.host)
		}
	}
	switch hosts = slices.Compact(hosts); {
	case len(hosts) == 1:
		return []finding{{host: hosts[0], message: strings.Join(used, "; "), remedy: v.reloading()}}
	case len(hosts) > 1:
		return []finding{{message: strings.Join(used, "; "), remedy: v.reloading()}}
	case len(unused) > 0:
		return []finding{{severity: SeverityInfo, message: strings.Join(unused, "; ") + "; etcd reads this only if its data directory is empty", remedy: v.reloading()}}
	}
	return nil
}

func hostsUnreachable(v View) (all []finding) {
	for _, h := range v.Hosts {
		_, wanted := v.Wanted.Host(h.Name)
		if !h.Reachable() && !isFormerHost(v, h.Name) && (!wanted || !v.Exists() || v.stateOf(h.Name).alive) && !slices.Contains(v.pendingUpdates(), h.Name) {
			all = append(all, finding{host: h.Name, message: h.Name + " cannot be reached: " + short(h.Problem),
				manual: "To go on, " + h.accessAdvice("repair SSH access to the host. If it is permanently gone, remove it from "+v.Inventory.Path) + "."})
		}
	}
	return all
}

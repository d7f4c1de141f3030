package ops

import (
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/runbook"
)

// With --force-confold, dpkg keeps a configuration file that was changed on the host, and asks no question.
var upgrade = "apt-get update && " +
	"DEBIAN_FRONTEND=noninteractive apt-get -y -o Dpkg::Options::=--force-confold upgrade"

var PatchHosts = runbook.New("patchHosts", "patches and reboots the hosts of etcd and PostgreSQL", func(r *runbook.Runbook) {
	group := r.Group(r.Option("group", "all", "patch only the hosts of this group of the inventory"))
	skipped := strings.Split(r.Option("skip", "", "hosts to leave out, comma separated"), ",")
	for _, host := range skipped {
		if host != "" && !slices.Contains(r.Group("all"), host) {
			r.Reject("-skip names %q, and the inventory has no such host", host)
		}
	}
	members := r.Members()
	for _, host := range primariesLast(r) {
		if !slices.Contains(group, host) || slices.Contains(skipped, host) || r.Var(host, "patch_hold", "false") != "false" {
			continue
		}
		patch := func() {
			r.Command("patch", host, "sh", "-c", upgrade).Timeout(30 * time.Minute)
			r.Reboot(host)
		}
		r.SwitchOver(host)
		if slices.Contains(members, host) {
			r.WhileStopped(host, patch)
		} else {
			patch()
		}
		r.WaitFor(runbook.PostgresServesOn(host))
	}
})

// primariesLast returns the hosts of the members and of the databases, so that a primary moves to a patched host.
func primariesLast(r *runbook.Runbook) []string {
	hosts := r.Members()
	for _, cluster := range r.DatabaseClusters() {
		hosts = append(hosts, r.DatabaseHosts(cluster)...)
	}
	var first, last []string
	for _, host := range hosts {
		switch {
		case slices.Contains(first, host), slices.Contains(last, host):
		case r.RunsPrimary(host):
			last = append(last, host)
		default:
			first = append(first, host)
		}
	}
	return append(first, last...)
}

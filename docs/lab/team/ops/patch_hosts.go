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

var PatchHosts = runbook.New("patchHosts", "patches and reboots the members' hosts", func(r *runbook.Runbook) {
	skipped := strings.Split(r.Option("skip", "", "hosts to leave out, comma separated"), ",")
	for _, host := range r.Members() {
		if slices.Contains(skipped, host) {
			continue
		}
		r.Require(runbook.NoPrimaryOn(host))
		r.WhileStopped(host, func() {
			r.Command("patch", host, "sh", "-c", upgrade).Timeout(30 * time.Minute)
			r.Reboot(host)
		})
		r.WaitFor(runbook.PostgresServesOn(host))
	}
})

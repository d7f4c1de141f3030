package clientadvice

import (
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/version"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/facts"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/dcs"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/probe"
	"github.com/etcdrill/etcdrill/sop/view"
)

// Patroni does not finish its start without the member list. Later it does without, and keeps the members that it knows.

// adviseMemberList names the releases that are the cause. No permission of the client's user helps.
func (r rejection) adviseMemberList() (cause string) {
	v, c, f := r.site.view, r.client, r.finding
	var causes []string
	if release := version.Etcd(v.LookAt(r.memberHost()).Version); release.IsKnownToHave(version.ListsMembersOnlyToRoot) {
		causes = append(causes, "etcd "+release.String()+" shows it only to root (etcd#21516)")
		fixed := slices.MaxFunc([]version.Version{version.ListsMembersOnlyToRoot.FixedFor(release), release.NewestTested()},
			version.Version.Compare)
		f.Add("Upgrade etcd to any later patch release.")
		f.Advise(advice.Do(advice.Upgrade(fixed.String())).Afterwards())
	}
	if access, _ := facts.ClientAccess(v, c.Host, c.Client); access.Request.ListsBeforeLogin {
		installed := c.Host.InstalledPatronis[c.Path]
		causes = append(causes, "Patroni "+installed+" asks for it before its login, which this release of etcd does not allow")
		f.Add("Upgrade Patroni to " + dcs.FirstToLogIn + ", or to a newer release.")
		r.restart()
	}
	if len(causes) == 0 {
		f.Add("Patroni needs that list at each start. Check that all members run the same release.")
		return "the member denies it"
	}
	return strings.Join(causes, ", and ")
}

// FailsOnlyAtStart reports whether a Patroni works, and is denied nothing but the member list. An older
// Patroni does not count: it also fails to renew its lease as soon as it needs to log in again.
func (r ClientResults) FailsOnlyAtStart(v view.View) bool {
	reasons := r.Reasons()
	if len(reasons) != 1 || reasons[0].Stage != probe.StageMemberList {
		return false
	}
	h := v.HostOrZero(reasons[0].Host)
	for _, i := range h.PatroniInstances() {
		if report, err := view.InstanceStatus(v, h, i); i.Path == reasons[0].File {
			return err == nil && report.LogsIn() && ConfirmsAccess(h, report)
		}
	}
	return false
}

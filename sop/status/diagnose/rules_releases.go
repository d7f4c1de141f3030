package diagnose

import (
	"fmt"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/internal/version"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/view"
)

// versionsUnsupported finds the releases that are too old for the command upgrade.
func versionsUnsupported(v view.View) []advice.Finding {
	tooOld := view.UnsupportedReleases(v)
	if len(tooOld) == 0 {
		return nil
	}
	oldest := version.Etcd(version.OldestEtcd() + ".0")
	f := advice.Finding{Message: "etcd " + strings.Join(tooOld, " and ") + " is not supported"}
	f.Instruct("Save a snapshot. Then upgrade to etcd " + oldest.Line() + " by hand, one member and one " +
		"minor version at a time, as etcd's upgrade guide describes. Debian 12 has that version.")
	f.Advise(advice.Do(advice.Upgrade(oldest.AddMinors(1).NewestTested().String())).Afterwards())
	return []advice.Finding{f}
}

// versionsNewerThanKnown finds the programs whose minor version came after this release of etcdrill.
func versionsNewerThanKnown(v view.View) []advice.Finding {
	var newer []string
	compare := func(program, reported, newestKnown string) {
		running, isKnown := version.Parse(reported)
		known, _ := version.Parse(newestKnown + ".0")
		if isKnown && known.MinorsUpTo(running) > 0 {
			newer = textfmt.AppendNew(newer, fmt.Sprintf("%s %s is newer than %s", program, running, newestKnown))
		}
	}
	for _, release := range v.Versions() {
		compare("etcd", release, version.NewestEtcd())
	}
	for _, instance := range runningInstances(v) {
		compare("Patroni", instance.Status.Version, version.NewestPatroni)
	}
	for _, h := range v.Hosts {
		reported, _ := step.VIPManagerVersion(v, h.Name)
		compare("vip-manager", reported, version.NewestVIPManager)
	}
	if len(newer) == 0 {
		return nil
	}
	return []advice.Finding{{
		Message: strings.Join(newer, "; ") + "; this release of etcdrill knows nothing newer",
		Advice:  advice.Steps{advice.Say("Upgrade etcdrill, or try each change on a staging site first.")},
	}}
}

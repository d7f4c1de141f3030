package maintenance

import (
	"fmt"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/internal/version"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/procedure"
	"github.com/etcdrill/etcdrill/sop/view"
)

// targetRelease returns the target release. It refuses if there is no supported path to it from the
// versions that the members run.
func (p Upgrade) targetRelease(v view.View) (version.Version, error) {
	to, ok := version.ParseRelease(p.Version)
	if !ok {
		return to, &plan.Refusal{
			Safeguard: safeguard.ValidVersion,
			Found:     fmt.Sprintf("%q is not an etcd release", p.Version),
			Hint:      advice.Say("give an etcd release, such as 3.6.16"),
		}
	}
	if !v.Exists() {
		return to, guard.RefuseNoCluster(v, p.manualRollback(v, procedure.StatusHint()))
	}
	if err := checkVersionsSupported(v, to); err != nil {
		return to, err
	}
	if err := checkPathOf34(v, to); err != nil {
		return to, err
	}
	if p.Down {
		return to, p.checkDowngradePath(v, to)
	}
	return to, p.checkUpgradePath(v, to)
}

// checkVersionsSupported refuses if the target, or what a voter runs, is not a supported minor version.
func checkVersionsSupported(v view.View, to version.Version) error {
	if !to.IsSupported() {
		hint := "give a release of " + version.UpgradeTargets() + "; " +
			"etcdrill knows the upgrade path and its hazards only for those"
		return &plan.Refusal{
			Safeguard: safeguard.KnownVersion,
			Found:     fmt.Sprintf("etcd %s is not a supported minor version", to),
			Hint:      advice.Say(hint),
		}
	}
	for _, m := range v.LivingVoters() {
		running := v.LookOf(m.ID).Version
		if r, _ := version.ParseRelease(running); !r.IsSupported() {
			hint := fmt.Sprintf("if it is older than %[1]s, upgrade to %[1]s by hand with etcd's upgrade guide; "+
				"etcdrill can upgrade from there", version.OldestEtcd())
			return &plan.Refusal{
				Safeguard: safeguard.KnownVersion, Host: v.HostOf(m),
				Found: fmt.Sprintf("the member runs etcd %s, which is not a supported minor version", textfmt.OrNone(running)),
				Hint:  advice.Say(hint),
			}
		}
	}
	if procedure.OldestVoter(v).IsZero() {
		return &plan.Refusal{
			Safeguard: safeguard.VotersAnswer,
			Found:     "no voter reports its version",
			Hint:      procedure.StatusHint(),
		}
	}
	return nil
}

func (p Upgrade) checkDowngradePath(v view.View, to version.Version) error {
	low, high := view.ReleaseRange(v)
	// With mixed minor versions, a newer patch release of the lower one is allowed.
	patchesLowerMinor := low.Line() != high.Line() && to.Line() == low.Line()
	switch {
	case to.Compare(low) > 0 && !patchesLowerMinor:
		return &plan.Refusal{
			Safeguard: safeguard.NotNewer,
			Found:     fmt.Sprintf("-downgrade needs an older version, and the oldest member runs %s", low),
			Hint:      advice.Say("to upgrade: %s", advice.Upgrade(p.Version)),
		}
	case to.MinorsUpTo(high) > 1:
		return &plan.Refusal{
			Safeguard: safeguard.OneMinor,
			Found: fmt.Sprintf("%s and %s are %d minor versions apart, and etcd downgrades one minor version at a time",
				high, to, to.MinorsUpTo(high)),
			Hint: firstDowngradeHint(high),
		}
	}
	return nil
}

// firstDowngradeHint advises the downgrade from a release to the minor version before it.
func firstDowngradeHint(from version.Version) advice.Text {
	first := from.AddMinors(-1).NewestTested()
	return advice.Say("first: %s", advice.Downgrade(first.String()))
}

func (p Upgrade) checkUpgradePath(v view.View, to version.Version) error {
	low, high := view.ReleaseRange(v)
	switch {
	case to.Compare(high) < 0:
		hint := advice.Say("to downgrade: %s", advice.Downgrade(p.Version))
		if to.MinorsUpTo(high) > 1 {
			hint = advice.Say("etcd downgrades one minor version at a time; ").Join(firstDowngradeHint(high))
		}
		isMixed := low.Line() != high.Line()
		if isMixed && to.Compare(low) > 0 && to.Line() != low.Line() {
			hint = advice.Say("first: %s", advice.Upgrade(high.String()))
		}
		return &plan.Refusal{
			Safeguard: safeguard.NotOlder,
			Found:     fmt.Sprintf("%s is older than %s, which a member runs", to, high),
			Hint:      hint,
		}
	case low.MinorsUpTo(to) > 1:
		return &plan.Refusal{
			Safeguard: safeguard.OneMinor,
			Found: fmt.Sprintf("%s and %s are %d minor versions apart, and etcd upgrades one minor version at a time",
				low, to, low.MinorsUpTo(to)),
			Hint: advice.Say("first: %s", advice.Upgrade(low.NextUpgrade().String())),
		}
	}
	return checkPatchLevels(v, to, high)
}

// checkPatchLevels refuses a minor upgrade while a voter runs a patch release that is too old for it.
func checkPatchLevels(v view.View, to, high version.Version) error {
	for _, m := range v.MembersByHost() {
		if m.Learner || !v.Alive(m) {
			continue
		}
		r := version.Etcd(v.LookOf(m.ID).Version)
		minimum := r.MinimumForUpgrade()
		if r.MinorsUpTo(to) != 1 || r.Compare(minimum) >= 0 {
			continue
		}
		first := advice.Upgrade(r.NextUpgrade().String())
		if high.Line() != r.Line() { // the members on the newer minor version are downgraded
			first = first.With(advice.FlagDowngrade)
		}
		return &plan.Refusal{
			Safeguard: safeguard.PatchLevel, Host: v.HostOf(m),
			Found: fmt.Sprintf("the member runs %s; every member must run %s or newer before the upgrade to %s, "+
				"because older releases can store promoted members as learners and keep removed members "+
				"in their database (etcd issues 19557, 20793, 20967)", r, minimum, to.Line()),
			Hint: advice.Say("first: %s", first),
		}
	}
	return nil
}

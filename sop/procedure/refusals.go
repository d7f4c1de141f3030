package procedure

import (
	"fmt"
	"slices"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/view"
)

// RefuseNoClusterToJoin refuses to add members when no member answers.
func RefuseNoClusterToJoin(v view.View) error {
	return guard.RefuseNoCluster(v, advice.FirstOf(RestartHint(v), advice.Say(movedClusterHint(v)), statusOrCreateHint()))
}

// RefuseInvalidHost refuses an argument that is no host's name.
func RefuseInvalidHost(h string, why error) error {
	return &plan.Refusal{
		Safeguard: safeguard.ValidHost, Host: h,
		Found: why.Error(),
		Hint:  advice.Say("write the host exactly as in the inventory"),
	}
}

// RefuseUnknownHost refuses a host that neither the inventory nor the member list has.
func RefuseUnknownHost(h string, hint advice.Text) error {
	return &plan.Refusal{
		Safeguard: safeguard.KnownHost, Host: h,
		Found: fmt.Sprintf("%s is not in the inventory and is not a member", h),
		Hint:  hint,
	}
}

// RefuseExistingVoter refuses to add a host that has a voter.
func RefuseExistingVoter(h string, m view.Member, hint advice.Text) error {
	return &plan.Refusal{
		Safeguard: safeguard.NoMemberYet, Host: h,
		Found: fmt.Sprintf("the host is already a voter, member %s", view.ID(m.ID)),
		Hint:  hint,
	}
}

// CheckHosts refuses a list of hosts that is empty, repeats a host, or names one that the
// inventory does not have.
func CheckHosts(v view.View, names []string) error {
	hint := "name hosts of the inventory, separated by commas: " + view.JoinHosts(v.MemberStates())
	for i, h := range names {
		if !InInventory(v, h) {
			if slices.Contains(health.HostsToAdd(v), h) {
				hint = "the cluster knows that host, so add " + h + " to the inventory"
			}
			return &plan.Refusal{
				Safeguard: safeguard.KnownHost,
				Found:     fmt.Sprintf("%q is not in group %s of the inventory", h, v.Wanted.Name),
				Hint:      advice.Say(hint),
			}
		}
		if slices.Contains(names[:i], h) {
			return &plan.Refusal{
				Safeguard: safeguard.ValidHosts, Host: h,
				Found: fmt.Sprintf("%s is given twice", h),
				Hint:  advice.Say(hint),
			}
		}
	}
	if len(names) == 0 {
		return &plan.Refusal{Safeguard: safeguard.ValidHosts, Found: "no host is given", Hint: advice.Say(hint)}
	}
	return nil
}

// FirstRefusal returns the refusal of the first safeguard that does not hold. It ignores waivers.
func FirstRefusal(v view.View, needs ...plan.Safeguard) error {
	for _, s := range needs {
		if err := s.Holds(v); err != nil {
			return plan.AsRefusal(v, s, err)
		}
	}
	return nil
}

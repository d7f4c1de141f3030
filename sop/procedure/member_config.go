package procedure

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/varname"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/view"
)

// WriteConf returns the step that writes a member's configuration.
func WriteConf(v view.View, h string, write plan.Act, written plan.Condition) plan.Step {
	return plan.Step{
		ID:    plan.StepWriteConfig,
		Title: "write " + v.ConfName(h),
		Host:  h,
		Act:   write,
		Until: written,
	}
}

// addressSafeguards must hold before members start on some hosts.
func addressSafeguards(v view.View, names []string) []plan.Safeguard {
	if len(v.AddressChangesOn(names...)) == 0 {
		return nil
	}
	return append(guard.NoClones(v), plan.Check(safeguard.PeerURL, checkPeersCanMeet))
}

func checkPeersCanMeet(v view.View) error {
	if !health.TooManyMoved(v) || v.ClusterSize() == 1 {
		return nil
	}
	return &plan.Refusal{
		Found:  "too many hosts have new addresses: " + view.DescribeAddressChanges(view.FoundAddressChanges(v)),
		Needed: "a quorum at its old addresses, because only a quorum can update a peer URL",
		Hint:   advice.Say("for the commands that rebuild the cluster with its data: %s", advice.StatusAsRoot()),
	}
}

// WarnOfOutdatedFiles names the files with an old address that no step updates.
func WarnOfOutdatedFiles(pl *plan.Plan, v view.View) {
	for _, file := range health.OutdatedFiles(v) {
		plan.WarnOfFollowUp(pl, v, advice.NoteOn(file.Host, "replace old addresses by hand: %s", file))
	}
}

// PeerURLMayChange checks that the member is a voter, and that the inventory matches the other
// members.
func PeerURLMayChange(name string) plan.Safeguard {
	return plan.Check(safeguard.PeerURL, func(v view.View) error {
		switch s := view.MemberStateOn(v, name); {
		case s.Member.Learner: // before 3.6.12 an update makes it a voter
			return &plan.Refusal{
				Host:   name,
				Found:  "the member is a learner",
				Needed: "a voter",
				Hint:   advice.Say("remove the learner and add the host again"),
			}
		case health.InventoryURLMismatch(v) != "":
			return &plan.Refusal{
				Host: name,
				Found: "no member has the peer URL that the inventory gives it; this one has " +
					strings.Join(s.Member.PeerURLs, ","),
				Needed: "an inventory that describes the cluster",
				Hint: advice.Say("correct the host's name, etcd_peer_port or etcd_scheme in " +
					view.FilesWithVariables(v, varname.PeerPort, varname.Scheme)),
			}
		}
		return guard.CheckLeadersDistinct(v)
	})
}

// UpdatePeerURL returns the step that changes a member's URL in the member list.
func UpdatePeerURL(a plan.UpdatePeerURL, needs ...plan.Safeguard) plan.Step {
	return plan.Step{
		ID:    plan.StepUpdatePeerURL,
		Title: "update the peer URL",
		Needs: needs,
		Act:   a,
		Until: func(v view.View) error {
			if m, _ := v.ByID(a.ID); !slices.Contains(m.PeerURLs, a.URL) {
				return fmt.Errorf("the member list does not have %s", a.URL)
			}
			return nil
		},
		Patience:     plan.Electing,
		WaitsForEtcd: true,
	}
}

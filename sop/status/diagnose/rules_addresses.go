package diagnose

import (
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/status/predict"
	"github.com/etcdrill/etcdrill/sop/status/remedy"
	"github.com/etcdrill/etcdrill/sop/view"
)

// changedAddresses is about a majority that is not at the peer URLs in its data.
func changedAddresses(v view.View) advice.Finding {
	changes := view.FoundAddressChanges(v)
	if health.StoppedDataHidden(v) {
		return needsRootFinding("no quorum: the hosts seem to have new addresses, because their files list others")
	}
	if len(changes) == 0 {
		return changedPeerURLs(v)
	}
	f := advice.Finding{Message: "no quorum: the hosts have new addresses: " + view.DescribeAddressChanges(changes)}
	if clone := predict.FirstRefusal(v, guard.NoClones(v), nil); clone != nil {
		f.Message += "; but " + clone.Found
		f.Cause = advice.UnknownCauseWith("a host of the inventory may be a clone")
		f.Advise(advice.Say("Do not restore a snapshot yet: ").Join(clone.Hint).Add("."))
		return f
	}
	f.Advice = remedy.RebuildCluster(v).Advice
	if f.Condition() == "" {
		f.Advise(f.Remedy().Afterwards())
	}
	if outdated := health.OutdatedFiles(v); len(outdated) > 0 {
		f.Add("Replace these old addresses by hand:")
		for _, file := range outdated {
			f.Add(file.String() + ".")
		}
	}
	return f
}

// changedPeerURLs is about members that were given other ports or names on the same addresses.
func changedPeerURLs(v view.View) advice.Finding {
	var old []string
	repairs := advice.Say("After each change, repair that member:")
	for _, c := range health.MovedMembers(v) {
		old = append(old, c.ValueIn(health.InData))
		repairs = repairs.Add(" %s", advice.RepairMember(c.Host))
	}
	return advice.Finding{
		Message: "no quorum: the members' data has other peer URLs than their configurations: " + strings.Join(old, ", "),
		Advice: advice.Steps{
			advice.Say("If you can, go back to those URLs. Then change one member at a time in the inventory."),
			repairs,
			remedy.RebuildCluster(v).Remedy().OnlyIf("the old URLs cannot be used again, and no etcd runs at them"),
		},
	}
}

// outdatedAddresses leaves the files to changedAddresses while that applies.
func outdatedAddresses(v view.View) (all []advice.Finding) {
	if health.TooManyMoved(v) {
		return nil
	}
	for _, file := range health.OutdatedFiles(v) {
		f := advice.Finding{Host: file.Host, Message: file.String()}
		f.Instruct("Replace the old addresses. Then reload Patroni, or restart vip-manager for a new VIP.")
		all = append(all, f)
	}
	return all
}

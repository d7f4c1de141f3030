package guard

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/varname"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/view"
)

// WithSharedHostSafeguards refuses a plan that changes the unit or a file of another cluster's member,
// or that reboots its host.
func WithSharedHostSafeguards(p plan.Plan, v view.View) plan.Plan {
	var hosts []string
	pending := map[string][]plan.Act{}
	for _, s := range p.Steps() {
		name := plan.HostOfAct(s.Act)
		mayAffectOthers := v.IsSharedHost(name) || plan.IsReboot(s.Act)
		if mayAffectOthers && s.Until(v) != nil {
			hosts = textfmt.AppendNew(hosts, name)
			pending[name] = append(pending[name], s.Act)
		}
	}
	for _, name := range hosts {
		p.Needs = append(slices.Clip(p.Needs), leavesOtherMembers(name, pending[name]))
	}
	return p
}

func leavesOtherMembers(name string, acts []plan.Act) plan.Safeguard {
	return plan.Waivable(plan.Check(safeguard.SharedHost, func(v view.View) error {
		if others := otherMemberUnits(v, name); len(others) > 0 && slices.ContainsFunc(acts, plan.IsReboot) {
			return refuseReboot(name, others)
		}
		for _, other := range v.OtherMembersOn(name) {
			var changed []string
			for _, a := range acts {
				changed = textfmt.AppendNew(changed, partsChangedBy(v, a, other)...)
			}
			if len(changed) > 0 {
				return refuseSharedParts(v, name, other, changed)
			}
		}
		if slices.Contains(acts, plan.Act(plan.AddLearner{Host: name})) {
			return checkPortsAreInInventory(v, name)
		}
		return nil
	}))
}

// otherMemberUnits returns where the members of other clusters run on a host. If this cluster has no member
// there, as on a database host, every etcd process counts.
func otherMemberUnits(v view.View, name string) (units []string) {
	for _, other := range v.OtherMembersOn(name) {
		units = textfmt.AppendNew(units, other.Unit)
	}
	if v.IsMemberHost(name) {
		return textfmt.AppendNew(units, v.OtherEtcdsOn(name)...)
	}
	for _, process := range v.HostOrZero(name).Facts.Processes[member.Program] {
		units = textfmt.AppendNew(units, cmp.Or(process.Unit, fmt.Sprintf("process %d", process.PID)))
	}
	return units
}

func refuseReboot(name string, otherUnits []string) error {
	return &plan.Refusal{
		Host:   name,
		Found:  "a reboot also stops the member of another cluster in " + strings.Join(otherUnits, ", "),
		Needed: "a cluster that keeps its quorum without that member",
		Hint: advice.Say("run status with that cluster's inventory; if one more voter may fail, add -waive=" +
			safeguard.OnHost(safeguard.SharedHost, name)),
	}
}

// partsChangedBy returns the unit, files and directories of another member that an action changes.
func partsChangedBy(v view.View, a plan.Act, other member.Installation) (parts []string) {
	if unit, changesUnit := plan.EffectOf[plan.ChangesUnit](a, v); changesUnit && unit.Unit == other.Unit && !plan.TakesDown(a) {
		return []string{other.Unit}
	}
	resolved := func(path string) string { return v.RealPath(plan.HostOfAct(a), path) }
	for _, changed := range plan.ChangedPaths(a, v) {
		if changed == "" {
			continue
		}
		for _, theirs := range other.Paths() {
			if view.IsWithin(resolved(theirs), resolved(changed)) || view.IsWithin(resolved(changed), resolved(theirs)) {
				parts = append(parts, theirs)
			}
		}
	}
	return parts
}

func refuseSharedParts(v view.View, name string, other member.Installation, parts []string) error {
	ours := view.InstallationOn(v, name)
	hint := ownInstallationHint(v, name)
	if view.IsMembersHost(v, name) && ours.Own() { // variables do not move the files of an existing member
		hint = advice.Say(fmt.Sprintf("give one of the members its own copy, and name that in its unit or configuration; "+
			"or, if the change suits both, add -waive=%s", safeguard.OnHost(safeguard.SharedHost, name)))
	}
	return &plan.Refusal{
		Host: name,
		Found: fmt.Sprintf("the plan changes what the member of another cluster in %s uses: %s",
			other.Unit, strings.Join(parts, ", ")),
		Needed: "a unit, files and directories that only this cluster's member uses",
		Hint:   hint,
	}
}

// checkPortsAreInInventory refuses ports that only the files of a former member show. Once the host is
// in the inventory, its ports are what tells its members apart.
func checkPortsAreInInventory(v view.View, name string) error {
	in, spec := view.InstallationOn(v, name), v.Spec(name)
	lacksPeerPort := !spec.IsSet(varname.PeerPort) && member.PortOf(in.PeerURL) != v.Wanted.PeerPort
	lacksClientPort := !spec.IsSet(varname.Port) && member.PortOf(in.ClientURL) != v.Wanted.ClientPort
	if !lacksPeerPort && !lacksClientPort {
		return nil
	}
	return &plan.Refusal{
		Host:   name,
		Found:  "the host has a member of another cluster too, and the inventory does not have the ports of the new one",
		Needed: "an inventory that tells the members on this host apart",
		Hint:   ownInstallationHint(v, name),
	}
}

// ownInstallationHint says how a new member can share a host with that of another cluster.
func ownInstallationHint(v view.View, name string) advice.Text {
	variables := []string{varname.SystemdUnit, varname.Conf, varname.Data, varname.Port, varname.PeerPort}
	if v.LayoutOn(view.AnyHost).TLS {
		variables = append(variables, "etcd_ca_file", "etcd_cert_file", "etcd_key_file")
	}
	return advice.Say(fmt.Sprintf("to share the host, give %s values that the other member does not use for %s "+
		"(see docs/tasks/shared-witness.md)", name, strings.Join(variables, ", ")))
}

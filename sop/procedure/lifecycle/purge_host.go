package lifecycle

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/plan/show"
	"github.com/etcdrill/etcdrill/sop/procedure"
	"github.com/etcdrill/etcdrill/sop/view"
)

// PurgeHost deletes the remaining etcd files on a host that belongs to no cluster.
type PurgeHost struct{ Host string }

// String implements Procedure.
func (p PurgeHost) String() string { return "purgeHost " + p.Host }

// Traits implements plan.HasTraits.
func (p PurgeHost) Traits() plan.ProcedureTraits {
	return plan.ProcedureTraits{
		Subjects:       []string{p.Host},
		IgnoresClients: true,
	}
}

// Plan implements Procedure.
func (p PurgeHost) Plan(v view.View) (plan.Plan, error) {
	h := p.Host
	if err := view.CheckHostName(h); err != nil {
		return plan.Plan{}, procedure.RefuseInvalidHost(h, err)
	}
	if err := checkHasNoMember(v, h); err != nil {
		return plan.Plan{}, err
	}
	v = view.WithInstallations(v, member.Recall)
	steps := append([]plan.Step{step.DisableUnit(v, h), step.StopUnit(v, h)}, purgeSteps(v, h)...)
	pl := plan.Plan{
		NoCluster: true,
		Needs: []plan.Safeguard{
			guard.HostsReachable(h),
			guard.NotManagedByKubeadm(),
			provenNotMember(h),
			noForeignEtcd(h),
		},
		Subjects: []string{h},
		Stages:   []plan.Stage{procedure.Stage("delete the remaining files", steps...)},
	}
	plan.Warn(&pl, v, guard.UnrelatedDirWarnings(v, h)...)
	plan.Warn(&pl, v, keptKeyWarnings(v, h)...)
	plan.Warn(&pl, v, step.UnknownEndWarnings(v, h)...)
	pl = step.UnlessDone(pl, v)
	if !pl.Empty() {
		pl.Consent = p.consent(v)
	}
	return pl, nil
}

// checkHasNoMember refuses a host that has a member of this cluster or of another one.
func checkHasNoMember(v view.View, h string) error {
	if m, listed := v.At(h); listed {
		hint := advice.Say("remove the member first: %s", advice.RemoveMember(h))
		return &plan.Refusal{
			Safeguard: safeguard.NoMember, Host: h,
			Found: fmt.Sprintf("the host runs member %s of cluster %s", view.ID(m.ID), view.ID(v.ClusterID())),
			Hint:  hint,
		}
	}
	if err := procedure.FirstRefusal(v, guard.NoMemberOnHost(h)); err != nil {
		return err
	}
	l := view.ReportOn(v, h)
	isForeign := v.Exists() && l.ClusterID != v.ClusterID()
	mayHavePeers := !v.Linear && len(l.Members) > 1
	if l.Answers() && (isForeign || mayHavePeers) {
		return &plan.Refusal{
			Safeguard: safeguard.NoMember, Host: h,
			Found: fmt.Sprintf("member %s of cluster %s answers on this host", view.ID(l.MemberID), view.ID(l.ClusterID)),
			Hint:  advice.Say("remove the member from its own cluster first"),
		}
	}
	return nil
}

// consent returns the confirmation for the purge. Its code is the ID of the cluster whose data
// is on the host, or a digest if the data has no readable ID.
func (p PurgeHost) consent(v view.View) *plan.Consent {
	hv, _ := v.Host(p.Host)
	c := &plan.Consent{Verb: "delete", Shown: advice.NewNotes("inventory: "+v.Inventory.Path, "host: "+p.Host)}
	left := []string{p.String(), v.Inventory.Path}
	for _, path := range guard.EtcdDirs(v, p.Host) {
		d := hv.Facts.Dirs[path]
		line := fmt.Sprintf("%s: %s", path, textfmt.Bytes(d.UsedBytes))
		if who, err := view.Identify(d.WALHead); err == nil {
			c.Code = view.ID(who.Cluster)
			line += fmt.Sprintf(", member %s of cluster %s", view.ID(who.Member), view.ID(who.Cluster))
		}
		c.Show(line)
		for _, a := range d.Aside {
			c.Show(fmt.Sprintf("%s: %s, set aside", a.Path, textfmt.Bytes(a.Bytes)))
			left = append(left, a.Path)
		}
	}
	c.Show(describeOldCopies(v, p.Host)...)
	if c.Code == "" && view.CheckReadableOn(v, p.Host, view.DataDirs(v.Spec(p.Host))...) == nil {
		c.Code = plan.Digest(strings.Join(left, "\n"))
	}
	return c
}

// noForeignEtcd checks that no etcd runs on the host, except for a member that was removed
// from this cluster. An etcd without a usable response may be a member of another cluster,
// with a different CA.
func noForeignEtcd(name string) plan.Safeguard {
	return plan.Safeguard{
		Name: safeguard.NoMember,
		Show: show.OnHost("systemctl status %s; ss -ltnp", show.Unit()),
		Holds: guard.OnHost(name, func(v view.View, facts host.Facts) error {
			spec := v.Spec(name)
			who, _ := view.Identify(view.WALHead(facts, spec))
			_, runs := facts.Ports[spec.PeerPort]
			if !runs && !facts.Units[v.UnitName(name)].Runs() {
				return nil
			}
			if v.Linear && procedure.HasClusterData(v, name) && !view.RunsUnknownEtcd(v, name) {
				return nil
			}
			return &plan.Refusal{
				Host: name,
				Found: fmt.Sprintf("etcd is running on this host and may be a member of another cluster (its "+
					"WAL has cluster ID %s)", view.ID(who.Cluster)),
				Needed: "a host on which etcd is not running",
				Hint: advice.Say("if you are sure that it is not needed, stop it on that host first: %s",
					show.Systemctl(v, name, "stop")),
			}
		}),
	}
}

// provenNotMember checks that a host has no member when no member responds to confirm that. It
// refuses a host that is in the inventory. It also refuses a host that has this cluster's
// data, which may be a member's host under another name.
func provenNotMember(name string) plan.Safeguard {
	return plan.Waivable(plan.Check(safeguard.NoMember, func(v view.View) error {
		if v.Exists() {
			return nil
		}
		const needed = "a member list that shows that the host is not a member"
		if _, inFile := v.Wanted.Host(name); inFile {
			if _, others := guard.AbsentPeers(v); len(v.Wanted.Hosts) == 1 && len(others) == 0 {
				return nil
			}
			return &plan.Refusal{
				Host: name,
				Found: "the host is in the inventory, and no member answers to confirm that it has been " +
					"removed",
				Needed: needed,
				Hint: advice.FirstOf(procedure.RestartHint(v),
					advice.Say("to delete the whole cluster: %s", advice.Run(advice.TargetPurgeCluster))),
			}
		}
		hv, _ := v.Host(name)
		who, err := view.Identify(view.WALHead(hv.Facts, v.Spec(name)))
		ownIDs := append(view.PresentClusters(v), v.Admin.ClusterID)
		if err == nil && slices.Contains(ownIDs, who.Cluster) {
			return &plan.Refusal{
				Host: name,
				Found: fmt.Sprintf("the host has the data of member %s of this inventory's cluster %s, "+
					"and no member answers to confirm that it has been removed", view.ID(who.Member),
					view.ID(who.Cluster)),
				Needed: needed,
				Hint:   advice.Say("start etcd on the cluster's hosts, then run the same command again"),
			}
		}
		return nil
	}))
}

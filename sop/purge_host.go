package sop

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/internal/member"
)

// PurgeHost deletes the remaining etcd files on a host that belongs to no cluster.
type PurgeHost struct{ Host string }

// String implements Procedure.
func (p PurgeHost) String() string { return "purgeHost " + p.Host }

func (p PurgeHost) traits() procedureTraits { return procedureTraits{ignoresClients: true} }

// Subject implements SingleHost.
func (p PurgeHost) Subject() string { return p.Host }

// Plan implements Procedure.
func (p PurgeHost) Plan(v View) (Plan, error) {
	h := p.Host
	if err := validHost(h); err != nil {
		return Plan{}, refuse("valid-host", h, "write the host exactly as in the inventory", "%v", err)
	}
	if m, listed := v.At(h); listed {
		return Plan{}, refuse("no-member", h, "remove the member first: removeMember "+h, "the host runs member %s of cluster %s", ID(m.ID), ID(v.ClusterID()))
	}
	if s := noMember(h); s.Holds(v) != nil {
		return Plan{}, refusalOf(s, s.Holds(v))
	}
	if l := v.LookAt(h); l.Answers() {
		if own := v.ClusterID(); v.Exists() && l.ClusterID != own || !v.Linear && len(l.Members) > 1 {
			return Plan{}, refuse("no-member", h, "remove the member from its own cluster first", "member %s of cluster %s answers on this host", ID(l.MemberID), ID(l.ClusterID))
		}
	}
	v = withInstallations(v, member.Cluster{Recall: true})
	plan := Plan{NoCluster: true, Warnings: append(unrelatedWarnings(v, h), keptKey(v, h)...), Subjects: []string{h}, Needs: []Safeguard{reachable(h), notKubeadm(), certainlyAlone(h), nothingForeign(h)}}
	steps := slices.Concat([]Step{
		disableUnit(v, h),
		stopUnit(v, h),
	}, purge(v, h))
	plan.Stages = []Stage{{"delete the remaining files", steps}}
	if plan = plan.ifOpen(v); !plan.Empty() {
		plan.Consent = p.consent(v)
	}
	return plan, nil
}

// consent returns the confirmation for the purge. Its code is the ID of the cluster whose data
// is on the host, or a digest if the data has no readable ID.
func (p PurgeHost) consent(v View) *Consent {
	hv, _ := v.Host(p.Host)
	c := &Consent{Verb: "delete", Shown: []string{"inventory: " + v.Inventory.Path, "host: " + p.Host}}
	left := []string{p.String(), v.Inventory.Path}
	for _, path := range etcdDirs(v, p.Host) {
		d := hv.Facts.Dirs[path]
		line := fmt.Sprintf("%s: %s", path, Bytes(d.UsedBytes))
		if who, err := Identify(d.WALHead); err == nil {
			c.Code = ID(who.Cluster)
			line += fmt.Sprintf(", member %s of cluster %s", ID(who.Member), ID(who.Cluster))
		}
		c.Shown = append(c.Shown, line)
		for _, a := range d.Aside {
			c.Shown = append(c.Shown, fmt.Sprintf("%s: %s, set aside", a.Path, Bytes(a.Bytes)))
			left = append(left, a.Path)
		}
	}
	if c.Code == "" && v.hiddenOn(p.Host, dataDirs(v.Spec(p.Host))...) == nil {
		c.Code = Digest(strings.Join(left, "\n"))
	}
	return c
}

// nothingForeign checks that no etcd runs on the host, except for a member that was removed
// from this cluster. An etcd without a usable response may be a member of another cluster,
// with a different CA.
func nothingForeign(name string) Safeguard {
	return Safeguard{Name: "no-member", Show: "systemctl status etcd; ss -ltnp",
		Holds: func(v View) error {
			facts, err := v.facts(name)
			if err != nil {
				return err
			}
			spec := v.Spec(name)
			who, _ := Identify(logOf(facts, spec))
			_, runs := facts.Ports[spec.PeerPort]
			if !runs && !facts.Units[v.unit(name)].Runs() {
				return nil
			}
			if id := v.ownID(); id != 0 && who.Cluster == id && v.Linear {
				return nil // a former member: the linearizable member list does not have it
			}
			return &Refusal{Host: name, Found: fmt.Sprintf("etcd is running on this host and may be a member of another cluster (its "+
				"WAL has cluster ID %s)", ID(who.Cluster)),
				Needed: "a host on which etcd is not running", Hint: "if you are sure that it is not needed, stop it on that host first: systemctl stop etcd"}
		}}
}

// certainlyAlone checks that a host has no member when no member responds to confirm that. It
// refuses a host that is in the inventory. It also refuses a host that has this cluster's
// data, which may be a member's host under another name.
func certainlyAlone(name string) Safeguard {
	return waivable(Safeguard{Name: "no-member", Show: "etcdctl member list",
		Holds: func(v View) error {
			if v.Exists() {
				return nil
			}
			const needed = "a member list that shows that the host is not a member"
			if _, inFile := v.Wanted.Host(name); inFile {
				if _, others := v.absentPeers(); len(v.Wanted.Hosts) == 1 && len(others) == 0 {
					return nil
				}
				return &Refusal{Host: name, Found: "the host is in the inventory, and no member answers to confirm that it has been removed", Needed: needed,
					Hint: cmp.Or(v.asItWas(), "to delete the whole cluster: purgeCluster")}
			}
			hv, _ := v.Host(name)
			if who, err := Identify(logOf(hv.Facts, v.Spec(name))); err == nil && slices.Contains(append(v.presentClusters(), v.Admin.ClusterID), who.Cluster) {
				return &Refusal{Host: name, Found: fmt.Sprintf("the host has the data of member %s of this inventory's cluster %s, "+
					"and no member answers to confirm that it has been removed", ID(who.Member), ID(who.Cluster)), Needed: needed,
					Hint: "start etcd on the cluster's hosts, then run the same command again"}
			}
			return nil
		}})
}

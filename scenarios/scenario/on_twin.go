package scenario

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

// A renamedFault describes itself with the hosts of a twin. It finds them through fault.Ground.Here.
type renamedFault struct {
	fault.Fault
	hosts rig.HostMap
}

func (f renamedFault) String() string { return f.hosts.Replace(f.Fault.String()) }

func (f renamedFault) Roles() (roles []fault.Role) {
	for _, r := range f.Fault.Roles() {
		if renamed := fault.Role(f.hosts.Replace(string(r))); renamed.Check() == nil { // a host name is not a valid role
			r = renamed
		}
		roles = append(roles, r)
	}
	return roles
}

// MoveToTwin moves a scenario that was written for the built-in inventory to a twin of the
// run's inventory. One that does not fit there is marked as skipped.
func MoveToTwin(ctx context.Context, s Scenario, all *Inventories) (Scenario, error) {
	return MoveToTwinOf(ctx, s, all, all.Fallback, "")
}

// MoveToTwinOf is MoveToTwin for a group of any inventory.
func MoveToTwinOf(ctx context.Context, s Scenario, all *Inventories, path, group string) (Scenario, error) {
	if s.Start.Layout != "" {
		s.SkipReason = "its layout has an inventory of its own"
		return s, nil
	}
	if err := all.Use(ctx, &s, path, group); err != nil {
		return s, err
	}
	g, err := s.Start.Inventory.Members(s.Start.Group)
	if err != nil {
		return s, err
	}
	if s.SkipReason = s.whyNotOnTwin(g); s.SkipReason != "" {
		return s, nil
	}
	spares, err := all.spareHosts(ctx, s.Start)
	if err != nil {
		return s, err
	}
	s.Renamed = rig.HostMap{}
	for i, h := range slices.Concat(s.Start.listedHosts()[:s.Start.hostCount()], spares) {
		s.Renamed[rig.BuiltInHost(i)] = h
	}
	s.Start.SpareHosts, s.Start.Before = spares, s.Renamed.ReplaceEach(s.Start.Before)
	s.Procedure, s.Ending.Says, s.Ending.Then = s.Renamed.Replace(s.Procedure), s.Renamed.Replace(s.Ending.Says), s.Renamed.ReplaceEach(s.Ending.Then)
	s.Strikes = slices.Clone(s.Strikes)
	for i := range s.Strikes {
		s.Strikes[i].Fault = renamedFault{s.Strikes[i].Fault, s.Renamed}
	}
	return s, nil
}

// BeforeMove undoes MoveToTwin, except that the scenario keeps the etcd version of the inventory.
func BeforeMove(s Scenario) Scenario {
	if s.Renamed == nil {
		return s
	}
	back := rig.HostMap{}
	for builtIn, own := range s.Renamed {
		back[own] = builtIn
	}
	s.Renamed = nil
	s.Start.Inventory = nil
	s.Start.Group = ""
	s.Start.SpareHosts = nil
	s.Start.Before = back.ReplaceEach(s.Start.Before)
	s.Procedure = back.Replace(s.Procedure)
	s.Ending.Says = back.Replace(s.Ending.Says)
	s.Ending.Then = back.ReplaceEach(s.Ending.Then)
	return s // the Source of a fault still has the built-in addresses
}

// whyNotOnTwin says why a scenario cannot run on a twin of a group. It is empty if it can.
func (s Scenario) whyNotOnTwin(g *inventory.Group) string {
	uses := func(is func(Procedure) bool) bool {
		return slices.ContainsFunc(Commands(s), func(c string) bool { return is(ProcedureOf(c)) })
	}
	wipes := uses(func(p Procedure) bool { return p.WholeCluster && p.Subject == nil })
	// More members change the arithmetic of the quorum, and with it what is refused.
	anySize := s.Start.Hosts == 0 && s.Ending.Diagnosis == nil && (s.Ending.Statuses == nil || slices.Contains(s.Ending.Statuses, 0)) &&
		!wipes && !uses(func(p Procedure) bool {
		return slices.Contains([]string{"migrate", "forgetHost", "snapshot"}, p.Name)
	})
	switch n := s.Start.hostCount(); {
	case s.Tier == Soak || IsWalkRun(s.Name):
		return "the soak test runs on the built-in inventory only"
	case len(g.Hosts) < n || len(g.Hosts) > n && !anySize:
		return fmt.Sprintf("it needs %s, and the inventory has %d", textfmt.Pluralize(n, "member"), len(g.Hosts))
	case s.Start.Vars != "":
		return "it sets variables of its own: " + strings.ReplaceAll(s.Start.Vars, "\n", ", ")
	case s.Start.Infra:
		return "it needs an infra host of its own"
	case wipes && g.Safeguard:
		return "it replaces or removes the cluster, and the inventory sets etcd_safeguard"
	}
	ownPorts := slices.ContainsFunc(g.Hosts, func(h inventory.Host) bool { return h.ClientPort != 2379 || h.PeerPort != 2380 })
	ownDirs := slices.ContainsFunc(g.Hosts, func(h inventory.Host) bool { return h.DataDir != config.DefaultDataDir || h.WALDir != "" })
	if (ownPorts || ownDirs) && (len(s.Swarm) > 0 || s.Ending.Diagnosis != nil) {
		return "it needs the default ports and data directory"
	}
	for _, k := range s.Strikes {
		switch kind := k.Fault.Kind(); {
		case ownPorts && (slices.Contains(faultsOnDefaultPorts, kind) || k.Named.hasValueWith(":2379")):
			return fmt.Sprintf("its fault %q needs the ports 2379 and 2380", kind)
		case ownDirs && slices.Contains(faultsOnDefaultDir, kind):
			return fmt.Sprintf("its fault %q needs the data directory %s", kind, config.DefaultDataDir)
		}
	}
	return ""
}

// The kinds of fault that do not follow the inventory.
var (
	faultsOnDefaultPorts = []string{"firewall", "peer URL", "foreign cluster", "mistake", "edited inventory"}
	faultsOnDefaultDir   = []string{"corruption", "truncate WAL", "truncate backend", "flip WAL", "flip backend", "image", "old image", "stale data", "former data",
		"foreign cluster", "lost data", "newer file", "mistake", "rewind"}
)

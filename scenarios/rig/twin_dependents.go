package rig

import (
	"cmp"
	"context"
	"path"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/parallel"
	"github.com/etcdrill/etcdrill/sop/capture"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
)

// installDependents gives the twin's hosts the units that systemd stops together with etcd.
func (t *CapturedTwin) installDependents(ctx context.Context, r *Rig) error {
	stubs := databaseStubs{isSimulated: r.Lab != nil}
	return parallel.Each(t.Hosts, func(h capture.Host) error {
		hasSSH := h.Reach == "" || h.Reach == capture.NoClientPort
		if len(h.Dependents) == 0 || !hasSSH {
			return nil
		}
		// The stubs start before they depend on etcd, or they would start a member that is stopped.
		acts, units := t.dependentUnits(h, stubs)
		acts = append(acts, dependencyDropIns(h.Dependents, units)...)
		_, err := host.DoAll(ctx, r.Backend.Host(r.Backend.Here(h.Address)), acts)
		return err
	})
}

// dependentUnits returns the actions that install stubs, and the twin's unit for each captured one.
// The lab's own Patroni and vip-manager take the place of stubs where they will run.
func (t *CapturedTwin) dependentUnits(h capture.Host, stubs databaseStubs) (acts []host.Act, units map[string]string) {
	var realUnits map[string]string // by role
	if slices.Contains(t.Databases, h.Name) && h.Service == capture.Running {
		realUnits = map[string]string{"postgres": config.PatroniUnit, "vip-manager": config.VIPManagerUnit}
	}
	units = map[string]string{}
	for _, d := range h.Dependents {
		if d.Runs && realUnits[d.Role] != "" {
			units[d.Unit] = realUnits[d.Role]
			continue
		}
		unit := stubName(d) + ".service"
		units[d.Unit] = unit
		acts = append(acts, stubs.unit(stubName(d))...)
		if d.Enabled {
			acts = append(acts, host.Systemctl{Verb: host.Enable, Unit: unit})
		}
		// Without a quorum only a running primary is protected, and a stub cannot say that it is none.
		wouldBlockRepair := d.Role == "postgres" && !t.HasQuorum()
		if d.Runs && !wouldBlockRepair && path.Ext(d.Unit) != ".target" {
			acts = append(acts, host.Systemctl{Verb: host.Start, Unit: unit})
		}
	}
	return acts, units
}

// stubName shows procedures the role of a unit. It is never the captured name: they would expect
// patroni.service to answer, and a capture must not replace or start a unit of the lab.
func stubName(d capture.Dependent) string {
	instance := strings.ReplaceAll(strings.TrimSuffix(d.Unit, ".service"), "@", "-")
	return cmp.Or(d.Role, "stub") + "@" + instance
}

func dependencyDropIns(dependents []capture.Dependent, units map[string]string) (acts []host.Act) {
	lines := map[string]string{}
	for _, d := range dependents {
		lines[units[d.Unit]] += d.Directive + "=" + cmp.Or(units[d.Through], config.UnitName) + "\n"
	}
	for unit, text := range lines {
		dir := "/etc/systemd/system/" + unit + ".d"
		acts = append(acts,
			host.MakeDir{Path: dir, Owner: "root", Group: "root", Mode: 0o755},
			host.WriteFile{Path: dir + "/captured.conf", Content: []byte("[Unit]\n" + text), Owner: "root", Group: "root", Mode: 0o644})
	}
	return append(acts, host.Systemctl{Verb: host.DaemonReload})
}

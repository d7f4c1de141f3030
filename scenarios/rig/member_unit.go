package rig

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/etcdrill/etcdrill/internal/etcdunit"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
)

// UnitOn returns the unit in which ReadMember last saw etcd on a host. At first it is etcd.service.
func (r *Rig) UnitOn(name string) string { return cmp.Or(r.followed.unit(name).Name, config.UnitName) }

func (f *followed) unit(name string) etcdunit.Unit {
	if f == nil {
		return etcdunit.Unit{}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.units[name]
}

func (f *followed) setUnit(name string, u etcdunit.Unit) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.units == nil {
		f.units = map[string]etcdunit.Unit{}
	}
	f.units[name] = u
}

// followUnit reads a host's etcd processes and the member's unit, which a script may have replaced.
func (r *Rig) followUnit(ctx context.Context, name string) (facts host.Facts, unit string, err error) {
	on := r.Backend.Host(name)
	look := func(unit string) (host.Facts, error) {
		return on.Look(ctx, host.Question{Units: []string{unit}, Processes: []string{"etcd"}})
	}
	unit = r.UnitOn(name)
	facts, err = look(unit)
	isElsewhere := func(p host.Process) bool { return p.Unit != "" && p.Unit != unit }
	if err != nil || r.followed == nil || !slices.ContainsFunc(facts.Processes["etcd"], isElsewhere) {
		return facts, unit, err
	}
	found, err := etcdunit.Find(ctx, on)
	if err != nil || found.Name == unit {
		return facts, unit, err
	}
	r.followed.setUnit(name, found)
	facts, err = look(found.Name)
	return facts, found.Name, err
}

// checkOneUnitEnabled fails if a member has moved into another unit, and a former one is still enabled.
func (r *Rig) checkOneUnitEnabled(ctx context.Context, name string) error {
	current := r.followed.unit(name).Name
	if current == "" {
		return nil
	}
	all, err := etcdunit.List(ctx, r.Backend.Host(name))
	if err != nil {
		return fmt.Errorf("%w: list the units of etcd on %s: %w", ErrInfrastructure, name, err)
	}
	for _, u := range all {
		if u.Name != current && u.Enabled == "enabled" {
			return fmt.Errorf("etcd on %s has moved to %s, but %s is still enabled, so a reboot would start it too",
				name, current, u.Name)
		}
	}
	return nil
}

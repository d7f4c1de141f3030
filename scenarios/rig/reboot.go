package rig

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"

	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/scenarios/rig/hosttools"
)

// volatilePath matches the paths that a reboot clears.
var volatilePath = regexp.MustCompile(`^/(run|tmp|dev/shm|var/run|var/lock)/`)

// RebootIfItMatters reboots a host whose etcd is stopped, if its unit or settings name a file that
// a reboot clears, and returns that file. It fails without a reboot if the member's data would be lost,
// or if two units would start etcd.
func (r *Rig) RebootIfItMatters(ctx context.Context, name string) (cleared string, err error) {
	if err := r.checkOneUnitEnabled(ctx, name); err != nil {
		return "", err
	}
	service, err := hosttools.ReadService(ctx, r.Backend.Host(name))
	if err != nil {
		return "", fmt.Errorf("%w: read the settings of etcd on %s: %w", ErrInfrastructure, name, err)
	}
	if i := slices.IndexFunc(service.DataDirs, volatilePath.MatchString); i >= 0 {
		return "", fmt.Errorf("etcd on %s keeps its data in %s, which a reboot clears", name, service.DataDirs[i])
	}
	i := slices.IndexFunc(service.Paths, volatilePath.MatchString)
	if i < 0 {
		return "", nil
	}
	lab := r.Backend.(fault.Powered)
	if err := cmp.Or(lab.Power(ctx, name, false), lab.Power(ctx, name, true)); err != nil {
		return "", fmt.Errorf("%w: reboot %s: %w", ErrInfrastructure, name, err)
	}
	return service.Paths[i], nil
}

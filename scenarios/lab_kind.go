package scenarios

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"runtime"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/lab/container"
	"github.com/etcdrill/etcdrill/lab/container/image"
	"github.com/etcdrill/etcdrill/lab/container/postgres"
	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/scenarios/internal/backend"
)

// The kinds of lab, as -lab= names them.
const (
	embeddedLab  = backend.EmbeddedKind
	loopbackLab  = backend.LoopbackKind
	containerLab = backend.ContainerKind
)

// ChooseLab returns the kind of lab to use: embedded, loopback or container. An empty
// kind is embedded where this user may create namespaces, loopback elsewhere on Linux,
// and container on other systems. For a loopback lab it prints one line with its limits
// to report, which may be nil. The executable is the etcdrill binary. Errors wrap ErrLab.
func ChooseLab(ctx context.Context, kind, executable string, report io.Writer) (string, error) {
	switch linux := runtime.GOOS == "linux"; {
	case kind == containerLab, kind == "" && !linux:
		return containerLab, nil
	case kind != "" && kind != embeddedLab && kind != loopbackLab:
		return "", fmt.Errorf("%w: unknown kind %q; use embedded, loopback or container", ErrLab, kind)
	case !linux:
		return "", fmt.Errorf("%w: kind %s needs Linux; leave the kind out to use Docker", ErrLab, kind)
	case kind == embeddedLab, kind == "" && !errors.Is(embedded.Namespaces(ctx, executable), embedded.ErrNoUserNamespaces):
		return embeddedLab, nil
	}
	if report != nil {
		fmt.Fprintln(report, embedded.LoopbackLimits)
	}
	return loopbackLab, nil
}

// performOn is perform on a kind of lab that ChooseLab has returned.
func (sh runSpec) performOn(ctx context.Context, kind string, machines MachineSpec) (sum Summary, err error) {
	sh.rig.Loopback = kind == loopbackLab
	databases := postgresHosts(sh.rig.Inventory, sh.rig.Group)
	if kind != containerLab || len(databases) == 0 {
		sh.postgres = nil
	} else {
		sh.postgres, sh.postgresOptional = cmp.Or(sh.postgres, new(postgres.DefaultSettings())), true
	}
	if kind != containerLab {
		sh.unknown = append(sh.unknown, "real SSH, systemd and sudo: the lab simulates them")
		return perform(ctx, sh)
	}
	if sh.rig.Stand, err = machines.raiseFor(ctx, sh.rig, sh.report); err != nil {
		return Summary{Verdict: Infra, Seed: sh.seed}, err
	}
	defer func() { err = errors.Join(err, sh.rig.Stand.down(ctx)) }()
	return perform(ctx, sh)
}

// raiseFor makes the machines of one rig.
func (spec MachineSpec) raiseFor(ctx context.Context, rig RigSpec, progress io.Writer) (*Stand, error) {
	hosts, err := labHosts(rig)
	if err != nil {
		return nil, err
	}
	var machines []container.MachineSpec
	for _, h := range hosts {
		m := container.MachineSpec{Host: h}
		if slices.Contains(postgresHosts(rig.Inventory, rig.Group), h) {
			m.Role = image.Database
		}
		if rig.Disks {
			m.Disk = spareDisk
		}
		machines = append(machines, m)
	}
	return spec.up(ctx, machines, rig.Inventory, progress)
}

// usesShell reports whether a scenario runs shell commands on the lab's admin host.
func (s Scenario) usesShell() bool {
	return s.extras.shellChecks || strings.HasPrefix(s.Procedure, scriptVerb+" ") ||
		slices.ContainsFunc(slices.Concat(s.Start.Before, s.Ending.Then), func(c string) bool { return strings.HasPrefix(c, inShell) })
}

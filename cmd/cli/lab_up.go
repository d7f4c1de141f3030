package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/cmd/internal/labdir"
	"github.com/etcdrill/etcdrill/lab/container"
	"github.com/etcdrill/etcdrill/lab/container/image"
	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/lab/embedded/baddisk"
	"github.com/etcdrill/etcdrill/lab/embedded/machine"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/scenarios/runs/interactive"
	"github.com/etcdrill/etcdrill/sop/command"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/output"
)

func (p Program) labUp(ctx context.Context, c command.Call) error {
	patroni, kind, err := wantedPostgres(c)
	if err == nil {
		kind, err = rig.ChooseLab(ctx, kind, "", p.Stderr)
	}
	if err != nil {
		return exit(output.ExitUsage, err)
	}
	name, containers := c.Text("name"), kind == "container"
	if containers && c.Has("etcd") {
		return exitf(output.ExitUsage, "-etcd= is for labs of kind embedded or loopback: a container lab has the etcd of its image")
	}
	want, err := p.wantedLab(ctx, c, patroni != nil)
	if err == nil && want.twin != nil {
		err = want.twin.CheckLab(kind)
	}
	if err != nil {
		return exit(output.ExitUsage, err)
	}
	if want.loopback = kind == "loopback"; want.loopback && want.disks {
		return exitf(output.ExitUsage, "-disks needs a lab with namespaces: lab:doctor says how to allow them")
	}
	if name != "" {
		labs, err := allLabs(ctx)
		if err != nil {
			return exit(output.ExitInfrastructure, err)
		}
		// lab:down finds a lab by its name alone. Each kind checks its own names.
		if slices.ContainsFunc(labs, func(l labEntry) bool { return l.name == name && l.containers != containers }) {
			return exitf(output.ExitUsage, "a lab of another kind is already named %s: choose another name, or remove it with lab:down -name=%s", name, name)
		}
	}
	up := p.embeddedUp
	if containers {
		up = p.containerUp
	}
	lab, err := up(ctx, want)
	if err == nil {
		err = p.installCluster(ctx, want, lab.inventory, containers)
		if err == nil && patroni != nil {
			err = p.startPostgres(ctx, lab.inventory, *patroni)
		}
		if err != nil {
			cleanup, stop := context.WithTimeout(context.WithoutCancel(ctx), time.Minute)
			defer stop()
			err = errors.Join(err, lab.down(cleanup))
		}
	}
	switch {
	case errors.Is(err, embedded.ErrExists), errors.Is(err, container.ErrExists):
		return exitf(output.ExitUsage, "%w: choose another name, or remove it with lab:down -name=%s", err, name)
	case errors.Is(err, image.ErrVersion):
		return exit(output.ExitUsage, err)
	case err != nil && ctx.Err() != nil:
		return exit(output.ExitInterrupted, err)
	case err != nil:
		return exit(output.ExitInfrastructure, err)
	}
	fmt.Fprintf(p.Stderr, "lab %s is up: %s\n", lab.name, strings.Join(lab.hosts, ", "))
	fmt.Fprintln(p.Stdout, lab.inventory)
	return nil
}

// installCluster starts the cluster of a layout or a capture in a new lab, if there is one.
func (p Program) installCluster(ctx context.Context, want labRequest, inventory string, containers bool) error {
	if want.layout != nil {
		return want.layout.Install(ctx, inventory)
	}
	if want.twin == nil {
		return nil
	}
	if containers { // they have the etcd of their image
		want.etcds = nil
	}
	unlike, err := want.twin.Build(ctx, inventory, want.etcds)
	for _, text := range unlike {
		fmt.Fprintln(p.Stderr, "not reproduced: "+text)
	}
	return err
}

// A labRequest describes a lab to create.
type labRequest struct {
	name      string
	inventory []byte
	hosts     []string               // sorted
	databases []string               // hosts with PostgreSQL, which may have etcd as well
	etcds     []string               // versions that hosts can install; they have the first
	disks     bool                   // data disks can fail
	loopback  bool                   // it has no namespaces
	layout    *interactive.LabLayout // nil leaves the hosts without a cluster
	twin      *interactive.LabTwin   // the same
}

// wantedLab reads the flags of lab:up, and the inventory that they name.
func (p Program) wantedLab(ctx context.Context, c command.Call, withPostgres bool) (labRequest, error) {
	want := labRequest{name: c.Text("name"), etcds: c.List("etcd"), disks: c.Bool("disks")}
	if c.Has("from") {
		if c.Has("inventory") || c.Has("layout") {
			return want, errors.New("a capture has its own inventory and layout: remove -inventory= and -layout=, or -from=")
		}
		t, err := interactive.NewLabTwin(c.Text("from"), c.Text("snapshot"), c.List("hosts")...)
		if err == nil {
			want.twin, want.inventory, want.hosts, want.etcds = t, t.Inventory, sortedSet(t.Hosts), append(t.Etcds, want.etcds...)
		}
		return want, err
	}
	if c.Has("layout") {
		if c.Has("inventory") {
			return want, errors.New("a layout has its own inventory: remove -inventory= or -layout=")
		}
		l, err := interactive.NewLabLayout(c.Text("layout"), c.List("hosts")...)
		if err != nil {
			return want, err
		}
		want.layout, want.inventory, want.hosts = l, l.Inventory, sortedSet(l.Hosts)
		if withPostgres {
			if len(l.Databases) == 0 {
				return want, fmt.Errorf("layout %s has no database hosts to run PostgreSQL on: "+
					"choose a layout with Patroni, such as -layout=debian", c.Text("layout"))
			}
			want.databases = l.Databases
		}
		return want, nil
	}
	content, spare := rig.BuiltIn()
	inv, err := inventory.Parse("built-in", content)
	if err != nil {
		return want, err
	}
	name, err := inv.Choose(os.Getenv(envCluster))
	file := c.Text("inventory")
	if file != "" {
		spare = nil
		inv, name, err = p.loadInventory(ctx, file)
	}
	if err != nil {
		return want, err
	}
	socket, ok := embedded.SocketOf(inv.Bytes())
	if !ok {
		socket, ok = container.DirOf(inv.Bytes())
	}
	if ok {
		return want, fmt.Errorf("%s is already the inventory of the lab at %s: give the inventory of a real cluster", file, socket)
	}
	g, err := inv.Group(name)
	if err != nil {
		return want, err
	}
	var left []string
	etcds := append(slices.Clone(want.etcds), machine.EmbeddedVersion())
	if file == "" {
		want.inventory, left = rig.ForLab(content, g, etcds...)
	} else if want.inventory, left, err = rig.TwinInventoryForScripts(ctx, inv, name, c.List("hosts"), etcds...); err != nil {
		return want, err
	}
	for _, l := range left {
		fmt.Fprintln(p.Stderr, "left out: "+l)
	}
	if withPostgres {
		if want.inventory, err = rig.WithPostgres(want.inventory, name, slices.Concat(spare, c.List("hosts"))); err != nil {
			return want, err
		}
	}
	if inv, err = inventory.Parse("of the lab", want.inventory); err != nil { // it has no aliases
		return want, err
	}
	if g, err = inv.Group(name); err != nil {
		return want, err
	}
	hosts := slices.Concat(g.Clients(), spare, c.List("hosts"), g.HostNames())
	want.hosts = sortedSet(hosts)
	for _, pg := range g.Postgres {
		want.databases = append(want.databases, pg.Host)
	}
	return want, nil
}

func sortedSet(names []string) []string { return slices.Compact(slices.Sorted(slices.Values(names))) }

func (p Program) embeddedUp(ctx context.Context, want labRequest) (labEntry, error) {
	root, err := labdir.Embedded()
	if err != nil {
		return labEntry{}, err
	}
	spec := embedded.Spec{Root: root, Name: want.name, Hosts: want.hosts, Inventory: want.inventory, Disks: want.disks, Loopback: want.loopback, Keep: true, Started: time.Now()}
	if want.layout != nil {
		spec.DataDir = want.layout.DataDir
	}
	if want.disks {
		if err := baddisk.Possible(); err != nil {
			return labEntry{}, fmt.Errorf("-disks needs root and FUSE: %w", err)
		}
	}
	if len(want.etcds) > 0 {
		_, cache, err := labdir.Container()
		if err != nil {
			return labEntry{}, err
		}
		spec.Version = want.etcds[0]
		if spec.Versions, err = rig.Etcds(ctx, cache, p.Stderr, want.etcds...); err != nil {
			return labEntry{}, err
		}
	}
	l, err := embedded.Up(ctx, spec)
	if err != nil {
		return labEntry{}, err
	}
	i := l.Info()
	return labEntry{name: i.Name, hosts: i.Hosts, inventory: i.Inventory, down: l.Down}, nil
}

func (p Program) containerUp(ctx context.Context, want labRequest) (labEntry, error) {
	root, cache, err := labdir.Container()
	if err != nil {
		return labEntry{}, err
	}
	if _, err := container.Answers(ctx); err != nil {
		return labEntry{}, err
	}
	spec := container.Spec{Root: root, Cache: cache, Name: want.name, Inventory: want.inventory, Keep: true, Started: time.Now(), Progress: p.Stderr}
	for _, h := range sortedSet(slices.Concat(want.hosts, want.databases)) {
		m := container.MachineSpec{Host: h}
		if want.disks {
			m.Disk = 1 << 30 // in memory, but only what is used
		}
		if slices.Contains(want.databases, h) {
			m.Role = image.Database
		}
		spec.Machines = append(spec.Machines, m)
	}
	l, err := container.Up(ctx, spec)
	if err != nil {
		return labEntry{}, err
	}
	i := l.Info()
	fmt.Fprintf(p.Stderr, "by hand: ssh -F %s %s\n", i.SSHConfig, i.Hosts[0])
	return labEntry{name: i.Name, hosts: i.Hosts, inventory: i.Inventory, down: l.Down}, nil
}

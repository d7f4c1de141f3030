package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/cmd/internal/labdir"
	"github.com/etcdrill/etcdrill/lab/container"
	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/sop"
	"github.com/etcdrill/etcdrill/sop/command"
)

// A labEntry is one lab of either kind.
type labEntry struct {
	containers             bool
	name, state, inventory string
	hosts                  []string
	down                   func(context.Context) error
}

// allLabs lists the labs of both kinds.
func allLabs(ctx context.Context) ([]labEntry, error) {
	root, err := labRoot()
	if err != nil {
		return nil, err
	}
	local, err := embedded.List(ctx, root)
	if err != nil {
		return nil, err
	}
	var all []labEntry
	for _, i := range local {
		l := labEntry{name: i.Name, state: "up", inventory: i.Inventory, hosts: i.Hosts}
		if i.PID == 0 {
			l.state = "dead"
			if i.Alive {
				l.state = "does not answer"
			}
		}
		l.down = func(ctx context.Context) error { return embedded.End(ctx, i.Dir) }
		all = append(all, l)
	}
	if root, _, err = containerDirs(); err != nil {
		return all, nil // without a directory for container labs there are none
	}
	containers, err := container.List(ctx, root)
	if err != nil {
		return nil, err
	}
	for _, i := range containers {
		all = append(all, labEntry{containers: true, name: i.Name, state: i.State, inventory: i.Inventory, hosts: i.Hosts,
			down: func(ctx context.Context) error { return container.Discard(ctx, i.Dir) }})
	}
	return all, nil
}

func (p Program) labDown(ctx context.Context, c command.Call) error {
	labs, err := allLabs(ctx)
	if err != nil {
		return exit(sop.ExitInfrastructure, err)
	}
	name := c.Text("name")
	labs = slices.DeleteFunc(labs, func(l labEntry) bool { return name != "" && l.name != name })
	switch {
	case len(labs) == 0 && name != "":
		return exitf(sop.ExitUsage, "there is no lab %s: lab:list shows what there is", name)
	case len(labs) == 0:
		fmt.Fprintln(p.Stderr, "there is no lab")
		return nil
	case len(labs) > 1:
		var names []string
		for _, l := range labs {
			names = append(names, l.name)
		}
		return exitf(sop.ExitUsage, "which one? -name=%s", strings.Join(names, ", -name="))
	}
	if err := labs[0].down(ctx); err != nil {
		return exit(sop.ExitInfrastructure, err)
	}
	fmt.Fprintf(p.Stderr, "lab %s is down\n", labs[0].name)
	return nil
}

func (p Program) labList(ctx context.Context, _ command.Call) error {
	labs, err := allLabs(ctx)
	if err != nil {
		return exit(sop.ExitInfrastructure, err)
	}
	for _, l := range labs {
		fmt.Fprintf(p.Stdout, "%s\t%s\t%s\t%s\n", l.name, l.state, l.inventory, strings.Join(l.hosts, ","))
	}
	return nil
}

func (p Program) labDoctor(ctx context.Context, _ command.Call) error {
	root, err := labRoot()
	if err != nil {
		return exit(sop.ExitInfrastructure, err)
	}
	checks := embedded.Doctor(ctx, root)
	fmt.Fprint(p.Stdout, embedded.Text(checks))
	root, cache, err := containerDirs()
	if err != nil {
		return exit(sop.ExitInfrastructure, err)
	}
	fmt.Fprintln(p.Stdout, "labs of containers, lab:up -kind=container:")
	var more []embedded.Check
	for _, c := range container.Doctor(ctx, root, cache) {
		more = append(more, embedded.Check(c))
	}
	fmt.Fprint(p.Stdout, embedded.Text(more))
	for _, c := range checks {
		if c.Needed && !c.OK {
			return exitf(sop.ExitInfrastructure, "no lab can be had on this machine: %s", c.Name)
		}
	}
	return nil
}

func (p Program) labHeal(ctx context.Context, _ command.Call) error {
	root, err := labRoot()
	if err != nil {
		return exit(sop.ExitInfrastructure, err)
	}
	var errs []error
	heal := func(kind func(context.Context, string) ([]string, error), root string) {
		done, err := kind(ctx, root)
		errs = append(errs, err)
		for _, line := range done {
			fmt.Fprintln(p.Stdout, line)
		}
	}
	heal(embedded.Heal, root)
	heal(fault.Heal, root)
	if root, _, err = containerDirs(); err == nil {
		heal(container.Heal, root)
	}
	return infrastructure(errors.Join(append(errs, err)...))
}

func labRoot() (string, error) { return labdir.Embedded() }

func containerDirs() (root, cache string, err error) { return labdir.Container() }

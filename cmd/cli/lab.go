package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"runtime"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/cmd/internal/labdir"
	"github.com/etcdrill/etcdrill/lab/container"
	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/scenarios/runs/interactive"
	"github.com/etcdrill/etcdrill/sop/command"
	"github.com/etcdrill/etcdrill/sop/output"
)

// A labEntry is one lab of either kind.
type labEntry struct {
	containers             bool
	name, state, inventory string
	dir                    string
	hosts                  []string
	down                   func(context.Context) error
}

// allLabs lists the labs of both kinds.
func allLabs(ctx context.Context) ([]labEntry, error) {
	root, err := labdir.Embedded()
	if err != nil {
		return nil, err
	}
	local, err := embedded.List(ctx, root)
	if err != nil {
		return nil, err
	}
	var all []labEntry
	for _, i := range local {
		l := labEntry{name: i.Name, state: "up", inventory: i.Inventory, dir: i.Dir, hosts: i.Hosts}
		if i.PID == 0 {
			l.state = "dead"
			if i.Alive {
				l.state = "does not answer"
			}
		}
		l.down = func(ctx context.Context) error { return embedded.End(ctx, i.Dir) }
		all = append(all, l)
	}
	if root, _, err = labdir.Container(); err != nil {
		return all, nil // without a directory for container labs there are none
	}
	containers, err := container.List(ctx, root)
	if err != nil {
		return nil, err
	}
	for _, i := range containers {
		all = append(all, labEntry{containers: true, name: i.Name, state: i.State, inventory: i.Inventory, dir: i.Dir, hosts: i.Hosts,
			down: func(ctx context.Context) error { return container.Discard(ctx, i.Dir) }})
	}
	return all, nil
}

// chooseLab returns the lab with a name, or without a name that of INVENTORY or the only one. It
// returns nil if there is no lab to choose from.
func chooseLab(ctx context.Context, name string) (*labEntry, error) {
	labs, err := allLabs(ctx)
	if err != nil {
		return nil, exit(output.ExitInfrastructure, err)
	}
	labs = slices.DeleteFunc(labs, func(l labEntry) bool { return name != "" && l.name != name })
	switch {
	case len(labs) == 1:
		return &labs[0], nil
	case len(labs) == 0 && name != "":
		return nil, exitf(output.ExitUsage, "there is no lab %s: lab:list shows the labs", name)
	case len(labs) == 0:
		return nil, nil
	}
	var names []string
	for _, l := range labs {
		if name == "" && l.inventory != "" && l.inventory == os.Getenv(envInventory) {
			return &l, nil
		}
		names = append(names, l.name)
	}
	return nil, exitf(output.ExitUsage, "there are several labs: choose one with -name=%s", strings.Join(names, ", -name="))
}

func (p Program) labDown(ctx context.Context, c command.Call) error {
	lab, err := chooseLab(ctx, c.Text("name"))
	if err != nil {
		return err
	}
	if lab == nil {
		fmt.Fprintln(p.Stderr, "there is no lab")
		return nil
	}
	if err := lab.down(ctx); err != nil {
		return exit(output.ExitInfrastructure, err)
	}
	fmt.Fprintf(p.Stderr, "lab %s is down\n", lab.name)
	if others, err := allLabs(ctx); err == nil && len(others) > 0 { // lab:list reports an error
		fmt.Fprintf(p.Stderr, "other labs were not changed: %s\n", joinNames(others))
	}
	return nil
}

func joinNames(labs []labEntry) string {
	var names []string
	for _, l := range labs {
		names = append(names, l.name)
	}
	return strings.Join(names, ", ")
}

func (p Program) labList(ctx context.Context, _ command.Call) error {
	labs, err := allLabs(ctx)
	if err != nil {
		return exit(output.ExitInfrastructure, err)
	}
	var errs []error
	for _, l := range labs {
		columns := []string{l.name, l.state, l.inventory, strings.Join(l.hosts, ",")}
		faults, err := l.activeFaults()
		if errs = append(errs, err); len(faults) > 0 {
			columns = append(columns, "faults: "+strings.Join(faults, "; "))
		}
		fmt.Fprintln(p.Stdout, strings.Join(columns, "\t"))
	}
	return infrastructure(errors.Join(errs...))
}

// activeFaults describes the faults of a lab that have not been removed, oldest first.
func (l labEntry) activeFaults() ([]string, error) {
	active, err := fault.Active(l.dir)
	var all []string
	for _, e := range slices.Backward(active) {
		all = append(all, fmt.Sprintf("%s (%s)", e.Fault, strings.Join(e.Hosts, ", ")))
	}
	return all, err
}

func (p Program) labDoctor(ctx context.Context, _ command.Call) error {
	root, err := labdir.Embedded()
	if err != nil {
		return exit(output.ExitInfrastructure, err)
	}
	checks := embedded.Doctor(ctx, root)
	fmt.Fprint(p.Stdout, embedded.Text(checks))
	fmt.Fprintln(p.Stdout, "container labs, lab:up -kind=container:")
	var more []embedded.Check
	if root, cache, err := labdir.Container(); err != nil {
		more = append(more, embedded.Check{Name: "cache directory", Needed: true, Detail: err.Error()})
	} else {
		for _, c := range container.Doctor(ctx, root, cache) {
			more = append(more, embedded.Check(c))
		}
	}
	fmt.Fprint(p.Stdout, embedded.Text(more))
	if runtime.GOOS != "linux" { // container labs are the only kind
		checks = more
	}
	for _, c := range checks {
		if c.Needed && !c.OK {
			return exitf(output.ExitInfrastructure, "this machine cannot run a lab: the check %q failed", c.Name)
		}
	}
	return nil
}

func (p Program) labHeal(ctx context.Context, c command.Call) error {
	if c.Has("name") {
		return inLab(ctx, c, func(lab *interactive.RunningLab) error {
			done, err := lab.Heal(ctx)
			for _, line := range done {
				fmt.Fprintln(p.Stdout, line)
			}
			if err == nil && len(done) == 0 {
				fmt.Fprintf(p.Stderr, "lab %s has no fault to remove\n", c.Text("name"))
			}
			return err
		})
	}
	root, err := labdir.Embedded()
	if err != nil {
		return exit(output.ExitInfrastructure, err)
	}
	if labs, err := allLabs(ctx); err == nil && len(labs) > 1 { // the steps below report an error
		fmt.Fprintf(p.Stderr, "healing all %d labs on this machine: %s; -name= chooses one\n", len(labs), joinNames(labs))
	}
	var errs []error
	heal := func(kind func(context.Context, string) ([]string, error), root string) {
		done, err := kind(ctx, root)
		errs = append(errs, err)
		for _, line := range done {
			fmt.Fprintln(p.Stdout, line)
		}
	}
	// Journals come first. What remains then was not injected as a fault, or is dead.
	heal(fault.Heal, root)
	heal(embedded.Heal, root)
	if root, _, err = labdir.Container(); err == nil {
		heal(healContainerFaults, root)
		heal(container.Heal, root)
	}
	return infrastructure(errors.Join(append(errs, err)...))
}

// healContainerFaults is fault.Heal for container labs.
func healContainerFaults(ctx context.Context, root string) (done []string, err error) {
	labs, err := container.List(ctx, root)
	for _, i := range labs {
		if active, _ := fault.Active(i.Dir); len(active) == 0 || i.State == "dead" {
			continue
		}
		err = errors.Join(err, withLab(ctx, i.Inventory, func(lab *interactive.RunningLab) error {
			lines, err := lab.Heal(ctx)
			done = append(done, lines...)
			return err
		}))
	}
	return done, err
}

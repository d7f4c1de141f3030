package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/command"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/view"
)

// inventoryPaths finds the sources of the inventory, as absolute paths.
func inventoryPaths(config *inventory.Config) ([]string, error) {
	path, set := os.LookupEnv(envInventory)
	if !set {
		paths, err := config.Locate()
		if err != nil {
			return nil, fmt.Errorf("%w: %w: name it with INVENTORY=FILE or -i FILE", view.ErrInventory, err)
		}
		return paths, nil
	}
	if path == "" { // a user who wanted a lab must not get production
		return nil, fmt.Errorf("%w: INVENTORY is empty, perhaps because lab:up failed: set it to a file, or unset it", view.ErrInventory)
	}
	path, err := filepath.Abs(path)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", view.ErrInventory, err)
	}
	return []string{path}, nil
}

// inventoryPath is the first of them.
func inventoryPath() (string, error) {
	paths, err := inventoryPaths(inventory.FindConfig(os.Environ()))
	if err != nil {
		return "", err
	}
	return paths[0], nil
}

// loadInventory reads an inventory and chooses its etcd group. Without paths it
// reads the user's own.
func (p Program) loadInventory(ctx context.Context, paths ...string) (inv *inventory.Inventory, group string, err error) {
	if inv, err = p.loadAllGroups(ctx, paths...); err != nil {
		return nil, "", err
	}
	if group, err = inv.Choose(os.Getenv(envCluster)); err != nil {
		return nil, "", fmt.Errorf("%w: %w", view.ErrInventory, err)
	}
	return inv, group, nil
}

// loadAllGroups is loadInventory without the choice of a group.
func (p Program) loadAllGroups(ctx context.Context, paths ...string) (inv *inventory.Inventory, err error) {
	config := inventory.FindConfig(os.Environ())
	if len(paths) == 0 {
		if paths, err = inventoryPaths(config); err != nil {
			return nil, err
		}
	}
	loader := &inventory.Loader{Config: config, More: paths[1:]}
	if isTerminal(p.Stdin) {
		loader.AskVaultPassword = func() (string, error) { return p.askPassword(ctx, "Vault password: ") }
	}
	if inv, err = loader.Load(ctx, paths[0]); ctx.Err() != nil {
		return nil, ctx.Err()
	} else if err != nil {
		return nil, fmt.Errorf("%w: %w", view.ErrInventory, err)
	}
	return inv, nil
}

// inventoryCheck prints what the inventory says. It contacts no host.
func (p Program) inventoryCheck(ctx context.Context, c command.Call) error {
	if file := c.Text("proposed"); file != "" {
		return failed(p.printProposal(ctx, file))
	}
	var report inventory.Report
	inv, group, err := p.loadInventory(ctx)
	if err == nil {
		if report, err = inv.Report(group); err != nil {
			err = fmt.Errorf("%w: %w", view.ErrInventory, err)
		}
	}
	if err != nil {
		if c.Bool("json") && ctx.Err() == nil { // a program gets JSON in any case
			path, _ := inventoryPath()
			err = errors.Join(err, p.printJSON(inventory.Report{Inventory: path, Files: []string{}, Members: []inventory.ReportHost{}, Clients: []inventory.ReportHost{},
				Errors: []inventory.ReportFinding{{File: path, Message: err.Error()}}, Warnings: []inventory.ReportFinding{}}))
		}
		return failed(err)
	}
	if c.Bool("json") {
		err = p.printJSON(report)
	} else {
		_, err = fmt.Fprint(p.Stdout, report.Text())
	}
	if err == nil && len(report.Errors) > 0 {
		err = fmt.Errorf("%w %s has errors; procedures refuse to run until they are corrected", view.ErrInventory, inv.Path)
	}
	return failed(err)
}

// printProposal prints the inventory with the changes that it can take from another file, which nobody has to trust.
func (p Program) printProposal(ctx context.Context, file string) error {
	inv, _, err := p.loadInventory(ctx)
	if err != nil {
		return err
	}
	trusted, err := os.ReadFile(inv.Path)
	if err != nil {
		return fmt.Errorf("%w: -proposed needs an inventory in one YAML file: %w", view.ErrInventory, err)
	}
	proposed, err := os.ReadFile(file)
	if err != nil {
		return fmt.Errorf("%w: %w", view.ErrInventory, err)
	}
	proposal, err := inventory.Propose(trusted, proposed)
	if err != nil {
		return fmt.Errorf("%w: %s: %w", view.ErrInventory, file, err)
	}
	if len(proposal.LeftOut) > 0 {
		names := textfmt.Plain(strings.Join(textfmt.AppendNew(nil, proposal.LeftOut...), ", "), true)
		fmt.Fprintln(p.Stderr, "note: these changed variables are left out, because they are not etcdrill's:", names)
	}
	_, err = p.Stdout.Write(proposal.Text)
	return err
}

package interactive

import (
	"context"
	"errors"
	"slices"

	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
)

// A LabLayout describes a lab whose cluster is installed as another tool would install it.
// Create a lab with its inventory and hosts, then call Install.
type LabLayout struct {
	Inventory []byte
	Hosts     []string // addresses of the members and the spare hosts
	DataDir   string
	Databases []string // addresses of the database hosts, if the layout has any

	record rig.LayoutRecord
}

// NewLabLayout returns a layout on the built-in hosts and on further spare hosts.
// docs/lab/labs.md lists the names.
func NewLabLayout(name string, spares ...string) (*LabLayout, error) {
	_, builtIn := rig.BuiltIn()
	record := scenario.LayoutRecordOf(scenario.Start{Layout: name, SpareHosts: append(builtIn, spares...)})
	c, err := record.Cluster()
	if err != nil {
		return nil, err
	}
	content, err := c.Inventory()
	l := &LabLayout{Inventory: content, Hosts: slices.Concat(record.Members, record.Spares), DataDir: c.DataDir, record: record}
	if c.HasDatabase() {
		l.Databases = record.Members
	}
	return l, err
}

// Install starts the cluster in the new lab that an inventory file belongs to. The error
// wraps errors.ErrUnsupported if that kind of lab cannot have the layout.
func (l *LabLayout) Install(ctx context.Context, inventory string) error {
	lab, err := OpenRunningLab(ctx, RunningLabSpec{Inventory: inventory})
	if err != nil {
		return err
	}
	if err = lab.rig.UseLayout(l.record); err == nil {
		err = lab.rig.InstallLayout(ctx)
	}
	return errors.Join(err, lab.Close())
}

// LabAddresses returns the address of each host name of the lab in a directory. Only a lab
// with a layout has such names.
func LabAddresses(dir string) (map[string]string, error) {
	c, err := rig.LayoutIn(dir)
	return c.Addresses(), err
}

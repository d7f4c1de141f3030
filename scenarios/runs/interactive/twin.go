package interactive

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/sop/capture"
	"github.com/etcdrill/etcdrill/sop/state/snapshotfile"
)

// A LabTwin describes a lab that has the cluster of a capture. Create a lab with its inventory,
// hosts and versions, then call Build.
type LabTwin struct {
	Inventory []byte
	Hosts     []string // addresses
	Etcds     []string // the etcd versions that the lab needs; its hosts have the first

	twin *rig.CapturedTwin
}

// NewLabTwin reads a capture. Spares are further hosts. If snapshot is not empty, the twin has
// the data of that file.
func NewLabTwin(file, snapshot string, spares ...string) (*LabTwin, error) {
	c, err := capture.Read(file)
	if err != nil {
		return nil, err
	}
	t, err := rig.NewCapturedTwin(c, spares...)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	if t.Snapshot = snapshot; snapshot != "" {
		if _, err := snapshotfile.ReadSnapshot(snapshot); err != nil {
			return nil, err
		}
	}
	spec := t.RigSpec(rig.Spec{})
	l := &LabTwin{Inventory: spec.Inventory, Hosts: spec.Spares, twin: t}
	if others := t.VersionsToBuild(); len(others) > 0 {
		l.Etcds = append([]string{t.Version()}, slices.DeleteFunc(others, func(v string) bool { return v == t.Version() })...)
	}
	return l, nil
}

// Build brings the new lab that an inventory file belongs to into the captured state. Its hosts
// can install the versions in etcds. It returns what the lab does not reproduce.
func (l *LabTwin) Build(ctx context.Context, inventory string, etcds []string) (unlike []string, err error) {
	lab, err := OpenRunningLab(ctx, RunningLabSpec{Inventory: inventory, Group: l.twin.Group})
	if err != nil {
		return nil, err
	}
	l.twin.Packages, lab.rig.Password = etcds, ""
	if err = l.twin.Attach(lab.rig); err == nil {
		err = l.twin.BuildOn(ctx, lab.rig)
	}
	return l.twin.Unlike, errors.Join(err, lab.Close())
}

// CheckLab refuses a kind of lab from which other users could read the twin's snapshot.
func (l *LabTwin) CheckLab(kind string) error {
	if l.twin.Snapshot == "" {
		return nil
	}
	return (&rig.Twin{Captured: l.twin}).CheckMayHaveRealData(kind)
}

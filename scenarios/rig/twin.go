package rig

import (
	"cmp"
	"context"
	"os"
	"slices"

	"github.com/etcdrill/etcdrill/scenarios/rig/layout"
	"github.com/etcdrill/etcdrill/sop/state/snapshotfile"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A Twin describes the cluster that a lab starts with: a copy of a user's, or a built-in one.
type Twin struct {
	Members []string
	Spares  []string // non-members that the inventory or the command names
	Limits  []string // what the lab does not reproduce
	// Inventory is the user's inventory; see TwinInventory. FoundingInventory is the inventory for
	// createCluster, which lists only the members.
	Inventory, FoundingInventory []byte
	Data                         *view.Saved   // the data to load into the twin; nil for none
	Snapshot                     *view.Saved   // the snapshot restored as data or by the procedure; nil for none
	Layout                       layout.Layout // zero for none
	Captured                     *CapturedTwin // nil unless it is built from a capture
}

// LoadSnapshot makes a twin hold the data of a snapshot. It may need a copy, which it
// makes in a new directory below out and which the returned function removes.
func (t *Twin) LoadSnapshot(ctx context.Context, path, out string) (remove func(), err error) {
	saved, err := snapshotfile.ReadSnapshot(path)
	if err != nil {
		return nil, err
	}
	t.Snapshot = &saved
	t.Data = t.Snapshot
	return t.ReplacePasswords(ctx, out)
}

// ReplacePasswords replaces a snapshot that has authentication with a copy that needs none of production's
// passwords. Only the twin of a capture has logins for its clients, so any other gets a copy without authentication.
func (t *Twin) ReplacePasswords(ctx context.Context, out string) (remove func(), err error) {
	if t.Snapshot == nil || !t.Snapshot.Auth {
		return func() {}, nil
	}
	edit, limit := disableAuth, "authentication: it is enabled in the snapshot and disabled in the twin"
	if t.Captured != nil {
		edit, limit = setLabPasswords, "the passwords in the snapshot: in the twin, every user has the lab's password"
	}
	t.Limits = append(t.Limits, limit)
	dir, err := os.MkdirTemp(out, "twin")
	if err != nil {
		return nil, err
	}
	remove = func() { _ = os.RemoveAll(dir) }
	if t.Snapshot.Path, err = editedCopy(ctx, *t.Snapshot, dir, edit); err != nil {
		remove()
		return nil, err
	}
	return remove, nil
}

// DataDirs returns the data directory of each host of a twin, by its address in the lab.
func (t *Twin) DataDirs(r *Rig) (map[string]string, error) {
	g, err := ParseGroup(t.Inventory, r.Group)
	if err != nil {
		return nil, err
	}
	dirs := map[string]string{}
	for _, name := range slices.Concat(t.Members, t.Spares) {
		h, _ := g.Host(name)
		dirs[r.Backend.Here(name)] = cmp.Or(h.DataDir, g.DataDir)
	}
	return dirs, nil
}

// AddSpare adds a spare host, unless the twin has that host.
func (t *Twin) AddSpare(name string) {
	if !slices.Contains(t.Members, name) && !slices.Contains(t.Spares, name) {
		t.Spares = append(t.Spares, name)
	}
}

// Serves reports whether the twin accepts writes at the start, and healthy whether nothing is wrong with it.
func (t *Twin) Serves() bool { return t.Captured == nil || t.Captured.serves() }

// Healthy reports whether nothing is wrong with the twin at the start.
func (t *Twin) Healthy() bool { return t.Captured == nil || t.Captured.Healthy() }

// RigSpec completes the description of a scenario's lab.
func (t *Twin) RigSpec(spec Spec) Spec {
	if t.Captured == nil {
		spec.Inventory, spec.Spares, spec.layout = t.FoundingInventory, t.Spares, t.Layout
		return spec
	}
	return t.Captured.RigSpec(spec)
}

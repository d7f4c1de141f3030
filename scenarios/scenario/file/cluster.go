package file

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"slices"

	"go.yaml.in/yaml/v3"

	"github.com/etcdrill/etcdrill/lab/embedded/machine"
	"github.com/etcdrill/etcdrill/scenarios/result/wording"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/scenarios/rig/layout"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
	"github.com/etcdrill/etcdrill/sop/capture"
	"github.com/etcdrill/etcdrill/sop/state/snapshotfile"
)

// inventory loads the scenario's inventory, and reports whether that succeeded.
func (f *reader) inventory(ctx context.Context, root *yaml.Node, all *scenario.Inventories) bool {
	if n := f.at["from"]; n != nil {
		return f.from(n)
	}
	if n := f.at["layout"]; n != nil {
		return f.layout(n)
	}
	path, group, isValid := f.inventoryPath(all)
	if !isValid || path == "" || f.sc.IsPortable { // moveToInventory loads it then
		return isValid
	}
	if err := all.Use(ctx, &f.sc, path, group); err != nil {
		f.fail(cmp.Or(f.at["inventory"], root), "%v", err)
		return false
	}
	return true
}

// inventoryPath returns the inventory of the file or of the run. The path is empty for the built-in one.
func (f *reader) inventoryPath(all *scenario.Inventories) (path, group string, isValid bool) {
	path = all.Fallback
	if n := f.at["group"]; n != nil {
		group = f.text(n)
	}
	if n := f.at["inventory"]; n != nil {
		if path = f.text(n); path == "" {
			return "", "", false
		}
		path = f.resolve(path)
		if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
			f.fail(n, "inventory %s does not exist%s", path, cmp.Or(nearestFile(path), "; paths are relative to the scenario file"))
			return "", "", false
		}
	}
	if path == "" && group != "" {
		f.fail(f.at["group"], "group needs an inventory: add inventory:, or run with -inventory=FILE")
	}
	return path, group, true
}

// layout reads the key that takes the place of an inventory, and reports whether it is valid.
func (f *reader) layout(n *yaml.Node) bool {
	for _, key := range []string{"inventory", "group"} {
		if f.at[key] != nil {
			f.fail(f.at[key], "a layout has its own inventory; remove %s or layout", key)
		}
	}
	start := &f.sc.Start
	if start.Layout = f.text(n); start.Layout == "" {
		return false
	}
	if !f.sc.IsPortable {
		_, spares := rig.BuiltIn()
		start.SpareHosts = append(spares, start.SpareHosts...)
	}
	_, err := layout.Named(start.Layout)
	if err != nil {
		f.fail(n, "%v", err)
	}
	return err == nil
}

func (f *reader) hosts(n *yaml.Node) (hosts []string) {
	for _, item := range f.list(n) {
		h := f.text(item)
		switch _, err := netip.ParseAddr(h); {
		case h == "":
		case err != nil && !rig.HostNamePattern.MatchString(h):
			f.fail(item, "%q is not an IP address or a host name", h)
		case slices.Contains(hosts, h):
			f.fail(item, "%s is listed twice", h)
		default:
			hosts = append(hosts, h)
		}
	}
	return hosts
}

func (f *reader) lab(n *yaml.Node) {
	kinds := []string{"embedded", "container"}
	if f.sc.Lab = f.text(n); f.sc.Lab != "" && !slices.Contains(kinds, f.sc.Lab) {
		f.fail(n, "unknown kind of lab %q; %s", f.sc.Lab, wording.Suggest(f.sc.Lab, kinds))
	}
}

func (f *reader) version(n *yaml.Node) {
	if v := f.text(n); v != "" && f.knownVersion(n, v) {
		f.sc.Start.Etcd = v
	}
}

// versions reads what the hosts can install. Only hosts with a named version have packages.
func (f *reader) versions() {
	for _, n := range f.items("versions") {
		if v := f.text(n); v != "" && f.knownVersion(n, v) {
			f.sc.Packages = append(f.sc.Packages, v)
			f.sc.Start.Etcd = cmp.Or(f.sc.Start.Etcd, machine.EmbeddedVersion())
		}
	}
}

func (f *reader) knownVersion(n *yaml.Node, version string) bool {
	if !rig.HasEtcd(version) {
		f.fail(n, "labs have no etcd %s; use a release from 3.5.0 on, such as %s", version, machine.EmbeddedVersion())
	}
	return rig.HasEtcd(version)
}

func (f *reader) snapshot(n *yaml.Node) {
	if path := f.text(n); path != "" {
		f.sc.Start.Snapshot = f.absolute(n, path)
		if _, err := snapshotfile.ReadSnapshot(f.sc.Start.Snapshot); err != nil {
			f.fail(n, "%v", err)
		}
	}
}

// from reads the key that takes the place of an inventory, and reports whether it is valid.
func (f *reader) from(n *yaml.Node) bool {
	for _, key := range []string{"inventory", "group", "layout", "etcd", "cluster"} {
		if f.at[key] != nil {
			f.fail(f.at[key], "a capture has its own inventory, layout and etcd version; remove %s or from", key)
		}
	}
	path := f.text(n)
	if path == "" {
		return false
	}
	c, err := capture.Read(f.resolve(path))
	if errors.Is(err, fs.ErrNotExist) {
		err = fmt.Errorf("capture %s does not exist%s", f.resolve(path), cmp.Or(nearestFile(f.resolve(path)), "; paths are relative to the scenario file"))
	}
	if err != nil {
		f.fail(n, "%v", err)
		return false
	}
	start := &f.sc.Start
	start.Capture = &scenario.CapturedStart{Capture: c, Path: path}
	start.Group = c.Group
	for _, h := range c.Hosts {
		for _, v := range []string{h.Running, h.Version} {
			if v != "" && v != machine.EmbeddedVersion() && !slices.Contains(f.sc.Packages, v) {
				f.sc.Packages = append(f.sc.Packages, v)
			}
			start.Etcd = cmp.Or(start.Etcd, v)
		}
		if h.Member == nil && !slices.Contains(start.SpareHosts, h.Address) {
			start.SpareHosts = append(start.SpareHosts, h.Address)
		}
	}
	return true
}

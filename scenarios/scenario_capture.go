package scenarios

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"go.yaml.in/yaml/v3"

	"github.com/etcdrill/etcdrill/lab/embedded/machine"
	"github.com/etcdrill/etcdrill/sop/capture"
)

// A capturedStart is the capture that a scenario starts from.
type capturedStart struct {
	*capture.Capture
	path string // as the scenario file names it
}

// from reads the key that takes the place of an inventory, and reports whether it is valid.
func (f *scenarioFile) from(n *yaml.Node) bool {
	for _, key := range []string{"inventory", "group", "layout", "etcd"} {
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
	start.from, start.Group = &capturedStart{c, path}, c.Group
	for _, h := range c.Hosts {
		for _, v := range []string{h.Running, h.Version} {
			if v != "" && v != machine.EmbeddedVersion() && !slices.Contains(f.extras().packages, v) {
				f.extras().packages = append(f.extras().packages, v)
			}
			start.Etcd = cmp.Or(start.Etcd, v)
		}
		if h.Member == nil && !slices.Contains(start.SpareHosts, h.Address) {
			start.SpareHosts = append(start.SpareHosts, h.Address)
		}
	}
	return true
}

// members returns the addresses of the hosts in the member list.
func (c *capturedStart) members() (hosts []string) {
	for _, h := range c.Hosts {
		if h.Member != nil {
			hosts = append(hosts, h.Address)
		}
	}
	return hosts
}

// capturedTwin is Start.twin for a start with a capture.
func (s Start) capturedTwin() (*twin, error) {
	c, err := twinFrom(s.from.Capture, s.SpareHosts...)
	if err != nil {
		return nil, err
	}
	c.snapshot = s.Snapshot
	spec := c.rigSpec(RigSpec{})
	return &twin{captured: c, members: s.from.members(), spares: spec.Spares, inventory: spec.Inventory, founding: spec.Inventory, unknown: c.unknown}, nil
}

// inLab completes the description of a scenario's lab.
func (t *twin) inLab(spec RigSpec) RigSpec {
	if t.captured == nil {
		spec.Inventory, spec.Spares, spec.layout = t.founding, t.spares, t.layout
		return spec
	}
	return t.captured.rigSpec(spec)
}

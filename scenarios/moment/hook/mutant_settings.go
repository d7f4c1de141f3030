package hook

import (
	"bytes"
	"context"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/observe"
)

// ForceNewCluster is the line that a manual recovery leaves in etcd.conf.
const ForceNewCluster = "force-new-cluster: true\n"

// overlookingForceNewCluster hides that line from a site. The Runner adds the safeguard
// after a procedure has planned, so a mutant cannot take it out of the plan.
func overlookingForceNewCluster(s *observe.Site) {
	hosts := s.Hosts
	s.Hosts = func(spec inventory.Host) (host.Host, error) {
		h, err := hosts(spec)
		return overlookingHost{h}, err
	}
}

type overlookingHost struct{ host.Host }

// Look implements host.Host.
func (h overlookingHost) Look(ctx context.Context, q host.Question) (host.Facts, error) {
	facts, err := h.Host.Look(ctx, q)
	if f, ok := facts.Files[config.ConfPath]; ok {
		f.Content = bytes.ReplaceAll(f.Content, []byte(ForceNewCluster), nil)
		facts.Files[config.ConfPath] = f
	}
	return facts, err
}

package cli

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/lab/container"
	"github.com/etcdrill/etcdrill/scenarios/runs/interactive"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/output"
	"github.com/etcdrill/etcdrill/sop/view"
)

// confineTo limits the session to the hosts of a container lab. The inventory may have
// been edited, and a host on the command line may be a real one.
func (s *session) confineTo(dir string, newHosts []string) (container.Info, error) {
	lab, err := container.Describe(dir)
	if err != nil {
		return lab, fmt.Errorf("%w: inventory %s belongs to the lab in %s (%w): create a new lab with lab:up -kind=container", view.ErrInfrastructure, s.site.Inventory, dir, err)
	}
	if s.names, err = interactive.LabAddresses(dir); err != nil {
		return lab, err
	}
	holds := func(h inventory.Host) error {
		if h.Connection == "local" {
			return fmt.Errorf("%s is this machine (ansible_connection: local), and not in lab %s", h.Name, lab.Name)
		}
		if h.IP != "" && !slices.Contains(lab.Hosts, h.IP) {
			return fmt.Errorf("host %s has the address %s, which is outside of lab %s", h.Name, h.IP, lab.Name)
		}
		return lab.Holds(s.names.address(h.Name), s.names.address(h.Addr))
	}
	for _, h := range s.group.Hosts {
		if err := holds(h); err != nil {
			return lab, fmt.Errorf("%w %s: line %d: %w; remove the host, or remove the file's first line if it no longer belongs to a lab", view.ErrInventory, s.site.Inventory, h.Line, err)
		}
	}
	for _, name := range newHosts {
		if name != "" && !slices.Contains(lab.Hosts, s.names.address(name)) {
			return lab, exitf(output.ExitRefused, "%s is not a host of lab %s, so it was not contacted\n%s", textfmt.Plain(name, true), lab.Name, s.spareHint(lab))
		}
	}
	s.inLab, s.containers = true, &lab
	reach := s.site.Hosts
	s.site.Hosts = func(spec inventory.Host) (host.Host, error) {
		if err := holds(spec); err != nil {
			return nil, err
		}
		return reach(s.names.resolved(spec)[0])
	}
	return lab, nil
}

// spareHint names the hosts of a lab that the inventory does not use.
func (s *session) spareHint(lab container.Info) string {
	used := slices.Concat(s.group.Clients(), s.group.HostNames())
	spares := slices.DeleteFunc(slices.Clone(lab.Hosts), func(address string) bool {
		return slices.ContainsFunc(used, func(name string) bool { return s.names.address(name) == address })
	})
	if len(spares) == 0 {
		return "the lab has no spare host; create a lab with one: lab:up -kind=container -hosts=ADDRESS"
	}
	return "use one of its spare hosts: " + strings.Join(spares, ", ")
}

// confined makes a way refuse every address but those of a lab's hosts. A member list can name any
// address. A nil way is this process's own network.
func confined(way observe.Way, lab container.Info) observe.Way {
	return func(ctx context.Context, address string) (net.Conn, error) {
		name, _, err := net.SplitHostPort(address)
		if err != nil {
			return nil, err
		}
		if err := lab.Holds(name, name); err != nil {
			return nil, err
		}
		return way.Connect(ctx, address)
	}
}

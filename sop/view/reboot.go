package view

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/clients"
)

// ServicesOn names what a reboot of a host takes down: its member, any other etcd, PostgreSQL, and the clients
// of etcd. It leaves out what is installed and does not run.
func (v View) ServicesOn(name string) (services []string) {
	if v.IsMemberHost(name) {
		services = append(services, "etcd")
	}
	for _, unit := range v.OtherEtcdsOn(name) {
		services = append(services, "the etcd of another cluster in "+unit)
	}
	h := v.HostOrZero(name)
	for _, instance := range h.PatroniInstances() {
		if state := v.InstanceState(h, instance); !state.IsDown() {
			services = append(services, fmt.Sprintf("%s (%s)", postgresOf(instance.Scope), state))
		}
	}
	for _, client := range h.FoundClients {
		if h.RunsClient(client) {
			services = textfmt.AppendNew(services, nameOfClient(client))
		}
	}
	if slices.ContainsFunc(h.Facts.Processes[member.Program], isProxy) {
		services = append(services, "etcd's proxy")
	}
	return services
}

func nameOfClient(c clients.Client) string {
	if c.Kind == clients.Other {
		return cmp.Or(c.Unit, "the client with "+c.Path)
	}
	return string(c.Kind)
}

func postgresOf(scope string) string {
	if scope == "" {
		return "PostgreSQL"
	}
	return "PostgreSQL of " + scope
}

// OtherEtcdsOn returns the units, or else the processes, of the etcd servers that run on a host and are not
// this cluster's member.
func (v View) OtherEtcdsOn(name string) (units []string) {
	servers := slices.DeleteFunc(slices.Clone(v.HostOrZero(name).Facts.Processes[member.Program]), isProxy)
	if v.IsMemberHost(name) {
		servers = v.withoutMember(name, servers)
	}
	for _, p := range servers {
		units = textfmt.AppendNew(units, cmp.Or(p.Unit, fmt.Sprintf("process %d", p.PID)))
	}
	return units
}

// withoutMember takes the member's own process out of those of its host. One in a container belongs to no unit
// of ours, so the only process of a host whose member answers is the member.
func (v View) withoutMember(name string, servers []host.Process) []host.Process {
	if len(servers) == 1 && servers[0].Unit == "" && MemberStateOn(v, name).Alive {
		return nil
	}
	unit := v.UnitName(name)
	ownPIDs := []int{v.HostOrZero(name).Facts.Units[unit].PID, PIDOutsideUnit(v, name)}
	return slices.DeleteFunc(servers, func(p host.Process) bool { return p.Unit == unit || slices.Contains(ownPIDs, p.PID) })
}

func isProxy(p host.Process) bool {
	return slices.Contains(p.Args, "grpc-proxy") || slices.Contains(p.Args, "gateway")
}

package view

import (
	"slices"

	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
)

// PIDOutsideUnit returns the process of a member that serves although its unit does not run it, or 0. A
// stop or a restart of the unit has no effect on that process.
func PIDOutsideUnit(v View, name string) int {
	in, facts := InstallationOn(v, name), v.HostOrZero(name).Facts
	unit, database := facts.Units[in.Unit], BackendPath(v.RealPath(name, in.DataDir))
	for _, p := range facts.Processes[member.Program] {
		if p.Unit == in.Unit || p.PID == unit.PID {
			continue
		}
		mayBeMember := p.Problem != "" && p.Unit == "" && unit.Active != "active" // only root sees its files
		if (slices.Contains(p.Open, database) || mayBeMember) && MemberStateOn(v, name).Alive {
			return p.PID
		}
	}
	return 0
}

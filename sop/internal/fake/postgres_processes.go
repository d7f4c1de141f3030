package fake

import "github.com/etcdrill/etcdrill/sop/host"

// postgresProcesses answers activity.Instance.Trial.
func (m *Machine) postgresProcesses() host.Tried {
	p := m.Patroni
	var said string
	switch {
	case p == nil:
		said = "server none 0\ndata empty 0\n"
	case p.Processes != "":
		said = p.Processes + "\n"
	case p.Down && p.Broken:
		said = "server none 0\ndata valid 3600\n"
	case p.Down:
		said = "server none 0\ndata valid 0\n"
	case p.Pg.Leader == m.Name:
		said = "server ready 3600\nchild walwriter 0\ndata valid 3600\n"
	default:
		said = "server ready 3600\nchild startup 0\nstandby file 0\ndata valid 3600\n"
	}
	return host.Tried{Said: said + "end\n"}
}

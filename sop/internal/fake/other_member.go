package fake

import (
	"fmt"
	"path"

	"github.com/etcdrill/etcdrill/sop/config"
)

// OtherUnit is the unit of the member that AddOtherMember installs.
const OtherUnit = "etcd-other.service"

const otherConf = "/etc/etcd-other.yml"

// AddOtherMember makes the machine a shared host: it enables a unit for the member of another cluster,
// which would run a binary. That member is never started.
func (m *Machine) AddOtherMember(binary string) {
	unit := config.Layout{Unit: OtherUnit}.UnitPath()
	m.Lay(unit, "root", "root", 0o644, fmt.Sprintf("[Service]\nExecStart=%s --config-file %s\n", binary, otherConf))
	m.Link(otherWantsPath(), unit)
	m.Lay(otherConf, "root", "root", 0o644, fmt.Sprintf(`name: other
data-dir: /var/lib/etcd-other
listen-peer-urls: http://%[1]s:2480
listen-client-urls: http://%[1]s:2479
initial-advertise-peer-urls: http://%[1]s:2480
advertise-client-urls: http://%[1]s:2479
initial-cluster: other=http://%[1]s:2480
`, m.Name))
}

func otherWantsPath() string { return path.Join(path.Dir(WantsPath), OtherUnit) }

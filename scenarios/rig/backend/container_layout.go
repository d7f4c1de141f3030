package backend

import (
	"context"
	"slices"

	"github.com/etcdrill/etcdrill/lab/container"
	"github.com/etcdrill/etcdrill/scenarios/rig/layout"
)

// prepareContainer is a script that sets host name $1 and the hosts file $2, also after a
// reboot, when Docker has reset them. It puts /var/lib/etcd on the disk that /data is on.
const prepareContainer = `set -e
mkdir -p /etc/lab-layout /data/var-lib-etcd
cp /etc/hosts /etc/lab-layout/hosts.before
printf %s "$2" >/etc/lab-layout/hosts
cat >/etc/systemd/system/lab-layout.service <<EOF
[Unit]
Before=etcd.service ssh.service
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=hostname $1
ExecStart=cp /etc/lab-layout/hosts /etc/hosts
ExecStart=mount --bind /data/var-lib-etcd /var/lib/etcd
ExecStart=systemctl daemon-reload
[Install]
WantedBy=multi-user.target
EOF
systemctl -q enable --now lab-layout`

// clearLayout is a script that undoes prepareContainer and any layout, except that it does
// not put the programs back.
const clearLayout = `systemctl -q disable --now lab-layout
umount -l /var/lib/etcd
hostname -F /etc/hostname
cp /etc/lab-layout/hosts.before /etc/hosts
rm -rf /etc/lab-layout /etc/systemd/system/lab-layout.service ` + layoutPlaces + `
id etcd || useradd --system --user-group --home-dir /var/lib/etcd --shell /usr/sbin/nologin etcd
chown etcd:etcd /var/lib/etcd && systemctl daemon-reload`

// layoutPlaces are the paths that only layouts use, as shell patterns.
const layoutPlaces = "/usr/local/bin/etcd* /usr/lib/systemd/system/etcd.service* /etc/etcd.env* /etc/default/etcd* /etc/ssl/etcd /etc/patroni"

// PrepareForLayout implements Lab.
func (g *Container) PrepareForLayout(ctx context.Context, h layout.Host, hosts string) error {
	g.withLayout = append(g.withLayout, h.Address)
	_, err := g.sh(ctx, h.Address, prepareContainer, h.Hostname, hosts)
	return err
}

// ClearLayout undoes PrepareForLayout and the layout on a machine. It does nothing on a machine
// that was not prepared.
func (g *Container) ClearLayout(ctx context.Context, m *container.Machine) error {
	if !slices.Contains(g.withLayout, m.Host()) {
		return nil
	}
	if _, err := m.Run(ctx, "/bin/sh", "-c", clearLayout); err != nil {
		return err
	}
	return m.Install(ctx, m.Info().Etcd)
}

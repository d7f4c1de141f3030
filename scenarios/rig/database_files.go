package rig

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/internal/parallel"
	"github.com/etcdrill/etcdrill/lab/embedded/machine"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/pki"
)

// InstallDatabaseStubs gives the database hosts of the inventory the files of Patroni and vip-manager, with the
// endpoints of some members. Their units run, and do nothing. It returns those hosts.
func (r *Rig) InstallDatabaseStubs(ctx context.Context, members []string, user string) (hosts []string, err error) {
	if r.Layout != nil {
		return r.installLayoutStubs(ctx)
	}
	g, err := r.InventoryGroup()
	if err != nil {
		return nil, err
	}
	stubs := databaseStubs{user: user, password: r.Password, isSimulated: r.Lab != nil}
	for _, name := range members {
		url, err := r.ClientURL(name)
		if err != nil {
			return nil, err
		}
		stubs.endpoints = append(stubs.endpoints, url)
	}
	ca, err := r.PKI().Load()
	if errors.Is(err, pki.ErrNoCA) { // the script creates the cluster
		ca = nil
	} else if err != nil {
		return nil, err
	}
	var instances []inventory.Postgres
	for _, p := range g.Postgres {
		if slices.Contains(r.Backend.Hosts(), p.Host) && !slices.Contains(hosts, p.Host) {
			instances, hosts = append(instances, p), append(hosts, p.Host)
		}
	}
	return hosts, parallel.Each(instances, func(p inventory.Postgres) error {
		name := fmt.Sprintf("%s-%d", p.Cluster, slices.Index(g.PostgresOf(p.Cluster), p)+1)
		certificates, err := stubCertificates(ca, p.Host, name)
		if err != nil {
			return err
		}
		if _, err := host.DoAll(ctx, r.Backend.Host(p.Host), append(stubs.acts(p, name), certificates...)); err != nil {
			return fmt.Errorf("write the files of Patroni and vip-manager on %s: %w", p.Host, err)
		}
		return nil
	})
}

// databaseStubs are the files and units of a database host on which no database runs.
type databaseStubs struct {
	endpoints      []string
	user, password string
	isSimulated    bool // the host has the embedded lab's service manager
}

const stubMarker = "# A stub of the lab"

// removeStubs is shell code that undoes InstallDatabaseStubs and installDependents on a container.
const removeStubs = `for unit in $(grep -ls '^` + stubMarker + `' /etc/systemd/system/*.service); do
	systemctl disable --now ${unit##*/} 2>/dev/null
	rm -rf $unit $unit.d ` + config.PatroniPath + `* ` + config.VIPManagerPath + `*
	rm -rf ` + stubCertDir + `
done`

// addDatabaseUser returns the action that creates the user of PostgreSQL and Patroni.
func addDatabaseUser() host.AddUser {
	return host.AddUser{Name: "postgres", Home: "/var/lib/postgresql"}
}

// stubCertDir has the TLS files that the stubs name, as in Pigsty.
const stubCertDir = "/pg/cert"

// stubCertificates writes them, if there is a CA.
func stubCertificates(ca *pki.CA, address, instance string) ([]host.Act, error) {
	if ca == nil {
		return nil, nil
	}
	pair, err := ca.Issue(rand.Reader, time.Now(), pki.Leaf{Name: instance, Host: address, Validity: 365 * 24 * time.Hour})
	if err != nil {
		return nil, err
	}
	const owner = "postgres"
	file := func(name string, content []byte) host.Act {
		return host.WriteFile{Path: path.Join(stubCertDir, name), Content: content, Owner: owner, Group: owner, Mode: 0o600}
	}
	return []host.Act{
		host.MakeDir{Path: path.Dir(stubCertDir), Owner: owner, Group: owner, Mode: 0o755},
		host.MakeDir{Path: stubCertDir, Owner: owner, Group: owner, Mode: 0o700},
		file("ca.crt", ca.CertPEM), file("server.crt", pair.CertPEM), file("server.key", pair.KeyPEM),
	}, nil
}

func (s databaseStubs) acts(p inventory.Postgres, instance string) []host.Act {
	owner := addDatabaseUser().Name
	file := func(at, content string) host.Act {
		return host.WriteFile{Path: at, Content: []byte(content), Owner: owner, Group: owner, Mode: 0o640}
	}
	acts := []host.Act{
		addDatabaseUser(),
		host.MakeDir{Path: path.Dir(config.PatroniPath), Owner: owner, Group: owner, Mode: 0o755},
		host.MakeDir{Path: path.Dir(config.VIPManagerPath), Owner: "root", Group: "root", Mode: 0o755},
		file(config.PatroniPath, s.patroni(p, instance)),
		file(config.VIPManagerPath, s.vipManager(p, instance)),
	}
	return slices.Concat(acts, s.service("patroni"), s.service("vip-manager"))
}

// service returns the actions that install, enable and start a stub.
func (s databaseStubs) service(name string) []host.Act {
	unit := name + ".service"
	return append(s.unit(name), host.Systemctl{Verb: host.Enable, Unit: unit}, host.Systemctl{Verb: host.Start, Unit: unit})
}

// unit returns the actions that install the stub NAME.service.
func (s databaseStubs) unit(name string) (acts []host.Act) {
	file := func(at, content string, mode fs.FileMode) host.Act {
		return host.WriteFile{Path: at, Content: []byte(content), Owner: "root", Group: "root", Mode: mode}
	}
	commands := "ExecStart=/bin/sleep infinity\nExecReload=/bin/true"
	if s.isSimulated {
		acts = append(acts, file("/usr/bin/"+name, machine.IdleProgram, 0o755))
		commands = "ExecStart=/usr/bin/" + name + "\nExecReload=/bin/kill -s HUP $MAINPID"
	}
	unit := name + ".service"
	text := stubMarker + "\n[Service]\n" + commands + "\n\n[Install]\nWantedBy=multi-user.target\n"
	return append(acts, file("/etc/systemd/system/"+unit, text, 0o644), host.Systemctl{Verb: host.DaemonReload})
}

// patroni returns the parts of Pigsty's file that concern etcd.
func (s databaseStubs) patroni(p inventory.Postgres, instance string) string {
	hosts := strings.ReplaceAll(strings.Join(s.endpoints, ","), "https://", "")
	text := fmt.Sprintf(`scope: %s
namespace: /pg
name: %s

etcd3:
  hosts: '%s'
  protocol: https
  cacert: /pg/cert/ca.crt
  cert: /pg/cert/server.crt
  key: /pg/cert/server.key
`, p.Cluster, instance, hosts)
	if s.user != "" {
		text += fmt.Sprintf("  username: %q\n  password: %q\n", s.user, s.password)
	}
	return text
}

func (s databaseStubs) vipManager(p inventory.Postgres, instance string) string {
	text := fmt.Sprintf(`trigger-key: "%sleader"
trigger-value: %q
ip: %s
netmask: 24
interface: eth0

dcs-type: etcd
dcs-endpoints:
  - %s

etcd-ca-file: /pg/cert/ca.crt
etcd-cert-file: /pg/cert/server.crt
etcd-key-file: /pg/cert/server.key
`, PatroniPrefix(p.Cluster), instance, cmp.Or(p.VIP, "192.0.2.10"), strings.Join(s.endpoints, "\n  - "))
	if s.user != "" {
		text += fmt.Sprintf("etcd-user: %q\netcd-password: %q\n", s.user, s.password)
	}
	return text
}

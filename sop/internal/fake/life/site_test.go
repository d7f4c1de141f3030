package life_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/authpb"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/testdata/incident"
	"github.com/etcdrill/etcdrill/sop/view"
)

// build creates the site, as it is before its first event.
func (s *life) build() {
	s.World.TracksData, s.dataDir = true, config.DefaultDataDir
	if strings.Contains(s.String(), incident.NextVersion) {
		s.Runs(incident.FirstVersion)
	}
	s.InstallIP()
	s.installEtcd()
	s.clientsWrite()
	if s.Patroni {
		s.installPatroni()
	}
	s.enableAuthentication()
	if s.Unlisted {
		members, databases, _ := strings.Cut(s.Read(), "    pg-")
		s.unlisted = "    pg-" + databases
		s.Write(members)
	}
	site := s.Operator().Site
	require.NoError(s.T, os.RemoveAll(site.State))
	if s.Records {
		require.NoError(s.T, s.operator(request{}).Site.StateDir().RecordProgress(s.examine(true)))
		require.NoError(s.T, os.WriteFile(filepath.Join(site.State, "cluster-id.etcd"), []byte(view.ID(s.Etcd().ID)+"\n"), 0o600))
	}
	s.noteBelongings()
	s.isClean = !s.Unlisted
	s.succeeded = nil
}

func (s *life) installEtcd() {
	members := fake.Hosts[:s.Members]
	switch {
	case s.Installer > 0:
		s.installed = new(generate(s.Installer))
		s.installed.Logins = false
		s.installed.build(s.Rig)
		return
	case s.Layout == incident.Pigsty:
		s.UpWith()
	default:
		s.Write("all:\n  children:\n    etcd:\n      hosts:\n        " + strings.Join(members, ":\n        ") + ":\n")
		for i := range members {
			s.installByHand(i)
		}
		s.settle()
	}
	state := strings.NewReplacer("state: new", "state: existing", "=new", "=existing")
	if s.New {
		state = strings.NewReplacer(`"existing"`, `"new"`)
	}
	for _, name := range members {
		m := s.World.Machines[name]
		m.Files[s.World.ConfPath].Content = []byte(state.Replace(m.Text(s.World.ConfPath)))
		m.Reload()
	}
}

// installPatroni gives the site PostgreSQL clusters whose Patronis keep their keys in etcd, and elect by them.
func (s *life) installPatroni() {
	clusters := map[string][]string{"pg-test": fake.PgHosts}
	switch {
	case s.installed != nil:
		s.databases = []*fake.Postgres{s.World.Machines[s.installed.postgresHosts()[0]].Patroni.Pg}
	case s.Shared:
		clusters["pg-test"] = fake.Hosts[:2]
		s.databases = []*fake.Postgres{s.Postgres("pg-test", fake.VIP, fake.Hosts[:2]...)}
	default:
		s.databases = []*fake.Postgres{s.Postgres("pg-test", fake.VIP, fake.PgHosts...)}
	}
	if s.installed == nil {
		if s.TwoDatabases {
			clusters["pg-wiki"] = []string{fake.InfraHost}
			s.databases = append(s.databases, s.Postgres("pg-wiki", "10.10.10.4", fake.InfraHost))
		}
		s.Write(fake.WithPostgres(s.Members, nil, clusters))
	}
	c := s.Etcd()
	for _, pg := range s.databases {
		pg.Races, pg.ListsSenders = true, true
		for key, value := range map[string]string{"initialize": "7000000000000000001", "config": `{"ttl":30}`} {
			key = "/pg/" + pg.Name + "/" + key
			c.Keys[key] = &mvccpb.KeyValue{Key: []byte(key), Value: []byte(value)}
		}
		s.World.Machines[pg.Leader].Lead(c)
	}
	s.LetPatroniLoop(2 * fake.LoopWait)
}

func (s *life) enableAuthentication() {
	if !s.Auth && !s.AuthByHand {
		return
	}
	s.setVariable(rootVariable, fake.Secret)
	if s.AuthByHand {
		s.enableAuthByHand()
	} else {
		s.setVariable(clientVariable, "hush")
		if err := s.run(advice.Run(advice.TargetEnableAuth)); err != nil {
			s.violates(worksIfSound, "%v", err)
		}
	}
	c := s.Etcd() // a program that no inventory knows
	c.Users[appUser] = &fake.User{Password: appPassword, Roles: []string{appUser}}
	c.Roles[appUser] = []*authpb.Permission{{PermType: authpb.READWRITE, Key: []byte("/app/"), RangeEnd: []byte("/app0")}}
	s.isClosed = true
}

// enableAuthByHand gives all clients one user, and leaves root's password on no host.
func (s *life) enableAuthByHand() {
	s.GiveClientsLogin("patroni")
	for _, pg := range s.databases {
		for _, m := range pg.Machines {
			m.Patroni.Read = m.Text(config.PatroniPath)
			m.StartVIP(time.Now())
		}
	}
	c := s.Etcd()
	c.Users[view.RootName] = &fake.User{Password: fake.Secret, Roles: []string{view.RootName}}
	c.Roles[view.RootName] = nil
	c.Auth = true
}

// installByHand starts a member with paths and names that the inventory does not mention.
func (s *life) installByHand(i int) {
	var peers []string
	for j, name := range fake.Hosts[:s.Members] {
		peers = append(peers, fmt.Sprintf("node%d=http://%s:2380", j+1, name))
	}
	m, url := s.World.Machines[fake.Hosts[i]], "http://"+fake.Hosts[i]
	s.dataDir = "/var/lib/etcd/main"
	var yaml, env, start string
	for _, kv := range [][2]string{
		{"name", fmt.Sprint("node", i+1)}, {"data-dir", s.dataDir},
		{"listen-client-urls", url + ":2379"}, {"advertise-client-urls", url + ":2379"},
		{"listen-peer-urls", url + ":2380"}, {"initial-advertise-peer-urls", url + ":2380"},
		{"initial-cluster", strings.Join(peers, ",")}, {"initial-cluster-state", "new"}, {"initial-cluster-token", "by-hand"},
	} {
		yaml += kv[0] + ": " + kv[1] + "\n"
		env += "ETCD_" + strings.ToUpper(strings.ReplaceAll(kv[0], "-", "_")) + "=" + kv[1] + "\n"
		start += " \\\n  --" + kv[0] + "=" + kv[1]
	}
	switch s.World.ConfPath = config.UnitPath; s.Layout {
	case incident.YAML:
		s.World.ConfPath, start = "/opt/etcd/etcd.yaml", " --config-file /opt/etcd/etcd.yaml"
		m.Lay(s.World.ConfPath, "root", "root", 0o644, yaml)
	case incident.Env:
		s.World.ConfPath, start = "/etc/default/etcd", "\nEnvironmentFile=/etc/default/etcd"
		m.Lay(s.World.ConfPath, "root", "root", 0o644, env)
	}
	m.Mkdir(s.dataDir, "etcd", "etcd", 0o700)
	m.Lay(config.UnitPath, "root", "root", 0o644, "[Service]\nType=notify\nUser=etcd\nExecStart=/usr/bin/etcd"+start+"\nRestart=on-failure\n\n[Install]\nWantedBy=multi-user.target\n")
	s.systemctl(host.Enable, m)
	s.systemctl(host.Start, m)
}

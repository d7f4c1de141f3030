package config

import (
	"testing"

	"github.com/stretchr/testify/require"
)

const environment = `## options of etcd, by hand
ETCD_NAME="alpha"
# ETCD_DATA_DIR="/var/lib/etcd/default"
ETCD_LISTEN_PEER_URLS='http://10.0.0.1:2380'
ETCD_LISTEN_CLIENT_URLS=http://10.0.0.1:2379,http://127.0.0.1:2379
ETCD_INITIAL_ADVERTISE_PEER_URLS="http://10.0.0.1:2380"
ETCD_ADVERTISE_CLIENT_URLS="http://10.0.0.1:2379"
ETCD_INITIAL_CLUSTER="alpha=http://10.0.0.1:2380,beta=http://10.0.0.2:2380"
ETCD_INITIAL_CLUSTER_STATE=new
ETCD_QUOTA_BACKEND_BYTES=4294967296
ETCD_ENABLE_PPROF=true
DAEMON_ARGS=""`

func TestEnvironmentFile(t *testing.T) {
	m, err := ParseConf(Env, []byte(environment))
	require.NoError(t, err)
	require.Equal(t, Member{
		Name: "alpha", State: "new", Initial: []Peer{{"alpha", "http://10.0.0.1:2380"}, {"beta", "http://10.0.0.2:2380"}},
		PeerURL: "http://10.0.0.1:2380", ClientURL: "http://10.0.0.1:2379", QuotaBytes: 4 << 30,
		Other: []Setting{{Key: "ETCD_ENABLE_PPROF", Value: "true"}},
	}, m)

	for text, want := range map[string]string{
		"ETCD_INITIAL_CLUSTER=alpha\n":  `"alpha" is not NAME=URL`,
		"ETCD_QUOTA_BACKEND_BYTES=8G\n": "line 1: ETCD_QUOTA_BACKEND_BYTES",
	} {
		_, err := ParseConf(Env, []byte(text))
		require.ErrorContains(t, err, want, text)
	}
}

func TestRenderEnvironment(t *testing.T) {
	m := Member{
		Name: "prod-4", DataDir: "/var/lib/etcd/default", Token: `a"b$c`, State: StateExisting, Initial: []Peer{{"prod-4", "https://[fd00::1]:2380"}},
		PeerURL: "https://[fd00::1]:2380", ClientURL: "https://[fd00::1]:2379", ElectionMs: 1000, HeartbeatMs: 100, QuotaBytes: 8 << 30,
		CompactionMode: "periodic", CompactionRetention: "24h", CAFile: "/etc/ssl/etcd/ca.crt", CertFile: "/etc/ssl/etcd/a.crt", KeyFile: "/etc/ssl/etcd/a.key",
	}
	require.NoError(t, m.Check())
	text := m.RenderConf(Env)
	golden(t, "member.golden.env", text)
	again, err := ParseConf(Env, m.RenderConf(Env))
	require.NoError(t, err)
	require.Equal(t, m, again)
	yaml, err := ParseConf(YAML, m.RenderConf(YAML))
	require.NoError(t, err)
	require.Equal(t, m, yaml)
}

func TestPlacement(t *testing.T) {
	p := Pigsty()
	require.Equal(t, UnitPath, p.UnitPath())
	require.Equal(t, JoinDropInPath, p.JoinDropInPath())
	require.Equal(t, ConfDir, p.OwnDir())
	require.Empty(t, p.Dirs())
	for _, f := range []OwnedFile{ConfFile(), CAFile(), ServerCertFile(), ServerKeyFile(), UnitFile(), JoinDropInFile(), EnvFile(), ConfDirectory()} {
		require.Equal(t, f, p.Place(f), "Pigsty's layout is where it is")
	}
	l := Layout{Unit: "etcd@main.service", User: "kv", Conf: "/etc/default/etcd", CA: "/etc/ssl/kv/ca.pem", Cert: "/etc/ssl/kv/me.pem", Key: "/etc/ssl/private/me.key", TLS: true, Form: FormOf("/etc/default/etcd")}
	require.Equal(t, Env, l.Form)
	require.Empty(t, l.OwnDir(), "/etc/default is not etcd's alone")
	require.Equal(t, []string{"/etc/default", "/etc/ssl/kv", "/etc/ssl/private"}, l.Dirs())
	require.Equal(t, OwnedFile{Path: "/etc/ssl/private/me.key", Owner: "kv", Group: "kv", Mode: 0o600, Secret: true}, l.Place(ServerKeyFile()))
	require.Equal(t, "/etc/systemd/system/etcd@main.service.d/etcdrill-join.conf", l.Place(JoinDropInFile()).Path)
}

func TestEnvironmentFileIsNotAShellScript(t *testing.T) {
	text := ";ETCD_DATA_DIR=/other\r\nETCD_NAME=$(hostname)\r\nETCD_INITIAL_CLUSTER=a=http://a:1,\\\nb=http://b:1\r\nX='1'\r\nX=2\r\n"
	m, err := ParseConf(Env, []byte(text))
	require.NoError(t, err)
	require.Equal(t, Member{Name: "$(hostname)", Initial: []Peer{{"a", "http://a:1"}, {"b", "http://b:1"}}}, m)
	edited := SetVariable(SetVariable(SetVariable([]byte(text), "ETCD_INITIAL_CLUSTER", "c=http://c:1"), "X", "3"), "ETCD_NAME", "")
	require.Equal(t, ";ETCD_DATA_DIR=/other\r\nETCD_INITIAL_CLUSTER=c=http://c:1\r\nX='3'\r\n", string(edited))
}

package config

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPatroniOverride(t *testing.T) {
	for setting, want := range map[string][]string{
		"HOSTS=a:1,b:1":                      {"a:1", "b:1"},
		"HOSTS='a:1','b'":                    {"a:1", "b:2379"},
		"HOSTS=[a:1, \"b:1\"]":               {"a:1", "b:1"},
		"HOSTS=- https://a:1":                {"a:1"},
		"HOSTS=":                             nil,
		"URL=https://postgres:hush@a:1/":     {"a:1"},
		"URL=https://postgres:hu@sh@a":       {"a:2379"},
		"PROXY=http://a:1":                   {"a:1"},
		"SRV=example.org":                    nil,
		"HOSTS=a:1\nPATRONI_ETCD3_HOSTS=b:1": {"b:1"},
		"HOSTS=a:1\nPATRONI_ETCD3_HOST=b:1":  {"a:1"},
	} {
		env := append([]string{"PATRONI_ETCD_HOSTS=x:1", "PATRONI_SUPERUSER_PASSWORD=hush"}, strings.Split("PATRONI_ETCD3_"+setting, "\n")...)
		o, found := PatroniOverride(env, true)
		require.True(t, found, setting)
		name, _, _ := strings.Cut(setting, "=")
		require.Equal(t, Override{Name: "PATRONI_ETCD3_" + name, Endpoints: want}, o)
	}
	for _, setting := range []string{"HOST=a:1", "HOSTS=a:1]", "PORT=1", "HOSTS"} {
		_, found := PatroniOverride([]string{"PATRONI_ETCD3_" + setting}, true)
		require.False(t, found, setting)
	}
	o, found := PatroniOverride([]string{"PATRONI_ETCD3_HOST=a:1"}, false)
	require.True(t, found)
	require.Equal(t, []string{"a:1"}, o.Endpoints)
}

func TestVIPManagerOverride(t *testing.T) {
	env := []string{"VIP_ETCD_PASSWORD=hush", "VIP_DCS_ENDPOINTS=https://a:1, https://u:hush@b:1"}
	args := []string{"/usr/bin/vip-manager", "--config=/etc/default/vip-manager.yml"}
	o, found := VIPManagerOverride(args, env)
	require.True(t, found)
	require.Equal(t, Override{"VIP_DCS_ENDPOINTS", []string{"https://a:1", "https://b:1"}}, o)
	for _, more := range [][]string{{"--dcs-endpoints=https://c:1"}, {"--dcs-endpoints", "https://c:1"}} {
		o, found = VIPManagerOverride(append(args[:2:2], more...), env)
		require.True(t, found)
		require.Equal(t, Override{"--dcs-endpoints", []string{"https://c:1"}}, o)
	}
	_, found = VIPManagerOverride(args, []string{"VIP_DCS_ENDPOINTS=", "VIP_IP=10.0.0.1"})
	require.False(t, found)
}

// Variables parses an environment file as systemd does (src/basic/env-file.c).
func TestVariables(t *testing.T) {
	for content, want := range map[string][]string{
		"A=1\n B = 2 3 \t\n#C=4\n;D=5\nE\nF=\n": {"A=1", "B=2 3", "F="},
		"A='a:1','b:1'\r\nB=x":                  {"A=a:1,'b:1'", "B=x"},
		"A=\"a b\" 'c' d\"e\"":                  {"A=a bcd\"e\""},
		"A=one\\\n two\nB='x\ny' \nC=$B`z`":     {"A=one two", "B=x\ny", "C=$B`z`"},
		`A=a\b\"c` + "\n" + `B="a\b\"c\$"`:      {`A=ab"c`, `B=a\b"c$`},
		"A=b#c=d\nexport G=1":                   {"A=b#c=d", "export G=1"},
		"A='open\nB=1":                          {"A=open\nB=1"},
	} {
		require.Equal(t, want, Variables([]byte(content)), content)
	}
}

// FuzzOverride checks that parsing does not panic and that the reported endpoints contain no
// password.
func FuzzOverride(f *testing.F) {
	f.Add([]byte("PATRONI_ETCD3_URL=https://u:hush@a:1\nVIP_DCS_ENDPOINTS=\"https://a:1\",b"))
	f.Add([]byte("PATRONI_ETCD3_HOSTS='a:1','b:1'\nPATRONI_ETCD3_HOST=[*x"))
	f.Add([]byte("A=\\\n'b\nPATRONI_ETCD3_HOSTS=- a\n"))
	f.Fuzz(func(t *testing.T, content []byte) {
		env := Variables(content)
		for _, e := range env {
			require.Contains(t, e, "=")
		}
		p, _ := PatroniOverride(env, false)
		v, _ := VIPManagerOverride(strings.Fields(string(content)), env)
		for _, e := range v.Endpoints {
			require.NotContains(t, e, "@")
		}
		if strings.HasSuffix(p.Name, "URL") {
			require.NotContains(t, strings.Join(p.Endpoints, ","), "@")
		}
	})
}

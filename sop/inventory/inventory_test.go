package inventory

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/textfmt"
)

func TestChoose(t *testing.T) {
	const one, two, three = "a: { hosts: { 10.0.0.1: { etcd_seq: 1 } } }\n", "b: { hosts: { 10.0.0.2: { etcd_seq: 1 } } }\n", "etcd: { hosts: { 10.0.0.3: } }\n"
	for _, c := range []struct{ content, name, want, err string }{
		{one, "", "a", ""},
		{one + two, "", "", "no such group: etcd, the default; groups with members: a, b"},
		{one + two, "b", "b", ""},
		{one + two + three, "", "etcd", ""},
		{one + two, "etcd", "", "no such group: etcd; groups with members: a, b"},
		{"c: { hosts: { 10.0.0.1: } }", "", "", "none with etcd_seq"},
		{"db: { hosts: { 10.0.0.1: } }\ndcs: { hosts: { 10.0.0.2: } }", "", "", "CLUSTER=dcs   # 10.0.0.2\n  CLUSTER=db   # 10.0.0.1\n"},
		{"all: { vars: { etcd_members_group: c } }\nc: { hosts: { 10.0.0.1: } }\n" + three, "", "c", ""},
		{"all: { vars: { etcd_members_group: c } }\nc: { hosts: { 10.0.0.1: } }\n" + three, "etcd", "etcd", ""},
		{"all: { vars: { etcd_members_group: typo } }\n" + three, "", "", "no such group: typo"},
		{"etcd:\n  hosts:\n    - 10.0.0.1\n", "", "", "line 2"},
	} {
		v, err := Parse("x.yml", []byte(c.content))
		require.NoError(t, err)
		got, err := v.Choose(c.name)
		require.Equal(t, c.want, got)
		if c.err == "" {
			require.NoError(t, err)
			continue
		}
		require.ErrorIs(t, err, ErrNoGroup)
		require.ErrorContains(t, err, c.err)
	}
}

func TestMisplacedKeys(t *testing.T) {
	for rest, want := range map[string]string{
		"\n    vars:\n      ansible_user: dba": "vars is read as the name of a host",
		"\n      10.0.0.2:":                    "10.0.0.2 is read as a variable of 10.0.0.1",
		" {ansible_user:dba}":                  "ansible_user is not set on host 10.0.0.1",
	} {
		v, err := Parse("x.yml", []byte("etcd:\n  hosts:\n    10.0.0.1:"+rest+"\n"))
		require.NoError(t, err)
		require.Contains(t, fmt.Sprint(v.Lint("etcd")), want)
	}
}

func TestLab(t *testing.T) {
	for content, want := range map[string]string{
		"# etcdrill lab: /run/a b/c.sock\netcd:\n":                      "/run/a b/c.sock",
		"---\n# words\n\n# etcdrill lab: /c.sock\r\netcd:\n":            "/c.sock",
		"\ufeff# etcdrill lab: /c.sock\netcd:\n":                        "/c.sock",
		"etcd:\n# etcdrill lab: /c.sock\n":                              "",
		"etcd: # etcdrill lab: /c.sock\n":                               "",
		"# an inventory like '# etcdrill lab: /c.sock' is one\netcd:\n": "",
	} {
		v, err := Parse("x.yml", []byte(content))
		require.NoError(t, err)
		require.Equal(t, want, v.Lab, content)
	}
}

func TestHosts(t *testing.T) {
	v, err := Read("testdata/block.yml")
	require.NoError(t, err)
	g, err := v.Group("etcd")
	require.NoError(t, err)

	h, ok := g.Host("FD00:0::12")
	require.True(t, ok)
	require.Equal(t, "dcs-7", g.MemberName(h))
	require.Equal(t, "https://[fd00::12]:12380", g.PeerURL(h))
	require.Equal(t, "several lines,\n10.0.0.1: not a host\n", h.Vars["note"])
	require.Equal(t, int64(7), h.Vars["etcd_seq"])
	require.Equal(t, "3.6.4", h.Vars["etcd_version"])
	_, ok = g.Host("fd00::13")
	require.False(t, ok)

	// Any host can be resolved, so that its SSH variables are available.
	v, err = Read("testdata/three.yml")
	require.NoError(t, err)
	meta := v.Host("10.10.10.10")
	require.Equal(t, "meta", meta.Addr)
	require.Equal(t, 2222, meta.SSHPort)
	require.Equal(t, "dba", v.Host("10.10.10.99").SSHUser)
	require.Equal(t, map[string]any{"no_proxy": "localhost,127.0.0.1,10.0.0.0/8"}, mustRead(t, "testdata/stock.yml").Host("x").Vars["proxy_env"])
}

func mustRead(t *testing.T, path string) *Inventory {
	v, err := Read(path)
	require.NoError(t, err)
	return v
}

func TestNoFile(t *testing.T) {
	_, err := Read(filepath.Join(t.TempDir(), "none.yml"))
	require.ErrorIs(t, err, os.ErrNotExist)
}

// A short file whose aliases expand exponentially is rejected.
func TestAliasesThatMultiply(t *testing.T) {
	var b strings.Builder
	b.WriteString("a0: &a0 { x: 1 }\n")
	for i := '1'; i <= '9'; i++ {
		p := "*a" + string(i-1)
		b.WriteString("a" + string(i) + ": &a" + string(i) + " { children: { ")
		for _, k := range []string{"p", "q", "r", "s", "t"} {
			b.WriteString(k + string(i) + ": " + p + " , ")
		}
		b.WriteString("} }\n")
	}
	_, err := Parse("x.yml", []byte(b.String()))
	require.ErrorContains(t, err, "aliases repeat too much of the file")
}

func TestValidity(t *testing.T) {
	for in, want := range map[string]time.Duration{
		"7300d": 7300 * 24 * time.Hour, "+1w2d3h4m5s": 9*24*time.Hour + 3*time.Hour + 4*time.Minute + 5*time.Second,
	} {
		got, err := parseValidity(in)
		require.NoError(t, err)
		require.Equal(t, want, got)
	}
	for _, in := range []string{"", "20y", "30", "d", "0d", "-1d", "999999999999d", "99999999999999999999s", "100000d100000d"} {
		_, err := parseValidity(in)
		require.Error(t, err, in)
	}
}

func TestReference(t *testing.T) {
	ref := Reference()
	require.Equal(t, len(Variables)+2, strings.Count(ref, "\n"))
	require.Contains(t, ref, "| `etcd_data` | `/data/etcd` | any | data directory; absolute and at least two levels deep;")
	seen := map[string]bool{}
	for _, v := range Variables {
		require.False(t, seen[v.Name], v.Name)
		require.NotContains(t, v.Meaning, "|")
		seen[v.Name] = true
	}
}

// The defaults in the Variables table are the ones that a Group gets.
func TestDefaults(t *testing.T) {
	v, err := Parse("x.yml", []byte("etcd: { hosts: { 10.0.0.1: { etcd_seq: 1 } } }"))
	require.NoError(t, err)
	bare, err := v.Group("etcd")
	require.NoError(t, err)

	var vars []string
	for _, k := range Variables {
		if k.Default != "" && k.Name != "etcd_seq" {
			vars = append(vars, k.Name+": "+k.Default)
		}
	}
	v, err = Parse("x.yml", []byte("etcd: { hosts: { 10.0.0.1: { etcd_seq: 1 } }, vars: { "+strings.Join(vars, ", ")+" } }"))
	require.NoError(t, err)
	written, err := v.Group("etcd")
	require.NoError(t, err)
	for _, g := range []*Group{bare, written} {
		for i := range g.Hosts {
			h := &g.Hosts[i]
			h.Vars, h.CAFile, h.CertFile, h.KeyFile = nil, "", "", "" // these have no defaults
			h.Unit, h.Binary, h.User, h.Conf = "", "", "", ""
		}
	}
	written.PackageSet = false
	require.Equal(t, bare, written)
	for _, f := range v.Lint("etcd") {
		require.Contains(t, f.Text, "1 member", "a default has a finding: %s", f)
	}
}

func TestDistance(t *testing.T) {
	for _, c := range []struct {
		a, b string
		want int
	}{
		{"", "", 0}, {"a", "", 1}, {"etcd", "etcd", 0}, {"ectd", "etcd", 1}, {"etcd_dat", "etcd_data", 1},
		{"kitten", "sitting", 3}, {"etcd_clena", "etcd_clean", 1},
	} {
		require.Equal(t, c.want, textfmt.Distance(c.a, c.b), "%s %s", c.a, c.b)
		require.Equal(t, c.want, textfmt.Distance(c.b, c.a), "%s %s", c.b, c.a)
	}
}

// An explicit password takes precedence over the inventory's, which is used only for root.
func TestLogin(t *testing.T) {
	type login struct{ user, password string }
	for _, c := range []struct {
		inventory string
		given     login
		want      login
	}{
		{"kept", login{}, login{"root", "kept"}},
		{"kept", login{"", "new"}, login{"root", "new"}},
		{"", login{"", "new"}, login{"root", "new"}},
		{"kept", login{"root", ""}, login{"root", "kept"}},
		{"kept", login{"root", "new"}, login{"root", "new"}},
		{"kept", login{"root:new", ""}, login{"root", "new"}},
		{"kept", login{"dba", "hers"}, login{"dba", "hers"}},
		{"kept", login{"dba:hers:too", ""}, login{"dba", "hers:too"}},
		{"kept", login{"dba", ""}, login{}},
		{"", login{"root", ""}, login{}},
		{"", login{}, login{}},
	} {
		user, password := (&Group{RootPassword: c.inventory}).Login(c.given.user, c.given.password)
		require.Equal(t, c.want, login{user, password}, "%+v", c)
	}
}

// Neither a finding nor a patch contains a password.
func TestSecretsStaySecret(t *testing.T) {
	v, err := Parse("x.yml", []byte("etcd: { hosts: { 10.0.0.1: { etcd_seq: 1, etcd_root_password: s3cret } }, vars: { etcd_root_password: '{{ s3cret }}', pg_etcd_password: 's3cret' } }"))
	require.NoError(t, err)
	for _, f := range v.Lint("etcd") {
		require.NotContains(t, f.String(), "s3cret")
	}
	const digits = "12345678901234567890" // does not fit in 64 bits
	v, err = Parse("x.yml", []byte("etcd: { hosts: { 10.0.0.1: { etcd_seq: 1 } }, vars: { etcd_root_password: "+digits+" } }"))
	require.NoError(t, err)
	require.Contains(t, fmt.Sprint(v.Lint("etcd")), "etcd_root_password on group etcd is too large a number (put it in quotes)")
	require.NotContains(t, fmt.Sprint(v.Lint("etcd")), digits)

	const hosts = "etcd:\n  hosts:\n    10.0.0.1: { etcd_seq: 1 }\n"
	for vars, shown := range map[string]bool{
		"  vars:\n    etcd_cluster: etcd\n    etcd_root_password: s3cret\n": true,
		"  vars: { etcd_cluster: etcd, etcd_root_password: s3cret }\n":      true,
		"    10.0.0.3: { etcd_seq: 3, ansible_ssh_pass: s3cret }\n":         false, // the secret is on the removed line
	} {
		before := []byte(hosts + vars)
		after, err := AddHost(before, "etcd", "10.0.0.2", 2)
		if !shown {
			after, err = RemoveHost(before, "etcd", "10.0.0.3")
		}
		require.NoError(t, err)
		patch, err := Diff("x.yml", before, after)
		require.Equal(t, shown, err == nil, "%v", err)
		require.Equal(t, shown, strings.Contains(patch, "+    10.0.0.2: "))
		require.NotContains(t, patch, "s3cret")
		if !shown {
			require.ErrorIs(t, err, ErrByHand)
		}
	}
}

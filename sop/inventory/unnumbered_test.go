package inventory

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const likeAutobase = `[etcd_cluster]  # three hosts
10.0.0.1 ansible_host=192.0.2.1
192.0.2.2 bind_address=10.0.0.2
10.0.0.3

[master]
10.0.0.1 hostname=pgnode01

[all:vars]
etcd_data_dir=/var/lib/etcd
etcd_cluster_name="etcd-{{ undefined_here }}"
`

const likeKubespray = `[kube_control_plane]
node1 ansible_host=192.0.2.1 ip=10.0.0.1 etcd_member_name=etcd1
node2 ansible_host=192.0.2.2 ip=172.16.0.2 access_ip=10.0.0.2 etcd_member_name=etcd2
node3 ansible_host=10.0.0.3 etcd_member_name=""

[etcd:children]
kube_control_plane

[kube_node]
node4 ansible_host=10.0.0.4

[all:vars]
etcd_data_dir=/var/lib/etcd
etcd_deployment_type=host
etcd_heartbeat_interval=250
etcd_conf_form=flags
etcd_cert_file=/etc/ssl/member-{{ inventory_hostname }}.pem
`

func chosen(t *testing.T, content string) (*Inventory, *Group) {
	t.Helper()
	v, err := Parse("hosts", []byte(content))
	require.NoError(t, err)
	name, err := v.Choose("")
	require.NoError(t, err)
	g, err := v.Group(name)
	require.NoError(t, err)
	return v, g
}

func TestInventoriesOfOtherTools(t *testing.T) {
	for content, want := range map[string][]string{
		likeAutobase: {"pgnode01 https://10.0.0.1:2380 ", "etcd-192-0-2-2 https://10.0.0.2:2380 ", "etcd-10-0-0-3 https://10.0.0.3:2380 "},
		likeKubespray: {"etcd1 https://10.0.0.1:2380 /etc/ssl/member-node1.pem", "etcd2 https://10.0.0.2:2380 /etc/ssl/member-node2.pem",
			"node3 https://10.0.0.3:2380 /etc/ssl/member-node3.pem"},
	} {
		v, g := chosen(t, content)
		twin, err := v.Twin(t.Context(), g.Name)
		require.NoError(t, err)
		for _, content := range []string{content, string(twin)} {
			v, g := chosen(t, content)
			require.Empty(t, v.Lint(g.Name), content)
			var got []string
			for _, h := range g.Hosts {
				got = append(got, g.MemberName(h)+" "+g.PeerURL(h)+" "+h.CertFile)
				require.False(t, h.HasSeq)
				require.True(t, h.IsSet("etcd_data"))
				require.Equal(t, "/var/lib/etcd", h.DataDir)
			}
			require.Equal(t, want, got, content)
		}
	}
}

func TestNumberedHostsKeepTheirURLs(t *testing.T) {
	v, g := chosen(t, "[dcs]\ndb1 etcd_seq=1 ansible_host=10.0.0.1 ip=10.0.1.1\n[etcd_cluster]\ndb2 ip=10.0.1.2\n")
	require.Equal(t, "https://db1:2379", g.ClientURL(g.Hosts[0]))
	require.Empty(t, v.Host("db2").IP)
}

func TestErrorsWithoutNumbers(t *testing.T) {
	for hosts, want := range map[string]string{
		"a ip=10.0.0.1\n10.0.0.1":                "the same IP",
		"a\nb etcd_member_name=a":                "the member name a",
		"a etcd_member_name=x/y":                 "cannot be part of a file name",
		"a etcd_data_dir=/var/lib":               "system directory",
		"a etcd_safegaurd=True":                  "did you mean etcd_safeguard",
		"a etcd_seq=1\nb":                        "has no etcd_seq",
		`a ip="{{ ansible_eth1.ipv4.address }}"`: "",
	} {
		v, _ := chosen(t, "[etcd]\n"+hosts)
		var errs string
		for _, f := range v.Lint("etcd") {
			if f.Level == Fault {
				errs += f.String()
			}
		}
		require.Contains(t, errs, want, hosts)
		require.Equal(t, want == "", errs == "", errs)
	}
}

func TestAddWithoutNumbers(t *testing.T) {
	for _, c := range []struct{ content, old, with string }{
		{likeAutobase, "10.0.0.3\n", "10.0.0.3\nnode4\n"},
		{likeKubespray, "[etcd:children]", "[etcd]\nnode4 etcd_member_name=etcd4\n\n[etcd:children]"},
		{"etcd:\n  hosts:\n    a:\n", "a:\n", "a:\n    node4:\n"},
		{"etcd:\n  hosts:\n    a:\n      etcd_member_name: x\n", "x\n", "x\n    node4:\n      etcd_member_name: etcd4\n"},
		{"etcd:\n  children:\n    masters: {hosts: {a: {}}}\n", "  children", "  hosts:\n    node4:\n  children"},
		{`{"etcd": {"hosts": {"a": {}}}}`, `{}`, `{}, "node4": {}`},
	} {
		v, g := chosen(t, c.content)
		var err error
		for range 2 { // idempotent
			v, err = v.AddNamed(t.Context(), g.Name, "node4", 1, "etcd4")
			require.NoError(t, err)
			require.Equal(t, strings.Replace(c.content, c.old, c.with, 1), string(v.Bytes()))
		}
		v, err = v.Remove(t.Context(), g.Name, "node4")
		require.NoError(t, err)
		require.Len(t, v.hostsOf(g.Name), len(g.Hosts))
		require.Equal(t, strings.Count(c.content, "node4"), strings.Count(string(v.Bytes()), "node4"))
	}
}

func TestRemovalKeepsOtherRoles(t *testing.T) {
	for content, want := range map[string]string{
		likeKubespray: "Take node1 out of kube_control_plane",
		"etcd: {hosts: {node1: {ip: 10.0.0.1}, b: {}}}\nweb: {hosts: {node1: {}}}": "Move the entry",
	} {
		_, err := RemoveHost([]byte(content), "etcd", "node1")
		require.ErrorIs(t, err, ErrByHand)
		require.ErrorContains(t, err, want)
	}
	after, err := RemoveHost([]byte(likeAutobase), "etcd_cluster", "10.0.0.1")
	require.NoError(t, err)
	v, g := chosen(t, string(after))
	require.Len(t, g.Hosts, 2)
	require.Equal(t, "192.0.2.1", v.Host("10.0.0.1").Addr)
}

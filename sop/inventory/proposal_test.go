package inventory_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"github.com/etcdrill/etcdrill/sop/inventory"
)

const trustedInventory = `
all:
  vars:
    jump: &jump bastion
    ansible_ssh_common_args: "-J {{ jump }}"
    via: *jump
  children:
    etcd:
      hosts:
        10.0.0.1: { etcd_seq: 1, ansible_user: admin }
        10.0.0.2: { etcd_seq: 2 }
      vars:
        etcd_cluster: etcd
`

func proposing(old, replacement string) (inventory.Proposal, error) {
	return inventory.Propose([]byte(trustedInventory), []byte(strings.Replace(trustedInventory, old, replacement, 1)))
}

func requireSameYAML(t *testing.T, expected string, got []byte) {
	t.Helper()
	require.NoError(t, yaml.Unmarshal(got, new(yaml.Node)))
	require.YAMLEq(t, expected, string(got))
}

func TestAProposalBringsHostsAndPlainValues(t *testing.T) {
	for name, edit := range map[string][2]string{
		"nothing":            {"", ""},
		"another host":       {"10.0.0.2: { etcd_seq: 2 }", "10.0.0.3: { etcd_seq: 3 }"},
		"a setting":          {"etcd_cluster: etcd", "etcd_cluster: etcd\n        etcd_election_timeout: 2000"},
		"more settings":      {"etcd_cluster: etcd", "etcd_extra_config: { log-level: warn }"},
		"a password":         {"etcd_cluster: etcd", `etcd_root_password: "a b$c"`},
		"a group of its own": {"  children:", "  children:\n    old:\n      hosts:\n        10.0.0.9: {}"},
	} {
		t.Run(name, func(t *testing.T) {
			p, err := proposing(edit[0], edit[1])
			require.NoError(t, err)
			requireSameYAML(t, strings.Replace(trustedInventory, edit[0], edit[1], 1), p.Text)
		})
	}
}

func TestAProposalCannotChangeWhatATemplateReads(t *testing.T) {
	p, err := proposing("&jump bastion", "&jump x -o ProxyCommand=id")
	require.NoError(t, err)
	require.Equal(t, []string{"jump"}, p.LeftOut)
	requireSameYAML(t, trustedInventory, p.Text)
}

func TestAProposalThatCouldRunAProgramIsRefused(t *testing.T) {
	for name, c := range map[string]struct{ old, replacement, message string }{
		"an SSH option":            {"-J {{ jump }}", "-o ProxyCommand=id", "cannot change ansible_ssh_common_args"},
		"an option on a new host":  {"10.0.0.2: {", "10.0.0.3: { ansible_ssh_extra_args: x,", "cannot change ansible_ssh_extra_args"},
		"a removed login":          {", ansible_user: admin", "", "cannot change ansible_user"},
		"a program":                {"etcd_cluster: etcd", "etcd_binary: /tmp/x", "cannot change etcd_binary"},
		"a template":               {"etcd_cluster: etcd", `etcd_cluster: "{{ lookup('pipe', 'id') }}"`, "not a plain value"},
		"a template in a password": {"etcd_cluster: etcd", `etcd_root_password: "{{ via }}"`, "not a plain value"},
		"a template in a mapping":  {"etcd_cluster: etcd", `etcd_extra_config: { name: "{{ via }}" }`, "not a plain value"},
		"an anchor":                {"etcd_cluster: etcd", "etcd_cluster: &jump other", "not a plain value"},
		"a merge":                  {"etcd_cluster: etcd", "<<: { ansible_user: x }", "cannot change <<"},
		"an option as a host":      {"10.0.0.2:", "-oProxyCommand=id:", "not the plain name"},
		"a repeated key":           {"10.0.0.2:", "10.0.0.1:", "already defined"},
		"no YAML":                  {trustedInventory, "[etcd]\n10.0.0.1\n", "only a YAML inventory"},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := proposing(c.old, c.replacement)
			require.ErrorContains(t, err, c.message)
		})
	}
}

func TestAProposalKeepsOnlyTheTrustedComments(t *testing.T) {
	proposed := "# theirs\n" + strings.Replace(trustedInventory, "etcd_cluster: etcd", "etcd_cluster: other # theirs", 1)
	p, err := inventory.Propose([]byte("# ours\n"+trustedInventory), []byte(proposed))
	require.NoError(t, err)
	require.True(t, strings.HasPrefix(string(p.Text), "# ours\n"), string(p.Text))
	require.NotContains(t, string(p.Text), "theirs")
}

package inventory

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
)

func TestVariablesBesideThePlaybooks(t *testing.T) {
	const guarded, play = "etcd_safeguard: true\n", "---\n- name: etcd\n  become: true\n  hosts: etcd\n"
	for name, tc := range map[string]struct {
		files        tree
		read, warned bool
	}{
		"beside ansible.cfg":     {tree{"site.yml": play, "group_vars/etcd.yml": guarded}, true, false},
		"an imported playbook":   {tree{"site.yml": "- import_playbook: x.yml\n", "host_vars/10.0.0.1.yml": guarded}, true, false},
		"in a subdirectory":      {tree{"playbooks/site.yml": play, "playbooks/group_vars/etcd.yml": guarded}, false, true},
		"without a playbook":     {tree{"group_vars/etcd.yml": guarded}, false, true},
		"of another environment": {tree{"site.yml": play, "staging/group_vars/etcd.yml": guarded}, false, false},
	} {
		t.Run(name, func(t *testing.T) {
			tc.files["ansible.cfg"], tc.files["prod/hosts"] = "[defaults]\ninventory=prod/hosts\n", "[etcd]\n10.0.0.1 etcd_seq=1\n"
			tc.files.enter(t)
			v := mustLoad(t, "prod/hosts")
			g, err := v.Group("etcd")
			require.NoError(t, err)
			require.Equal(t, tc.read, g.Safeguard)
			require.Equal(t, tc.warned, strings.Contains(lintText(v), "are not read"), lintText(v))
		})
	}
}

func TestVariablesAboveTheInventoryGetAWarning(t *testing.T) {
	tree{"site/site.yml": "- hosts: etcd\n", "site/group_vars/etcd.yml": "etcd_safeguard: true\n", "site/inventory/hosts": "[etcd]\n10.0.0.1 etcd_seq=1\n"}.enter(t)
	require.Contains(t, lintText(mustLoad(t, "site/inventory/hosts")), "are not read")
}

func TestSecretsInSSHOptions(t *testing.T) {
	testenv.Slow(t)
	needAnsible(t)
	tree{
		"pw": "x", "ansible.cfg": "[defaults]\nvault_password_file=pw\n", "group_vars/all.yml": "hop: CANARY\n",
		"hosts.yml": `etcd: {hosts: {10.0.0.1: {ansible_ssh_common_args: "-o ProxyCommand='connect {{ via }}'", via: "{{ hop }}"},
   10.0.0.2: {ansible_ssh_extra_args: "-o SetEnv=A={{ hop | lower }}"}, 10.0.0.3: {ansible_ssh_args: "-J {{ bastion }}", bastion: b1}}}`,
	}.enter(t)
	runAnsible(t, "ansible-vault", "encrypt", "group_vars/all.yml")
	v := mustLoad(t, "hosts.yml")
	require.Equal(t, []string{"CANARY"}, v.Host("10.0.0.1").Secrets)
	require.Equal(t, []string{"canary"}, v.Host("10.0.0.2").Secrets)
	require.Empty(t, v.Host("10.0.0.3").Secrets)
	report, err := v.Report("etcd")
	require.NoError(t, err)
	twin, err := v.TwinForScripts(t.Context(), "etcd")
	require.NoError(t, err)
	require.NotContains(t, strings.ToLower(report.Text()+string(twin)), "canary")
}

func TestLargeInputsAreRefused(t *testing.T) {
	tree{"hosts": "[etcd]\n10.0.[0:1].[0:255]\n"}.enter(t)
	_, err := mustLoad(t, "hosts").Group("etcd")
	require.ErrorContains(t, err, "512 hosts")
	require.NoError(t, os.WriteFile("list.yml", []byte("all: {vars: {x: ["+strings.Repeat("1,", maxValues)+"]}}"), 0o600))
	_, err = Read("list.yml")
	require.ErrorIs(t, err, errLimit)
}

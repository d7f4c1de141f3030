package inventory

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/internal/etcd/varname"
)

// A Group has one value of a variable. Unless a host's own value is read too, a difference has to be refused.
func TestEveryMemberVariableIsPerHostOrMustBeEqual(t *testing.T) {
	perHost := append(connectionVariables(), "ansible_become_password",
		"etcd_seq", "etcd_member_name", "etcd_clean", "etcd_safeguard", "etcd_data", "etcd_wal_dir", "etcd_port", "etcd_peer_port",
		"etcd_ca_file", "etcd_cert_file", "etcd_key_file", "etcd_client_files", "etcd_election_timeout", "etcd_extra_config",
		"etcd_timeout_factor", "etcd_systemd_unit", "etcd_binary", "etcd_user", "etcd_conf", "etcd_conf_form")
	require.ElementsMatch(t, memberVariables(), slices.Concat(perHost, varname.SameOnAllMembers()))
}

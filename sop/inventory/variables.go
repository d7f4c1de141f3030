package inventory

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
)

// A Variable is a known inventory variable.
type Variable struct {
	Name    string
	Default string // as written in an inventory; "" if there is none
	Level   string // where it is set: "host", "group", "all", or "any" of them
	Meaning string

	check check // constraint on the value
}

// check is a constraint on a variable's value.
type check int

const (
	anyValue check = iota // not checked
	aBool
	anotherBool // a boolean that only Pigsty reads
	aSeq
	aPort
	aMillis
	aSize
	aPath
	aName     // part of member names and of file names
	aVersion  // 3.6.4
	aValidity // 7300d
	aState    // new or existing
	aSecret   // a string that is never printed
	aText
	anyFile // an absolute path
	anAddress
	anAccess // ssh or local
	aMethod  // sudo
	aSum     // a sha256 in hex
	aUnit    // a systemd unit
	aForm    // yaml, env or flags
	aScheme  // https or http
	aMap
	aFileList
	aScopeList
	aFactor
)

// Defaults of the values that a Group holds.
const (
	defaultCluster    = "etcd"
	defaultClientPort = 2379
	defaultPeerPort   = 2380
	defaultDataDir    = "/data/etcd"
	defaultElection   = 1000
	defaultHeartbeat  = 100
	defaultQuota      = 8589934592
	defaultValidity   = "7300d"
)

const maxTimeoutFactor = 10

// Variables lists all known variables, in the order of Reference.
var Variables = []Variable{
	{"etcd_seq", "", "host", "the member's number, from 0 up. It must be unique, and must not be reused. Set it on all members or on none", aSeq},
	{"etcd_member_name", "", "host", "name of the member; overrides the name that etcdrill would choose", aName},
	{"etcd_access_address", "", "host", "kubespray: the IP address in a new member's URLs. etcdrill reads it only if the group has no `etcd_seq`", anyValue},
	{"access_ip", "", "host", "kubespray: that address, if etcd_access_address is not set", anyValue},
	{"ip", "", "host", "kubespray: that address, if access_ip is not set either", anyValue},
	{"bind_address", "", "host", "autobase: that address, if none of kubespray's variables is set", anyValue},
	{"hostname", "", "host", "autobase: the host's name. In a new cluster, it is also the member's name, unless the group has `etcd_seq`", anyValue},
	{"etcd_cluster", "etcd", "group", "name of the cluster; members are called `<etcd_cluster>-<etcd_seq>`", aName},
	{"etcd_members_group", "", "all", "the group whose hosts are the members, unless `CLUSTER` names one; not a Pigsty variable", aText},
	{"etcd_clean", "true", "group", "whether `createCluster` and `destroyCluster` may clear an existing cluster", aBool},
	{"etcd_safeguard", "false", "group", "protects an existing cluster, regardless of `etcd_clean`", aBool},
	{"etcd_data", "/data/etcd", "any", "data directory; absolute and at least two levels deep; `etcd_data_dir` is used if this is not set", aPath},
	{"etcd_wal_dir", "", "any", "separate directory for the write-ahead log, such as a dedicated disk; the log is in its subdirectory `wal`; `\"\"` puts it in the data directory; not a Pigsty variable", aPath},
	{"etcd_port", "2379", "all", "client port; PostgreSQL hosts read it too, so it belongs in `all.vars`", aPort},
	{"etcd_peer_port", "2380", "any", "peer port", aPort},
	{"etcd_election_timeout", "1000", "any", "election timeout in ms, at least 5 heartbeats; a member with a longer one is the last choice for the leadership", aMillis},
	{"etcd_heartbeat_interval", "100", "group", "heartbeat interval in ms", aMillis},
	{"etcd_quota_backend_bytes", "8589934592", "group", "backend quota in bytes; not a Pigsty variable", aSize},
	{"etcd_extra_config", "", "any", "more etcd settings, as a map from configuration key to value; hosts may differ only in those for logs, metrics and their own resources; not a Pigsty variable", aMap},
	{"etcd_version", "", "group", "etcd version to install, such as 3.6.4; not a Pigsty variable", aVersion},
	{"etcd_root_password", "", "all", "password of etcd's root user, if authentication is enabled (Pigsty 4 and newer)", aSecret},
	{"etcd_package", "etcd", "group", "package to install if a host has no etcd, or another version than `etcd_version`; not a Pigsty variable", aText},
	{"etcd_package_version", "", "group", "version of that package as apt or dnf spells it, with * as a wildcard; by default any that starts with `etcd_version`; not a Pigsty variable", aText},
	{"etcd_binary", "/usr/bin/etcd", "any", "path of the etcd binary on the hosts; not a Pigsty variable", anyFile},
	{"etcd_binary_from", "", "group", "etcd binary on the admin host to copy instead of installing a package; relative to the inventory; not a Pigsty variable", aText},
	{"etcd_binary_sha256", "", "group", "sha256 of that binary; required with it; not a Pigsty variable", aSum},
	{"etcd_ca_cert_from", "", "group", "certificate of the CA on the admin host, in place of `files/pki/ca/ca.crt`; relative to the inventory; not a Pigsty variable", aText},
	{"etcd_ca_key_from", "", "group", "its key, which signs the certificates of new members; not a Pigsty variable", aText},
	{"etcd_client_cert", "", "group", "client certificate for this admin host if the CA's key is not in `files/pki`; relative to the inventory; not a Pigsty variable", aText},
	{"etcd_client_key", "", "group", "its key; not a Pigsty variable", aText},
	{"etcd_client_files", "", "any", "paths of further files that have an endpoint list. Setting it, even to an empty list, makes etcdrill search the host for clients; not a Pigsty variable", aFileList},
	{"etcd_client_ca", "", "group", "CA certificate to verify the members with; by default `files/pki/ca/ca.crt`; not a Pigsty variable", aText},
	{"etcd_foreign_scopes", "", "group", "Patroni scopes in this etcd that belong to others, by name or as `/NAMESPACE/SCOPE`, with * as a wildcard. A repair and `stopCluster` leave them to Patroni, unless the inventory has one of their hosts; not a Pigsty variable", aScopeList},
	{"etcd_systemd_unit", "etcd.service", "any", "systemd unit that runs etcd; not a Pigsty variable", aUnit},
	{"etcd_conf", "/etc/etcd/etcd.conf", "any", "path of a member's configuration file; not a Pigsty variable", anyFile},
	{"etcd_conf_form", "", "any", "`yaml`, `env` for variables that the unit reads, or `flags` for options in the unit; the default is `env` for files in `/etc/default` and `/etc/sysconfig`; not a Pigsty variable", aForm},
	{"etcd_scheme", "https", "group", "`https`, or `http` for a cluster without TLS; not a Pigsty variable", aScheme},
	{"etcd_ca_file", "/etc/etcd/ca.crt", "any", "certificate of the CA on the hosts; not a Pigsty variable", anyFile},
	{"etcd_cert_file", "/etc/etcd/server.crt", "any", "certificate of a member, for clients and peers; not a Pigsty variable", anyFile},
	{"etcd_key_file", "/etc/etcd/server.key", "any", "its key; not a Pigsty variable", anyFile},
	{"etcd_user", "etcd", "any", "user that runs etcd; not a Pigsty variable", aName},
	{"etcd_timeout_factor", "1", "any", "multiplies etcdrill's own time limits, for slow hosts: a whole number from 1 to 10. " +
		"The largest value of any member or client applies to all; not a Pigsty variable", aFactor},
	{"etcd_init", "new", "group", "Pigsty: initial-cluster-state, new or existing; etcdrill decides from the cluster's state", aState},
	{"etcd_learner", "false", "group", "Pigsty: join as learner; etcdrill always does", anotherBool},
	{"etcd_exists", "false", "group", "Pigsty: whether etcd was found on the host; etcdrill checks that itself", anotherBool},
	{"etcd_rm_data", "true", "group", "Pigsty: delete the data on removal; etcdrill sets data aside", anotherBool},
	{"etcd_rm_pkg", "false", "group", "Pigsty: uninstall the package on removal; etcdrill leaves it", anotherBool},
	{"cert_validity", "7300d", "all", "validity of new certificates, in w, d, h, m, s", aValidity},
	{"admin_ip", "", "all", "address of the admin host, which gets a client environment too", anAddress},
	{"pg_cluster", "", "group", "Pigsty: name of a PostgreSQL cluster; its hosts are clients of an etcd", anyValue},
	{"pg_seq", "", "host", "Pigsty: number of a PostgreSQL instance; marks the host as having one", anyValue},
	{"pg_role", "", "host", "Pigsty: initial role of a PostgreSQL instance; etcdrill asks Patroni for the current one", anyValue},
	{"patroni_cluster_name", "", "any", "autobase: name of a PostgreSQL cluster; the scope in Patroni's file takes precedence", anyValue},
	{"patroni_restapi_port", "8008", "any", "autobase: port of Patroni's REST API; Patroni's file takes precedence", anyValue},
	{"patroni_port", "8008", "any", "Pigsty: port of Patroni's REST API", anyValue},
	{"patroni_ssl_enabled", "false", "any", "Pigsty: whether that API uses TLS", anotherBool},
	{"pg_vip_enabled", "false", "any", "Pigsty: the PostgreSQL cluster has a virtual IP", anotherBool},
	{"pg_vip_address", "", "any", "Pigsty: that address, with its mask; vip-manager's file takes precedence, and `status` reports a difference", anyValue},
	{"pg_etcd_password", "", "any", "password of a PostgreSQL cluster's etcd user, as in Pigsty 4; `enableAuth` gives it to that cluster's Patroni and vip-manager", aSecret},
	{"patroni_etcd_password", "", "any", "autobase: the same as `pg_etcd_password`", aSecret},
	{"patroni_etcd_username", "", "any", "autobase: the user that `enableAuth` gives to a client without a login, in place of its scope", anyValue},
	{"node_data", "/data", "any", "Pigsty: main data directory of a host; templates may refer to it", anyValue},
	{"prometheus_enabled", "true", "any", "Pigsty until 3.7: Prometheus is in use; not read", anyValue},
	{"prometheus_sd_dir", "/etc/prometheus/targets", "any", "Pigsty until 3.7: directory of monitoring targets on infra hosts", anyValue},
	{"node_admin_enabled", "true", "any", "Pigsty: whether there is an admin user; not read", anyValue},
	{"node_admin_username", "dba", "any", "Pigsty: name of the admin user; not read", anyValue},
	{"ansible_host", "", "host", "address for SSH. It also goes into the member's URLs if no other variable gives an address and the group has no `etcd_seq`", aText},
	{"ansible_port", "", "any", "SSH port", aPort},
	{"ansible_user", "", "any", "SSH user", aText},
	{"ansible_ssh_private_key_file", "", "any", "SSH key", aText},
	{"ansible_ssh_common_args", "", "any", "more ssh options; etcdrill also reads `ansible_ssh_args` and `ansible_ssh_extra_args`; host keys are always checked", aText},
	{"ansible_connection", "ssh", "any", "ssh, or local for the admin host itself", anAccess},
	{"ansible_become", "true", "any", "whether to use sudo; true by default, as in Pigsty's playbooks", aBool},
	{"ansible_become_user", "root", "any", "user to become with sudo", aText},
	{"ansible_become_password", "", "any", "password for sudo; `-askBecomePass` prompts for it instead", aSecret},
	{"ansible_become_method", "sudo", "any", "only sudo is supported", aMethod},
}

// aliases are other names for a variable. Of those that are set, the
// last wins over the others and over the variable, wherever each is set.
var aliases = map[string][]string{
	"etcd_data":                    {"etcd_data_dir", "etcd_data"},
	"pg_etcd_password":             {"patroni_etcd_password", "pg_etcd_password"},
	"ansible_host":                 {"ansible_ssh_host"},
	"ansible_user":                 {"ansible_ssh_user"},
	"ansible_port":                 {"ansible_ssh_port"},
	"ansible_ssh_private_key_file": {"ansible_private_key_file", "ansible_ssh_private_key_file"},
	"ansible_become_user":          {"ansible_sudo_user"},
	"ansible_become_password":      {"ansible_become_pass", "ansible_sudo_pass"},
	"ansible_password":             {"ansible_ssh_pass", "ansible_ssh_password"},
}

func withAliases(names []string) []string {
	all := slices.Clone(names)
	for _, name := range names {
		all = append(all, aliases[name]...)
	}
	return all
}

var (
	// loginVariables determine the machine that ssh connects to, and the login user.
	loginVariables = []string{"ansible_host", "ansible_port", "ansible_user", "ansible_ssh_private_key_file", "ansible_connection",
		"ansible_ssh_args", "ansible_ssh_common_args", "ansible_ssh_extra_args"}
	// patroniVariables are the variables of a PostgreSQL host that a change depends on.
	patroniVariables = []string{"pg_cluster", "patroni_port", "patroni_ssl_enabled"}
)

func connectionVariables() []string {
	return slices.Concat(loginVariables, []string{"ansible_become", "ansible_become_user", "ansible_become_method"})
}

// clientVariables returns all variables that are used for a host that is not a member.
func clientVariables() []string {
	return slices.Concat(connectionVariables(), patroniVariables, []string{
		"ansible_become_password", "etcd_client_files", "etcd_timeout_factor",
		"pg_role", "pg_vip_enabled", "pg_vip_address",
	})
}

// memberVariables returns all variables that are used for a member.
func memberVariables() []string {
	names := append(connectionVariables(), "ansible_become_password", "cert_validity", "admin_ip", "prometheus_sd_dir")
	for _, k := range Variables {
		if strings.HasPrefix(k.Name, "etcd_") && k.check != anotherBool && k.check != aState && k.check != anyValue {
			names = append(names, k.Name)
		}
	}
	return names
}

// isSecret reports whether the value of a variable must never be shown.
func isSecret(name string) bool {
	k, _ := known(name)
	return k.check == aSecret
}

// Reference returns Variables as a Markdown table.
func Reference() string {
	var b strings.Builder
	b.WriteString("| variable | default | set on | meaning |\n|---|---|---|---|\n")
	for _, v := range Variables {
		def := ""
		if v.Default != "" {
			def = "`" + v.Default + "`"
		}
		fmt.Fprintf(&b, "| `%s` | %s | %s | %s |\n", v.Name, def, v.Level, v.Meaning)
	}
	return b.String()
}

// known finds a variable by its name or an alias.
func known(name string) (Variable, bool) {
	if strings.HasPrefix(name, "ansible_") || strings.HasPrefix(name, "etcd_") {
		for main, others := range aliases {
			if slices.Contains(others, name) {
				name = main
			}
		}
	}
	for _, v := range Variables {
		if v.Name == name {
			return v, true
		}
	}
	return Variable{}, false
}

// nearest returns the known name with the smallest edit distance, and that distance.
func nearest(name string) (string, int) {
	best, edits := "", len(name)+1
	for _, v := range Variables {
		if d := textfmt.Distance(name, v.Name); d < edits {
			best, edits = v.Name, d
		}
	}
	return best, edits
}

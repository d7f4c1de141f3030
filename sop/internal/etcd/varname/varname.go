package varname

// The variables, in the order of inventory.Variables.
const (
	Seq               = "etcd_seq"
	MemberName        = "etcd_member_name"
	Data              = "etcd_data"
	WALDir            = "etcd_wal_dir"
	Port              = "etcd_port"
	PeerPort          = "etcd_peer_port"
	ElectionTimeout   = "etcd_election_timeout"
	HeartbeatInterval = "etcd_heartbeat_interval"
	QuotaBackendBytes = "etcd_quota_backend_bytes"
	Version           = "etcd_version"
	RootPassword      = "etcd_root_password"
	ExtraConfig       = "etcd_extra_config"
	ForeignScopes     = "etcd_foreign_scopes"
	SystemdUnit       = "etcd_systemd_unit"
	Conf              = "etcd_conf"
	Scheme            = "etcd_scheme"
	TimeoutFactor     = "etcd_timeout_factor"
	CertValidity      = "cert_validity"
	ClientPassword    = "pg_etcd_password"
	AutobaseUser      = "patroni_etcd_username"
	AutobasePassword  = "patroni_etcd_password"
)

// ForSlowHosts is the advice in the message of a timeout that TimeoutFactor lengthens.
const ForSlowHosts = `for slow hosts, raise ` + TimeoutFactor + ` in the inventory`

// The variables that say where another installer has put something.
const (
	MembersGroup = "etcd_members_group"
	CACertFrom   = "etcd_ca_cert_from"
	CAKeyFrom    = "etcd_ca_key_from"
)

// Release returns the variables that say which etcd is installed, and from where.
func Release() []string {
	return []string{Version, "etcd_package", "etcd_package_version", "etcd_binary_from", "etcd_binary_sha256"}
}

// Settings returns the variables that hold settings of etcd.
func Settings() []string {
	return []string{ElectionTimeout, HeartbeatInterval, QuotaBackendBytes, ExtraConfig}
}

// SameOnAllMembers returns the variables of which a cluster has one value. A host cannot have its own.
func SameOnAllMembers() []string {
	return append(Release(),
		"etcd_cluster", HeartbeatInterval, QuotaBackendBytes, RootPassword,
		"etcd_client_cert", "etcd_client_key", "etcd_client_ca", CACertFrom, CAKeyFrom, MembersGroup, ForeignScopes, Scheme,
		CertValidity, "admin_ip", "prometheus_sd_dir",
	)
}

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
	RootPassword      = "etcd_root_password"
	SystemdUnit       = "etcd_systemd_unit"
	Conf              = "etcd_conf"
	Scheme            = "etcd_scheme"
)

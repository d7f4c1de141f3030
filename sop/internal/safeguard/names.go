package safeguard

// Inventory and arguments.
const (
	InventorySound    = "inventory-sound"
	InventoryClients  = "inventory-clients"
	InventoryWritable = "inventory-writable"
	InventoryAgrees   = "inventory-agrees"
	RememberedCluster = "remembered-cluster"
	ValidHost         = "valid-host"
	KnownHost         = "known-host"
	NoMemberYet       = "no-member-yet"
	KnownReference    = "known-reference"
	ValidHosts        = "valid-hosts"
	NewHosts          = "new-hosts"
	EnoughHosts       = "enough-hosts"
	NotAfter          = "not-after"
	Lock              = "lock"
	Consent           = "consent"
)

// Quorum and membership.
const (
	Quorum           = "quorum"
	VotersAnswer     = "voters-answer"
	OneCluster       = "one-cluster"
	SameList         = "same-list"
	NothingPending   = "nothing-pending"
	Votes            = "votes"
	Spare            = "spare"
	Settled          = "settled"
	VotersKeepUp     = "voters-keep-up"
	LeaderHandedOver = "leader-handed-over"
	Heir             = "heir"
	LearnerAlive     = "learner-alive"
	ProbeWrite       = "probe-write"
	SilentMembers    = "silent-members"
	MemberData       = "member-data"
	PeerURL          = "peer-url"
	HostLost         = "host-lost"
)

// Hosts.
const (
	Reachable       = "reachable"
	Sudo            = "sudo"
	Clocks          = "clocks"
	EtcdDirectory   = "etcd-directory"
	SurvivesReboot  = "survives-reboot"
	InUnit          = "in-unit"
	KnownLayout     = "known-layout"
	SharedDirectory = "shared-directory"
	BlankHost       = "blank-host"
	OwnAddress      = "own-address"
	PortsFree       = "ports-free"
	Installed       = "installed"
	NewcomerVersion = "newcomer-version"
	EtcdUser        = "etcd-user"
	Disk            = "disk"
	PeersReach      = "peers-reach"
	NoProxy         = "no-proxy"
	NoKubeadm       = "no-kubeadm"
	PlainUnit       = "plain-unit"
	Stopped         = "stopped"
)

// Creating and destroying.
const (
	EtcdSafeguard = "etcd_safeguard"
	EtcdClean     = "etcd_clean"
	Unreachable   = "unreachable"
	AbsentPeers   = "absent-peers"
	MovedAway     = "moved-away"
	OwnData       = "own-data"
	NoMember      = "no-member"
)

// Storage and data.
const (
	NoAlarm           = "no-alarm"
	AlarmCause        = "alarm-cause"
	PastRevision      = "past-revision"
	DefragVersion     = "defrag-version"
	QuotaHeadroom     = "quota-headroom"
	Quota             = "quota"
	QuotaAfterRestart = "quota-after-restart"
	SameHash          = "same-hash"
	DataCompared      = "data-compared"
)

// Settings.
const (
	SafeSettings      = "safe-settings"
	Fsync             = "fsync"
	SettingsReadable  = "settings-readable"
	MemberReturns     = "member-returns"
	SameSettings      = "same-settings"
	InventorySettings = "inventory-settings"
	SettingsEditable  = "settings-editable"
)

// Versions and upgrades.
const (
	Versions           = "versions"
	ValidVersion       = "valid-version"
	KnownVersion       = "known-version"
	NotOlder           = "not-older"
	NotNewer           = "not-newer"
	OneMinor           = "one-minor"
	PatchLevel         = "patch-level"
	StoredMembers      = "stored-members"
	ToBeHad            = "to-be-had"
	WantedVersion      = "wanted-version"
	SoundRelease       = "sound-release"
	OptionsKnown       = "options-known"
	UnitConfiguration  = "unit-configuration"
	SettingsKnown      = "settings-known"
	TakesConfiguration = "takes-configuration"
	TakesData          = "takes-data"
)

// Clients.
const (
	ReferencesReachable = "references-reachable"
	OwnReferences       = "own-references"
	ReferencesEditable  = "references-editable"
	ClientReaches       = "client-reaches"
	ClientsAccepted     = "clients-accepted"
	LivingEndpoints     = "living-endpoints"
	PortUnused          = "port-unused"
	StaleClients        = "stale-clients"
	PatroniKnows        = "patroni-knows"
	PostgresSound       = "postgres-sound"
	VIPManagerVersion   = "vip-manager-version"
	VIPManagerFile      = "vip-manager-file"
	VIPManagersRun      = "vip-managers-run"
)

// Authentication.
const (
	Auth              = "auth"
	RootPassword      = "root-password"
	ClientCredentials = "client-credentials"
	ClientsTold       = "clients-told"
	EnvCredentials    = "env-credentials"
	PatroniVersion    = "patroni-version"
	AuthVersion       = "auth-version"
)

// Certificates.
const (
	Certificates      = "certificates"
	CA                = "ca"
	CAKey             = "ca-key"
	OwnKey            = "own-key"
	SameCertificate   = "same-certificate"
	CertificateGiven  = "certificate-given"
	CertificateStrict = "certificate-strict"
	TLSPaths          = "tls-paths"
	CertificateName   = "certificate-name"
	CARotation        = "ca-rotation"
	NamedFiles        = "named-files"
	TrustFile         = "trust-file"
	OtherClusters     = "other-clusters"
	MembersTrust      = "members-trust"
	MembersRenewed    = "members-renewed"
	ClientsReachable  = "clients-reachable"
	ClientsTrust      = "clients-trust"
	ClientsRenewed    = "clients-renewed"
	UnknownClients    = "unknown-clients"
	OwnFiles          = "own-files"
)

// Backup and restore.
const (
	NoOverwriting    = "no-overwriting"
	SnapshotRoom     = "snapshot-room"
	SnapshotSound    = "snapshot-sound"
	SnapshotChecksum = "snapshot-checksum"
	SnapshotCluster  = "snapshot-cluster"
	LivingQuorum     = "living-quorum"
	Unfenced         = "unfenced"
	PostgresLeader   = "postgres-leader"
	PostgresConfig   = "postgres-config"
	Etcdutl          = "etcdutl"
	Restored         = "restored"
	LastCopy         = "last-copy"
	SecondCluster    = "second-cluster"
	Survivors        = "survivors"
	DataQuorum       = "data-quorum"
	LogApplied       = "log-applied"
)

package dcs

// The 15 states that Patroni has for its PostgreSQL (patroni/postgresql/misc.py). A rewind and a crash
// recovery in single-user mode are not among them: Patroni goes on reporting the state from before.
const (
	StateInitdb                 = "initializing new cluster"
	StateInitdbFailed           = "initdb failed"
	StateCustomBootstrap        = "running custom bootstrap script"
	StateCustomBootstrapFailed  = "custom bootstrap failed"
	StateCreatingReplica        = "creating replica"
	StateRunning                = "running"
	StateStarting               = "starting"
	StateStartingAfterBootstrap = "starting after custom bootstrap"
	StateStartFailed            = "start failed"
	StateRestarting             = "restarting"
	StateRestartFailed          = "restart failed"
	StateStopping               = "stopping"
	StateStopped                = "stopped"
	StateCrashed                = "crashed"
)

// The states that only the REST API reports.
const (
	// StateStreaming is a running replica that receives WAL from another instance.
	StateStreaming = "streaming"
)

// The roles of an instance. Patroni goes on reporting the last role of one that has stopped.
const (
	RolePrimary       = "primary"
	RoleStandbyLeader = "standby_leader"
	RoleReplica       = "replica"
	RoleUninitialized = "uninitialized" // its data directory is empty
)

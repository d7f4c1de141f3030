package patroni

import "github.com/etcdrill/etcdrill/sop/internal/postgres/dcs"

// A Member is the status that one Patroni instance reports about itself.
//
// Fields:
//
//	State string // running, streaming, starting, stopped, ...
//	Role string // primary, replica, standby_leader
//	Timeline int // 0 if not reported
//	Written int64 // WAL position in bytes; 0 if not reported
//	Version string // Patroni version
//	Scope string // the PostgreSQL cluster's name
//	Name string // instance name; "" in old versions
//	LastSeen time.Time
//	    LastSeen is the time of the instance's last contact with etcd, by its host's clock, in
//	    whole seconds. It is zero if not reported.
//	Started time.Time // when PostgreSQL was started; zero if not reported
//	Paused bool // maintenance mode
//	Unlocked bool
//	    Unlocked means that no instance holds the leader key.
//	Failsafe bool
//	    Failsafe means that etcd is unreachable and the instances are running in failsafe mode.
//	Pending []string
//	    Pending lists the parameters that require a restart of PostgreSQL, sorted. It holds
//	    "unknown" if this Patroni version does not name them.
//
// Methods:
//
//	Fresh(clock time.Time, d time.Duration) bool
//	    Fresh reports whether the instance has been in contact with etcd within the last d, by its
//	    own clock. A version that is too old to report this is assumed to be fresh.
//	Leads() bool
//	    Leads reports whether the instance considers itself the leader.
//	LogsIn() bool
//	    LogsIn reports whether this Patroni version is compatible with authentication in etcd
//	    3.5.28, 3.6 and later. Older versions request the member list without authenticating, and
//	    treat the response that authentication is not enabled as a failure.
//	Runs() bool
//	    Runs reports whether the instance's PostgreSQL is running.
type Member = dcs.Member

// A Cluster is the state of all instances, as one instance read it from etcd.
//
// Fields:
//
//	Leader string // name; "" when there is none
//	Timeline int // the leader's timeline; 0 if not reported
//	Members []Listed
//	Paused bool
type Cluster = dcs.Cluster

// A Listed is one instance of a Cluster.
//
// Fields:
//
//	Name string
//	Role string // leader, standby_leader, replica, sync_standby, quorum_standby
//	State string
//	Host string // PostgreSQL host; "" if not reported
//	Timeline int
type Listed = dcs.Listed

// Dynamic holds the timing settings of Patroni's dynamic configuration in etcd.
//
// Fields:
//
//	TTL time.Duration // TTL of the leader key
//	LoopWait time.Duration // pause between iterations of Patroni's loop
type Dynamic = dcs.Dynamic

// ErrReply means that a response is not a valid Patroni response.
var ErrReply = dcs.ErrReply

// FirstToLogIn lists the first version of each release line for which Member.LogsIn is true.
const FirstToLogIn = dcs.FirstToLogIn

// DefaultLoopWait is Patroni's default for loop_wait.
const DefaultLoopWait = dcs.DefaultLoopWait

// ParseMember parses the response to GET /patroni.
func ParseMember(body []byte) (Member, error) {
	report, err := dcs.ParseReport(body)
	return report.Member, err
}

// ParseCluster parses the response to GET /cluster.
func ParseCluster(body []byte) (Cluster, error) { return dcs.ParseCluster(body) }

// ParseDynamic parses the response to GET /config.
func ParseDynamic(body []byte) (Dynamic, error) { return dcs.ParseDynamic(body) }

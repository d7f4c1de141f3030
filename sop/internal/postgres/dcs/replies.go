package dcs

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/internal/version"
)

// A Member is the status that one Patroni instance reports about itself.
type Member struct {
	State    string // running, streaming, starting, stopped, ...
	Role     string // primary, replica, standby_leader
	Timeline int    // 0 if not reported
	Written  int64  // WAL position in bytes; 0 if not reported
	Version  string // Patroni version
	Scope    string // the PostgreSQL cluster's name
	Name     string // instance name; "" in old versions
	// LastSeen is the time of the instance's last contact with etcd, by its host's clock, in
	// whole seconds. It is zero if not reported.
	LastSeen time.Time
	Started  time.Time // when PostgreSQL was started; zero if not reported
	Paused   bool      // maintenance mode
	// Unlocked means that no instance holds the leader key.
	Unlocked bool
	// Failsafe means that etcd is unreachable and the instances are running in failsafe mode.
	Failsafe bool
	// Pending lists the parameters that require a restart of PostgreSQL, sorted. It holds
	// "unknown" if this Patroni version does not name them.
	Pending []string
}

// ErrReply means that a response is not a valid Patroni response.
var ErrReply = errors.New("not a reply from Patroni")

// role returns the current name of a role.
func role(s string) string {
	if s = strings.ToLower(s); s == "master" {
		return RolePrimary
	}
	return s
}

// Leads reports whether the instance considers itself the leader.
func (m Member) Leads() bool { return m.Role == RolePrimary || m.Role == RoleStandbyLeader }

// Runs reports whether the instance's PostgreSQL is running.
func (m Member) Runs() bool { return m.State == StateRunning || m.State == StateStreaming }

// FirstToLogIn lists the first version of each release line for which LogsIn is true.
const FirstToLogIn = "4.1.1, 4.0.8 or 3.3.9"

// LogsIn reports whether this Patroni version is compatible with authentication in etcd
// 3.5.28, 3.6 and later. Older versions request the member list without authenticating, and
// treat the response that authentication is not enabled as a failure.
func (m Member) LogsIn() bool {
	v, ok := version.Parse(m.Version)
	return ok && (!v.Before(4, 1, 1) || v.Line() == "4.0" && v.Patch >= 8 || v.Line() == "3.3" && v.Patch >= 9)
}

// Fresh reports whether the instance has been in contact with etcd within the last d, by its
// own clock. A version that is too old to report this is assumed to be fresh.
func (m Member) Fresh(clock time.Time, d time.Duration) bool {
	return m.LastSeen.IsZero() || clock.Sub(m.LastSeen) <= d
}

// A Cluster is the state of all instances, as one instance read it from etcd.
type Cluster struct {
	Leader  string // name; "" when there is none
	Members []Listed
}

// A Listed is one instance of a Cluster.
type Listed struct {
	Name     string
	Role     string // leader, promoted, standby_leader, replica, sync_standby, quorum_standby
	Host     string // PostgreSQL host; "" if not reported
	Timeline int
}

// ParseCluster parses the response to GET /cluster.
func ParseCluster(body []byte) (Cluster, error) {
	var r struct {
		Members []struct {
			Name     string          `json:"name"`
			Role     string          `json:"role"`
			Host     string          `json:"host"`
			Timeline json.RawMessage `json:"timeline"` // a number, or "unknown"
		} `json:"members"`
	}
	if err := json.Unmarshal(body, &r); err != nil {
		return Cluster{}, fmt.Errorf("%w: %w", ErrReply, err)
	}
	if r.Members == nil {
		return Cluster{}, fmt.Errorf("%w: it lacks members", ErrReply)
	}
	var c Cluster
	for _, m := range r.Members {
		if m.Name == "" || m.Role == "" {
			return Cluster{}, fmt.Errorf("%w: a member without name or role", ErrReply)
		}
		l := Listed{Name: m.Name, Role: m.Role, Host: m.Host}
		if json.Unmarshal(m.Timeline, &l.Timeline) != nil || l.Timeline < 0 {
			l.Timeline = 0
		}
		if slices.Contains([]string{"leader", "promoted", "standby_leader", "master"}, l.Role) {
			if c.Leader != "" {
				return Cluster{}, fmt.Errorf("%w: two leaders, %s and %s", ErrReply, c.Leader, l.Name)
			}
			c.Leader = l.Name
		}
		c.Members = append(c.Members, l)
	}
	return c, nil
}

// Dynamic holds the timing settings of Patroni's dynamic configuration in etcd.
type Dynamic struct {
	TTL      time.Duration // TTL of the leader key
	LoopWait time.Duration // pause between iterations of Patroni's loop
}

// Patroni's defaults for ttl and loop_wait (patroni/config.py).
const (
	DefaultTTL      = 30 * time.Second
	DefaultLoopWait = 10 * time.Second
)

// ParseDynamic parses the response to GET /config.
func ParseDynamic(body []byte) (Dynamic, error) {
	var r struct {
		TTL      json.Number `json:"ttl"` // Patroni also takes a number in quotes
		LoopWait json.Number `json:"loop_wait"`
	}
	if err := json.Unmarshal(body, &r); err != nil {
		return Dynamic{}, fmt.Errorf("%w: %w", ErrReply, err)
	}
	d := Dynamic{TTL: DefaultTTL, LoopWait: DefaultLoopWait}
	for _, f := range []struct {
		number json.Number
		into   *time.Duration
	}{{r.TTL, &d.TTL}, {r.LoopWait, &d.LoopWait}} {
		const most = 24 * 60 * 60
		if f.number == "" {
			continue
		}
		seconds, err := f.number.Float64()
		if err != nil || seconds <= 0 || seconds > most {
			return Dynamic{}, fmt.Errorf("%w: %v seconds", ErrReply, f.number)
		}
		*f.into = time.Duration(seconds * float64(time.Second))
	}
	return d, nil
}

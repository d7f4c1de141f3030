package recovery

import (
	"time"

	"github.com/etcdrill/etcdrill/sop/internal/postgres/dcs"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/pgdata"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A Timing says how long a recovery waits for Patroni.
type Timing dcs.Timing

func timingOf(c dcs.Config) Timing { return Timing(c.Timing()) }

// leaderTTL returns the TTL of a seeded leader key. It is at least Patroni's default.
func leaderTTL(c dcs.Config) time.Duration { return max(c.Timing().TTL, dcs.DefaultTTL) }

// Timing returns that of the scope's dynamic configuration.
func (s Scope) Timing(v view.View) Timing { return timingOf(s.knownConfig(v)) }

// ReadTime is how long a Patroni may take to read a change from etcd.
func (t Timing) ReadTime() time.Duration { return t.LoopWait + 2*t.RetryTimeout }

// ReturnTime covers the expiry of a leader key, a leader race and a promotion. A busy host is no faster with
// shorter settings, so it is at least that of Patroni's defaults.
func (t Timing) ReturnTime() time.Duration {
	return max(t.TTL+3*(t.LoopWait+t.RetryTimeout), 90*time.Second)
}

// ReturnTimeOn returns the longest ReturnTime of the instances on some hosts.
func ReturnTimeOn(v view.View, hosts ...string) time.Duration {
	longest := Timing{}.ReturnTime()
	for _, name := range hosts {
		h := v.HostOrZero(name)
		for _, i := range h.PatroniInstances() {
			data, _ := pgdata.Read(h.Facts, i.Location()) // only a recovery reads it
			page := h.Facts.HTTP[view.InstanceURL(v, h, i, "config")].Body
			for _, config := range [][]byte{data.Config, page} {
				longest = max(longest, timingOf(dcs.ParseConfig(config)).ReturnTime())
			}
		}
	}
	return longest
}

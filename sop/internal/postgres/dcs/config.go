package dcs

import (
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/internal/postgres/pgdata"
)

// PauseMark is the value of "pause" that a recovery writes. Patroni reads it as true. patronictl
// writes true or removes the setting, so the mark lasts exactly as long as that pause does.
const PauseMark = `"on"`

// A Config is Patroni's dynamic configuration. Its values stay as they were written, so that an edit of one
// setting changes no other.
type Config map[string]json.RawMessage

// ParseConfig parses the reply to GET /config, or the copy of the configuration in a data directory. It
// returns nil if there is no valid one. For the key in etcd, use Keys.Config.
func ParseConfig(text []byte) (c Config) {
	if json.Unmarshal(text, &c) != nil {
		return nil
	}
	return c
}

func (c Config) String() string {
	text, _ := json.Marshal(c) // its values were parsed from JSON
	return string(text)
}

// With returns a copy with one setting changed, or removed if value is empty. value is JSON.
func (c Config) With(name, value string) Config {
	changed := Config{}
	maps.Copy(changed, c)
	delete(changed, name)
	if value != "" {
		changed[name] = json.RawMessage(value)
	}
	return changed
}

// HasSameSettings reports whether there are no Differences.
func (c Config) HasSameSettings(other Config) bool { return len(c.Differences(other)) == 0 }

// Differences returns the names of the settings in which two configurations differ. It leaves out the
// pause, and the timeouts that Patroni corrects in its own copy.
func (c Config) Differences(other Config) (names []string) {
	var a, b map[string]any // JSON of any shape
	_ = json.Unmarshal([]byte(c.String()), &a)
	_ = json.Unmarshal([]byte(other.String()), &b)
	both := slices.AppendSeq(slices.Collect(maps.Keys(a)), maps.Keys(b))
	slices.Sort(both)
	for _, name := range slices.Compact(both) {
		isIgnored := slices.Contains([]string{"pause", "ttl", "loop_wait", "retry_timeout"}, name)
		if !isIgnored && !reflect.DeepEqual(a[name], b[name]) {
			names = append(names, name)
		}
	}
	return names
}

// Text returns a setting in lower case and without quotes.
func (c Config) Text(name string) string {
	return strings.ToLower(strings.Trim(string(c[name]), `"`))
}

// IsOn reads a setting as Patroni reads a boolean.
func (c Config) IsOn(name string) bool {
	return slices.Contains([]string{"true", "on", "yes", "1"}, c.Text(name))
}

// IsPaused reports whether anybody has paused the cluster.
func (c Config) IsPaused() bool { return c.IsOn("pause") }

// IsPausedByRecovery reports whether the pause is etcdrill's.
func (c Config) IsPausedByRecovery() bool { return string(c["pause"]) == PauseMark }

// IsPausedByUser reports whether there is a pause that etcdrill must not end.
func (c Config) IsPausedByUser() bool { return c.IsPaused() && !c.IsPausedByRecovery() }

// IsSynchronous reports whether Patroni promotes only a synchronous standby.
func (c Config) IsSynchronous() bool {
	return c.IsOn("synchronous_mode") || c.Text("synchronous_mode") == "quorum"
}

// IsStandbyCluster reports whether the cluster follows another one, and so has no primary.
func (c Config) IsStandbyCluster() bool {
	source := ParseConfig(c["standby_cluster"])
	return slices.ContainsFunc([]string{"host", "port", "restore_command"}, func(name string) bool {
		return !slices.Contains([]string{"", "null", "0"}, source.Text(name))
	})
}

// A Timing has the settings of Patroni that say how long it may take.
type Timing struct{ TTL, LoopWait, RetryTimeout time.Duration }

// Timing has Patroni's default for each setting that is missing or invalid.
func (c Config) Timing() Timing {
	seconds := func(name string, otherwise time.Duration) time.Duration {
		n, err := strconv.ParseUint(c.Text(name), 10, 24)
		if err != nil || n == 0 {
			return otherwise
		}
		return time.Duration(n) * time.Second
	}
	return Timing{
		TTL:          seconds("ttl", DefaultTTL),
		LoopWait:     seconds("loop_wait", DefaultLoopWait),
		RetryTimeout: seconds("retry_timeout", 10*time.Second),
	}
}

// MaxLagOnFailover returns how many bytes a replica may lack for Patroni to promote it.
func (c Config) MaxLagOnFailover() pgdata.LSN {
	limit, err := strconv.ParseUint(c.Text("maximum_lag_on_failover"), 10, 63)
	if err != nil {
		return 1 << 20 // Patroni's default
	}
	return pgdata.LSN(limit)
}

// IgnoredSlots returns the entries of ignore_slots. Patroni ignores a setting that is no list of objects too.
func (c Config) IgnoredSlots() (entries []Config) {
	if json.Unmarshal(c["ignore_slots"], &entries) != nil {
		return nil
	}
	return entries
}

// IsPermanentSlot reports whether Patroni keeps a replication slot on every primary.
func (c Config) IsPermanentSlot(slot string) bool { return c.permanentSlots()[slot] != nil }

// HasPermanentSlots reports whether there is any such slot.
func (c Config) HasPermanentSlots() bool { return len(c.permanentSlots()) > 0 }

// permanentSlots returns the first of the three settings for them that is not empty, as Patroni does.
func (c Config) permanentSlots() Config {
	for _, name := range []string{"permanent_replication_slots", "permanent_slots", "slots"} {
		if slots := ParseConfig(c[name]); len(slots) > 0 {
			return slots
		}
	}
	return nil
}

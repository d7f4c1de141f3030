package recovery

import (
	"cmp"
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/etcdrill/etcdrill/sop/internal/postgres/pgdata"
)

// pauseMark is the value of "pause" that a recovery writes. Patroni reads it as true. patronictl
// writes true or removes the setting, so the mark lasts exactly as long as that pause does.
const pauseMark = `"on"`

// A dynamicConfig is Patroni's dynamic configuration. It is nil if there is no valid one.
type dynamicConfig map[string]json.RawMessage

func parseConfig(text []byte) (c dynamicConfig) {
	if json.Unmarshal(text, &c) != nil {
		return nil
	}
	return c
}

func (c dynamicConfig) String() string {
	text, _ := json.Marshal(c) // its values were parsed from JSON
	return string(text)
}

// with returns a copy with one setting changed, or removed if value is empty.
func (c dynamicConfig) with(name, value string) dynamicConfig {
	changed := dynamicConfig{}
	maps.Copy(changed, c)
	delete(changed, name)
	if value != "" {
		changed[name] = json.RawMessage(value)
	}
	return changed
}

func (c dynamicConfig) isPausedByUser() bool { return c.isOn("pause") && !c.isPausedByRecovery() }

func (c dynamicConfig) sameSettings(other dynamicConfig) bool { return len(c.differences(other)) == 0 }

// differences returns the names of the settings in which two configurations differ. It leaves out the
// pause, and the timeouts that Patroni corrects in its own copy.
func (c dynamicConfig) differences(other dynamicConfig) (names []string) {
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

func (c dynamicConfig) text(name string) string {
	return strings.ToLower(strings.Trim(string(c[name]), `"`))
}

func (c dynamicConfig) isOn(name string) bool {
	return slices.Contains([]string{"true", "on", "yes", "1"}, c.text(name))
}

func (c dynamicConfig) isPausedByRecovery() bool { return string(c["pause"]) == pauseMark }

func (c dynamicConfig) isSynchronous() bool {
	return c.isOn("synchronous_mode") || c.text("synchronous_mode") == "quorum"
}

func (c dynamicConfig) isStandbyCluster() bool {
	source := parseConfig(c["standby_cluster"])
	return slices.ContainsFunc([]string{"host", "port", "restore_command"}, func(name string) bool {
		return !slices.Contains([]string{"", "null", "0"}, source.text(name))
	})
}

// leaderTTL returns the TTL of a seeded leader key, in seconds. It is at least Patroni's default.
func (c dynamicConfig) leaderTTL() int64 {
	var ttl int64
	_ = json.Unmarshal(c["ttl"], &ttl) // it is optional
	return max(ttl, 30)
}

// failsOverAtOnce reports whether Patroni gives the leader key up instead of starting a primary that has crashed.
func (c dynamicConfig) failsOverAtOnce() bool {
	return cmp.Or(c.text("primary_start_timeout"), c.text("master_start_timeout")) == "0"
}

// maxLagOnFailover returns how many bytes a replica may lack for Patroni to promote it.
func (c dynamicConfig) maxLagOnFailover() pgdata.LSN {
	limit, err := strconv.ParseUint(c.text("maximum_lag_on_failover"), 10, 63)
	if err != nil {
		return 1 << 20 // Patroni's default
	}
	return pgdata.LSN(limit)
}

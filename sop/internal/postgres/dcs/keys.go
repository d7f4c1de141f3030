package dcs

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/internal/postgres/pgdata"
)

// Keys are the keys of one PostgreSQL cluster, by their names without the cluster's prefix.
type Keys map[string]string

// MembersDir begins the name of each member key.
const MembersDir = "members/"

// A KeyError means that a key exists, and that its value is not what Patroni writes there.
type KeyError struct {
	Key string // without the cluster's prefix
	Err error
}

func (e KeyError) Error() string {
	return fmt.Sprintf("the key %s cannot be decoded: %v", e.Key, e.Err)
}

func (e KeyError) Unwrap() error { return e.Err }

// decode returns the zero value for a key that is absent or empty.
func decode[T Config | MemberKey | Status | Sync | Failover | [][]json.RawMessage | map[string]string](
	k Keys, name string,
) (T, error) {
	var value, zero T
	if k[name] == "" {
		return zero, nil
	}
	if err := json.Unmarshal([]byte(k[name]), &value); err != nil {
		return zero, KeyError{Key: name, Err: err}
	}
	return value, nil
}

// Leader returns the name in the leader key, or "". That instance need not run.
func (k Keys) Leader() string { return k["leader"] }

// SystemID returns the key "initialize". It is "" until a bootstrap has finished.
func (k Keys) SystemID() string { return k["initialize"] }

// Config returns the dynamic configuration. It is nil if the key is absent.
func (k Keys) Config() (Config, error) { return decode[Config](k, "config") }

// A MemberKey is what a running Patroni writes about its instance in each loop. The key outlives that
// Patroni by up to its TTL.
type MemberKey struct {
	APIURL   string     `json:"api_url"`
	State    string     `json:"state"`
	Role     string     `json:"role"`
	Timeline int        `json:"timeline"`
	Position pgdata.LSN `json:"xlog_location"`
	// Replication is as in a Report.
	Replication string `json:"replication_state"`
	Paused      bool   `json:"pause"`
}

// Address returns the host in the URL of its REST API, or "".
func (m MemberKey) Address() string { return addressIn(m.APIURL) }

func addressIn(api string) string {
	u, err := url.Parse(api)
	if err != nil {
		return ""
	}
	return u.Hostname()
}

// HasMember reports whether an instance has a member key, whatever its value is.
func (k Keys) HasMember(name string) bool {
	_, exists := k[MembersDir+name]
	return exists
}

// Member returns the member key of an instance.
func (k Keys) Member(name string) (MemberKey, error) {
	m, err := decode[MemberKey](k, MembersDir+name)
	m.Role = role(m.Role)
	return m, err
}

// MemberNames returns the names of the instances that have a member key, sorted.
func (k Keys) MemberNames() (names []string) {
	for key := range k {
		if name, isMember := strings.CutPrefix(key, MembersDir); isMember {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// MemberAddresses returns the address of each instance that has a member key. It is "" if the key cannot be decoded.
func (k Keys) MemberAddresses() map[string]string {
	members := map[string]string{}
	for _, name := range k.MemberNames() {
		member, err := k.Member(name)
		if err != nil || member.APIURL != "" { // the value of another program has no api_url
			members[name] = member.Address()
		}
	}
	return members
}

// A Status is the key "status", which the leader writes.
type Status struct {
	// Position is the leader's last WAL position; zero if it has written none.
	Position pgdata.LSN `json:"optime"`
	// RetainedSlots are the replication slots that Patroni keeps for members, and drops in time.
	RetainedSlots []string `json:"retain_slots"`
}

// Status returns the key "status".
func (k Keys) Status() (Status, error) { return decode[Status](k, "status") }

// A Sync is the key "sync", which exists only in synchronous mode.
type Sync struct {
	Leader   string `json:"leader"`
	Standbys string `json:"sync_standby"` // names, with commas between them
	// Quorum is how many of those standbys may lack a commit. It is zero unless the mode is "quorum".
	Quorum int `json:"quorum"`
}

// StandbyNames returns the synchronous standbys.
func (s Sync) StandbyNames() []string {
	return strings.FieldsFunc(s.Standbys, func(c rune) bool { return c == ',' })
}

// Sync returns the key "sync".
func (k Keys) Sync() (Sync, error) { return decode[Sync](k, "sync") }

// A Failover is the key "failover": a switchover or a failover that somebody has asked for.
type Failover struct {
	Leader    string `json:"leader"` // the instance that is to step down; "" for a failover
	Candidate string `json:"member"` // "" if Patroni is to choose
	// ScheduledAt is a time in ISO 8601. It is "" if the request is due at once.
	ScheduledAt string `json:"scheduled_at"`
}

// IsPending reports whether there is a request. Patroni leaves an empty object in the key after a switchover.
func (f Failover) IsPending() bool { return f != Failover{} }

// Failover returns the key "failover".
func (k Keys) Failover() (Failover, error) { return decode[Failover](k, "failover") }

// A Promotion is an entry of the key "history".
type Promotion struct {
	Fork pgdata.Fork
	Time time.Time // zero if the entry has none
}

// History returns the promotions in the key "history", which exists only after the first one. Each entry is
// a list of the old timeline, the position of the fork, a reason, and usually the time and the new leader.
// With an error, it returns the entries that could be decoded.
func (k Keys) History() (all []Promotion, err error) {
	entries, err := decode[[][]json.RawMessage](k, "history")
	for _, entry := range entries {
		if p, invalid := parsePromotion(entry); invalid != nil {
			err = KeyError{Key: "history", Err: invalid}
		} else {
			all = append(all, p)
		}
	}
	return all, err
}

func parsePromotion(entry []json.RawMessage) (p Promotion, err error) {
	if len(entry) < 2 {
		return p, errors.New("an entry lacks its timeline or its position")
	}
	err = errors.Join(json.Unmarshal(entry[0], &p.Fork.From), json.Unmarshal(entry[1], &p.Fork.At))
	if len(entry) > 3 && json.Unmarshal(entry[3], &p.Time) != nil {
		p.Time = time.Time{} // Patroni writes an empty text if it cannot read the time of the history file
	}
	return p, err
}

// Failsafe returns the address of each instance in the key "failsafe", which exists only in failsafe mode.
func (k Keys) Failsafe() (map[string]string, error) {
	urls, err := decode[map[string]string](k, "failsafe")
	addresses := map[string]string{}
	for name, api := range urls {
		addresses[name] = addressIn(api)
	}
	return addresses, err
}

// Undecodable returns an error for each key that cannot be decoded, sorted by key.
func (k Keys) Undecodable() (all []KeyError) {
	for _, name := range slices.Sorted(maps.Keys(k)) {
		if invalid, is := errors.AsType[KeyError](k.check(name)); is {
			all = append(all, invalid)
		}
	}
	return all
}

func (k Keys) check(name string) (err error) {
	switch name {
	case "config":
		_, err = k.Config()
	case "status":
		_, err = k.Status()
	case "sync":
		_, err = k.Sync()
	case "failover":
		_, err = k.Failover()
	case "history":
		_, err = k.History()
	case "failsafe":
		_, err = k.Failsafe()
	default:
		if member, isMember := strings.CutPrefix(name, MembersDir); isMember {
			_, err = k.Member(member)
		}
	}
	return err
}

// ArePatronis reports whether Patroni has written the keys. Another program may use the same names.
func (k Keys) ArePatronis() bool {
	hasSystemID := len(k.SystemID()) >= 10 && strings.Trim(k.SystemID(), "0123456789") == ""
	return hasSystemID || slices.ContainsFunc(k.MemberNames(), func(name string) bool {
		m, err := k.Member(name)
		return err == nil && m.APIURL != ""
	})
}

// ByPrefix divides keys with their full names by the prefix of their cluster.
func ByPrefix(keys map[string]string) map[string]Keys {
	clusters := map[string]Keys{}
	for key, value := range keys {
		prefix := key[:strings.LastIndex(key, "/")+1]
		if strings.HasSuffix(prefix, "/"+MembersDir) {
			prefix = strings.TrimSuffix(prefix, MembersDir)
		}
		if clusters[prefix] == nil {
			clusters[prefix] = Keys{}
		}
		clusters[prefix][strings.TrimPrefix(key, prefix)] = value
	}
	return clusters
}

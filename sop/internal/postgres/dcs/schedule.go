package dcs

import "time"

// Schedule returns the time of a scheduled switchover. It is not known if the request is due at once, or has a
// format that Patroni does not write.
func (f Failover) Schedule() (at time.Time, isKnown bool) {
	at, err := time.Parse(time.RFC3339, f.ScheduledAt)
	return at, err == nil
}

// A ScheduledRestart is a restart of PostgreSQL that somebody has asked for. Patroni keeps it only in its memory.
type ScheduledRestart struct {
	At string `json:"schedule"` // in ISO 8601; "" if there is none
}

// IsAfter reports whether a restart is scheduled for a later time.
func (r ScheduledRestart) IsAfter(now time.Time) bool {
	at, err := time.Parse(time.RFC3339, r.At)
	return err == nil && at.After(now)
}

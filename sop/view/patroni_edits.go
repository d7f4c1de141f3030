package view

import (
	"crypto/sha256"
	"encoding/hex"
	"time"
)

// A Patroni that discovers the members needs its endpoint list only at its start, and a reload takes no endpoint.
// So an edit of that list leaves nothing for the running process to load, although the file is newer than it.

// A ListEdit is etcdrill's last edit of Patroni's file, if that has changed only the endpoints.
type ListEdit struct {
	// Before and After are each a FileSum. The edit is recorded first, so the file can have either.
	Before string `json:"before"`
	After  string `json:"after"`
	// SettingsChanged is when anything else in the file had last changed, by the host's clock.
	SettingsChanged time.Time `json:"settings_changed"`
}

// FileSum returns the hex SHA-256 of a file's content.
func FileSum(content []byte) string {
	sum := sha256.Sum256(content)
	return hex.EncodeToString(sum[:])
}

// SettingsChangedAt returns when a client's file last got a change that its running process has to load.
func (r ClientRecord) SettingsChangedAt(h HostView, file string) time.Time {
	f, edit := h.Facts.Files[file], r.Patroni[h.Name].ListEdit
	if edit.After == "" || file != h.PatroniClient().Path {
		return f.Changed
	}
	if sum := FileSum(f.Content); sum != edit.Before && sum != edit.After {
		return f.Changed
	}
	return edit.SettingsChanged
}

package statedir

import (
	"fmt"
	"net/url"
	"os"
	"path/filepath"

	"github.com/etcdrill/etcdrill/sop/view"
)

func (d Dir) lostHostsDir() string { return d.File("lost-hosts") }

// ReadLostHosts returns the hosts that were given up. It skips records that are unreadable or invalid.
func (d Dir) ReadLostHosts() (all []view.LostHost) {
	for _, file := range GlobIn(d.lostHostsDir(), "*.json") {
		if h := readRecord[view.LostHost](file); h != nil && view.CheckHostName(h.Name) == nil {
			h.RecordPath = file
			all = append(all, *h)
		}
	}
	return all
}

// RecordLostHost writes the record of a host. Each has its own file, which the user can delete.
func (d Dir) RecordLostHost(h view.LostHost) error {
	if err := os.MkdirAll(d.lostHostsDir(), 0o700); err != nil {
		return fmt.Errorf("record the lost host %s: %w", h.Name, err)
	}
	return writeRecord(d, filepath.Join(d.lostHostsDir(), url.PathEscape(h.Name)+".json"), "the lost host "+h.Name, h)
}

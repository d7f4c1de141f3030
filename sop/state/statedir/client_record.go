package statedir

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"net/url"
	"os"
	"path/filepath"
	"strings"

	"github.com/etcdrill/etcdrill/sop/internal/memo"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A run changes the entries of one host at a time, and a site may have thousands. So such a change goes
// to a small file of that host, which overrides the record. The end of a run merges those files into it.

// ClientRecordPath returns the file in the state directory that holds this group's view.ClientRecord.
func (d Dir) ClientRecordPath() string { return d.File("clients") + ".json" }

func (d Dir) clientUpdatesDir() string { return d.File("client-updates") }

func (d Dir) clientUpdatePath(name string) string {
	return filepath.Join(d.clientUpdatesDir(), url.PathEscape(name)+".json")
}

// hostsWithUpdate returns the hosts that have a file of their own.
func (d Dir) hostsWithUpdate() (names []string) {
	for _, file := range GlobIn(d.clientUpdatesDir(), "*.json") {
		if name, err := url.PathUnescape(strings.TrimSuffix(filepath.Base(file), ".json")); err == nil {
			names = append(names, name)
		}
	}
	return names
}

var clientRecordOf = memo.Of(func(content string) (r view.ClientRecord, err error) {
	if err := json.Unmarshal([]byte(content), &r); err != nil {
		return view.ClientRecord{}, err
	}
	return r, nil
})

// mergedClientRecord is the record as of the last merge. Callers must not change it.
func (d Dir) mergedClientRecord() view.ClientRecord {
	content, _ := os.ReadFile(d.ClientRecordPath()) // see ReadClientRecord
	r, _ := clientRecordOf(string(content))
	return r
}

// ReadClientRecord reads the record. An unreadable record counts as empty. The processes are then
// assumed to use the current contents of their files.
func (d Dir) ReadClientRecord() view.ClientRecord {
	return d.WithClientUpdates(d.mergedClientRecord(), d.hostsWithUpdate())
}

// WithClientUpdates returns a copy of a record with the present entries of some hosts.
func (d Dir) WithClientUpdates(r view.ClientRecord, hosts []string) view.ClientRecord {
	r.Patroni = maps.Clone(r.Patroni)
	r.VIP = maps.Clone(r.VIP)
	r.Started = maps.Clone(r.Started)
	r.MemberLists = maps.Clone(r.MemberLists)
	r.VIPTested = maps.Clone(r.VIPTested)
	for _, name := range hosts {
		if own := readRecord[view.ClientRecord](d.clientUpdatePath(name)); own != nil {
			copyEntries(&r, *own, name)
		}
	}
	return r
}

// copyEntries makes the entries of a host the same as in another record.
func copyEntries(to *view.ClientRecord, from view.ClientRecord, name string) {
	copyEntry(&to.Patroni, from.Patroni, name)
	copyEntry(&to.VIP, from.VIP, name)
	copyEntry(&to.Started, from.Started, name)
	copyEntry(&to.MemberLists, from.MemberLists, name)
	copyEntry(&to.VIPTested, from.VIPTested, name)
}

func copyEntry[T any](to *map[string]T, from map[string]T, name string) {
	entry, exists := from[name]
	switch {
	case !exists:
		delete(*to, name)
	case *to == nil:
		*to = map[string]T{name: entry}
	default:
		(*to)[name] = entry
	}
}

// clientRecordOn returns a record with the entries of one host.
func (d Dir) clientRecordOn(name string) (r view.ClientRecord) {
	if own := readRecord[view.ClientRecord](d.clientUpdatePath(name)); own != nil {
		return *own
	}
	copyEntries(&r, d.mergedClientRecord(), name)
	return r
}

const clientRecordSubject = "the clients' endpoints"

func (d Dir) writeClientRecordOn(name string, r view.ClientRecord) error {
	if err := cmp.Or(Make(d.Path), os.MkdirAll(d.clientUpdatesDir(), 0o700)); err != nil {
		return fmt.Errorf("record %s: %w", clientRecordSubject, err)
	}
	return writeRecord(d, d.clientUpdatePath(name), clientRecordSubject, r)
}

// UpdateClientRecordOn is UpdateClientRecord for the entries of one host.
func (d Dir) UpdateClientRecordOn(name string, update func(*view.ClientRecord)) error {
	d.Updates.Lock()
	defer d.Updates.Unlock()
	r := d.clientRecordOn(name)
	update(&r)
	return d.writeClientRecordOn(name, r)
}

// UpdateClientRecord reads the record, applies update and writes it back.
func (d Dir) UpdateClientRecord(update func(*view.ClientRecord)) error {
	d.Updates.Lock()
	defer d.Updates.Unlock()
	r := d.ReadClientRecord()
	update(&r)
	return d.writeClientRecord(r)
}

// MergeClientUpdates moves the files of single hosts into the record.
func (d Dir) MergeClientUpdates() error {
	if len(d.hostsWithUpdate()) == 0 {
		return nil
	}
	return d.UpdateClientRecord(func(*view.ClientRecord) {})
}

func (d Dir) writeClientRecord(r view.ClientRecord) error {
	if err := writeRecord(d, d.ClientRecordPath(), clientRecordSubject, r); err != nil {
		return err
	}
	if err := os.RemoveAll(d.clientUpdatesDir()); err != nil {
		return fmt.Errorf("record %s: %w", clientRecordSubject, err)
	}
	return nil
}

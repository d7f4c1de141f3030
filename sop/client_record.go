package sop

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
)

// A ClientRecord records this admin host's edits of files that a process reads only at
// startup or on reload. No file, unit or API shows which endpoints such a process
// currently uses. So each edit is recorded before it is made, together with the process
// that was running then.
type ClientRecord struct {
	Patroni map[string]PatroniRecord `json:"patroni,omitempty"`     // by host
	VIP     map[string][]VIPEdit     `json:"vip_manager,omitempty"` // by host, oldest first
	Asked   time.Time                `json:"asked,omitzero"`        // when this admin host enabled authentication
	// Started has, by host, how each Patroni with use_proxies was configured at its start.
	Started map[string]PatroniStart `json:"patroni_started,omitempty"`
}

// A PatroniRecord records the last reload of Patroni on a host.
type PatroniRecord struct {
	Owed bool      `json:"owed,omitempty"` // its file was edited, and it has not been reloaded since
	Told time.Time `json:"told,omitzero"`  // time of the last reload
	Sum  string    `json:"sum,omitempty"`  // hex SHA-256 of the file that Patroni read then
	// Leader and Timeline are the leader's host and the timeline of its PostgreSQL cluster
	// at that time; empty if unknown.
	Leader   string `json:"leader,omitempty"`
	Timeline int    `json:"timeline,omitempty"`
	// Applied is set once a finished run has seen that Patroni carried out the reload.
	Applied bool `json:"applied,omitempty"`
}

// A VIPEdit is one edit that etcdrill made to a vip-manager file.
type VIPEdit struct {
	BootID string   `json:"boot_id,omitempty"`
	PID    int      `json:"pid,omitempty"` // PID at that time; 0 if it was not running
	Before []string `json:"before"`
	After  []string `json:"after"`
	Back   bool     `json:"back,omitempty"` // it rolled back the previous edit
	// Unread is set if the file was changed outside etcdrill after that process started, so
	// that the process may use neither list.
	Unread bool `json:"unread,omitempty"`
}

// keptEdits is how many edits are kept per host. A process that is older than all of them is
// assumed to use the endpoints from before the oldest one.
const keptEdits = 32

func (s *Site) clientRecordPath() string { return filepath.Join(s.State, "clients."+s.Group+".json") }

// clientRecord reads the record. An unreadable record counts as empty. The processes are then
// assumed to use the current contents of their files.
func (s *Site) clientRecord() ClientRecord {
	var r ClientRecord
	b, err := os.ReadFile(s.clientRecordPath())
	if err != nil || json.Unmarshal(b, &r) != nil {
		return ClientRecord{}
	}
	return r
}

func (s *Site) keepClientRecord(r ClientRecord) error {
	if err := writeRecord(s, s.clientRecordPath(), r); err != nil {
		return fmt.Errorf("record the clients' endpoints: %w", err)
	}
	return nil
}

// noteEdit records an edit that is about to be made. back means that it rolls back the
// previous edit.
func (s *Site) noteEdit(name, file string, v View, after []byte, back bool) error {
	s.clientMu.Lock()
	defer s.clientMu.Unlock()
	h, _ := v.Host(name)
	r := s.clientRecord()
	switch file {
	case h.patroni().Path:
		if bytes.Equal(h.Facts.Files[h.patroni().Path].Content, after) {
			return nil
		}
		if r.Patroni == nil {
			r.Patroni = map[string]PatroniRecord{}
		}
		p := r.Patroni[name]
		p.Owed = true
		r.Patroni[name] = p
		if start := v.patroniStartOn(name); start.UseProxies && start.PID != 0 {
			r.Started = kept(r.Started, map[string]PatroniStart{name: start})
		}
	case h.vipManager().Path:
		old, err := config.VIPManagerEndpoints(h.Facts.Files[h.vipManager().Path].Content)
		if err != nil {
			return err
		}
		next, err := config.VIPManagerEndpoints(after)
		if err != nil {
			return err
		}
		e := VIPEdit{BootID: h.Facts.BootID, PID: h.Facts.Units[h.vipManager().Unit].PID, Before: old, After: next, Back: back,
			Unread: len(r.VIP[name]) == 0 && changedUnder(h)}
		if r.VIP == nil {
			r.VIP = map[string][]VIPEdit{}
		}
		all := append(slices.Clone(r.VIP[name]), e)
		r.VIP[name] = all[max(0, len(all)-keptEdits):]
	default:
		return nil
	}
	return s.keepClientRecord(r)
}

// tellPatroni reloads Patroni, and records the reload and the checksum of its file.
func (s *Site) tellPatroni(ctx context.Context, a TellPatroni, v View) error {
	h := v.hostView(a.Host)
	// A unit without ExecReload cannot be reloaded. The new list counts only at a start anyway.
	if err := s.onHost(ctx, a.Host, host.Systemctl{Verb: host.Reload, Unit: h.patroni().Unit}, v); err != nil && !strings.Contains(err.Error(), "reload is not applicable") {
		return err
	}
	sum := sha256.Sum256(h.Facts.Files[h.patroni().Path].Content)
	s.clientMu.Lock()
	defer s.clientMu.Unlock()
	r := s.clientRecord()
	if r.Patroni == nil {
		r.Patroni = map[string]PatroniRecord{}
	}
	pg, _ := v.Wanted.PostgresOn(a.Host)
	was := v.postgres(pg.Cluster)
	r.Patroni[a.Host] = PatroniRecord{Told: s.Now().UTC(), Sum: hex.EncodeToString(sum[:]), Leader: was.leader, Timeline: was.timeline}
	return s.keepClientRecord(r)
}

// recordAppliedReloads notes the reloads that Patroni has carried out, so that no later run waits for them.
func (s *Site) recordAppliedReloads(v View) error {
	s.clientMu.Lock()
	defer s.clientMu.Unlock()
	r, changed := s.clientRecord(), false
	for name, reload := range r.Patroni {
		if reload.Applied || reload.Told.IsZero() {
			continue
		}
		if m, err := v.patroniOn(name); err == nil && reloadApplied(v, v.hostView(name), m, reload.Told) {
			reload.Applied, changed = true, true
			r.Patroni[name] = reload
		}
	}
	if !changed {
		return nil
	}
	return s.keepClientRecord(r)
}

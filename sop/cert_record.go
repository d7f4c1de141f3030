package sop

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"time"
)

// A certRecord records what this admin host has done to TLS files. Without it, a file is backed
// up needlessly, and an interrupted renewal starts again.
type certRecord struct {
	Written []string           `json:"written,omitempty"` // Digest of each file that was written to a host
	Renewed map[string]renewal `json:"renewed,omitempty"` // by the pair's name
}

// A renewal is a new certificate for a key that may exist only on the member's host.
type renewal struct {
	Cert []byte    `json:"certificate"`
	At   time.Time `json:"at"`
}

func (s *Site) certRecordPath() string {
	return filepath.Join(s.State, "certificates."+s.Group+".json")
}

func (s *Site) certRecord() (r certRecord) {
	if b, err := os.ReadFile(s.certRecordPath()); err != nil || json.Unmarshal(b, &r) != nil {
		return certRecord{}
	}
	return r
}

func (s *Site) updateCertRecord(update func(*certRecord)) error {
	s.adminMu.Lock() // hosts are prepared in parallel
	defer s.adminMu.Unlock()
	r := s.certRecord()
	update(&r)
	if err := writeRecord(s, s.certRecordPath(), r); err != nil {
		return fmt.Errorf("record the certificates: %w", err)
	}
	return nil
}

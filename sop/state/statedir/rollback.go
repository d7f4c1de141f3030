package statedir

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"github.com/etcdrill/etcdrill/internal/atomicfile"
	"github.com/etcdrill/etcdrill/sop/host"
)

// WholeCluster is the key of a Change that applies to all members at once.
const WholeCluster = ""

// A Change is what runs have replaced on a serving member, and what is needed to put it back.
// It is recorded before each action, and deleted once the member and its clients work with it.
// The record has the replaced files, which may hold secrets, so only its owner can read it.
type Change struct {
	Procedure string    `json:"procedure"` // the last one that added to the change
	Time      time.Time `json:"time"`      // when it did
	Cluster   uint64    `json:"cluster,omitempty"`
	Member    uint64    `json:"member,omitempty"`
	// Process identifies the etcd process that served before the change.
	Process string         `json:"process,omitempty"`
	Files   []ReplacedFile `json:"files,omitempty"`
	Version string         `json:"version,omitempty"`  // of the replaced binary
	PeerURL string         `json:"peer_url,omitempty"` // the replaced one
	// Restarts is set before that process is stopped.
	Restarts bool `json:"restarts,omitempty"`
	// Commands is set before a user's command is sent, which may outlive the run.
	Commands bool `json:"commands,omitempty"`
	// Clients identify the requests of clients that were accepted before the change.
	Clients []string `json:"clients,omitempty"`
	// LockedOut are the Clients of a change that locked one out and was not rolled back. No other
	// member is changed until they are accepted again.
	LockedOut []string `json:"locked_out,omitempty"`
	// Failure is set when the rollback begins.
	Failure *ChangeFailure `json:"failure,omitempty"`
}

// A ReplacedFile is a file of a member as it was before a Change.
type ReplacedFile struct {
	Path string    `json:"path"`
	Old  host.File `json:"old"`
	// Written has a digest of each content that the change gave the file; "" for its removal.
	Written []string `json:"written"`
	// Live is set if etcd reads the file at each handshake, and not only at its start.
	Live bool `json:"live,omitempty"`
}

// A ChangeFailure is the reason for a rollback.
type ChangeFailure struct {
	Safeguard string `json:"safeguard"`
	Found     string `json:"found"`
	// Cause is set if the failure has advice of its own.
	Cause FailureCause `json:"cause,omitempty"`
}

// A FailureCause identifies the cause of a ChangeFailure.
type FailureCause string

const (
	// CommonNameRejected means that etcd's HTTP gateway rejects a client's certificate for its common name.
	CommonNameRejected FailureCause = "common-name-rejected"
	// StepFailed means that the run could not go on while it had the member stopped.
	StepFailed FailureCause = "step-failed"
)

func (d Dir) changesPath() string { return d.File("rollback") + ".json" }

// Changes returns the recorded changes by host.
func (d Dir) Changes() (map[string]Change, error) {
	all := map[string]Change{}
	b, err := os.ReadFile(d.changesPath())
	if errors.Is(err, fs.ErrNotExist) {
		return all, nil
	}
	if err == nil {
		err = json.Unmarshal(b, &all)
	}
	if err != nil {
		return nil, fmt.Errorf("read %s, without which an unfinished change cannot be rolled back; delete it to go on: %w", d.changesPath(), err)
	}
	return all, nil
}

// RecordChange stores the change on a host, or deletes it if c is nil.
func (d Dir) RecordChange(name string, c *Change) error {
	d.Updates.Lock()
	defer d.Updates.Unlock()
	all, err := d.Changes()
	if err != nil {
		return err
	}
	if _, recorded := all[name]; c == nil && !recorded {
		return nil
	}
	if delete(all, name); c != nil {
		all[name] = *c
	}
	if len(all) == 0 {
		return atomicfile.Remove(d.changesPath())
	}
	b, err := json.Marshal(all)
	if err == nil {
		err = d.WriteFile(d.changesPath(), b)
	}
	if err != nil {
		return fmt.Errorf("record what a rollback needs: %w", err)
	}
	return nil
}

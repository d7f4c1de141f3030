package statedir

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// RunbookVersion is the version of the format of a Runbook.
const RunbookVersion = 1

// A Runbook is the record of an unfinished runbook. A group has at most one for each runbook's name.
type Runbook struct {
	Version int    `json:"version"`
	Call    string `json:"call"`    // the name, the arguments and the runbook's own options
	Command string `json:"command"` // the command line that continues it
	// Cluster is the cluster's ID in hexadecimal. It is empty if none was known.
	Cluster string    `json:"cluster,omitempty"`
	Began   time.Time `json:"began"`
	Updated time.Time `json:"updated"`
	// IsMarked is set once the cluster has the key that tells other admin hosts of this run.
	IsMarked bool `json:"marked,omitempty"`
	// Stopped is the host whose member the runbook has begun to stop, and has not seen serve since.
	Stopped string              `json:"stopped,omitempty"`
	Answers map[string][]string `json:"answers,omitempty"` // by question
	Review  Review              `json:"review,omitzero"`
	Steps   []RunbookStep       `json:"steps"`
	Finally []RunbookStep       `json:"finally,omitempty"` // without their progress
	// IsCleanedUp is set if all steps of Finally were taken after the last other step began.
	IsCleanedUp bool `json:"cleaned_up,omitempty"`
	// Hosts are those that the remaining steps need in the inventory, and Members those that they need a member on.
	Hosts   []string `json:"hosts,omitempty"`
	Members []string `json:"members,omitempty"`
}

// A Review has the digests with which a runbook began.
type Review struct {
	Plan     string            `json:"plan"`              // the value for -expect
	List     string            `json:"list"`              // of the steps and the checks
	Settings string            `json:"settings"`          // of what the inventory asks of the members
	Members  map[string]string `json:"members,omitempty"` // of the address and the settings of each, by host
}

// A RunbookStep is a step in a Runbook. ID, Host and Digest identify it, and Title is for people.
type RunbookStep struct {
	ID     string `json:"id"`
	Host   string `json:"host,omitempty"`
	Digest string `json:"digest"`
	Title  string `json:"title"`
	IsOnce bool   `json:"once,omitempty"`
	StepProgress
}

// StepProgress is how far a step of a runbook has got.
type StepProgress struct {
	State  StepState `json:"state,omitempty"`
	Began  time.Time `json:"began,omitzero"`
	BootID string    `json:"boot_id,omitempty"` // of a host before its reboot
	Output string    `json:"output,omitempty"`  // of a command, if the runbook uses it; it may be a secret
}

// A StepState is the state of a step of a runbook.
type StepState string

// The states of a step.
const (
	StepPending StepState = ""
	StepBegun   StepState = "begun" // it may have had any part of its effect
	StepDone    StepState = "done"
	StepSkipped StepState = "skipped" // by the user
)

// RunbookPath returns the file of a runbook's record.
func (d Dir) RunbookPath(name string) string { return d.File("runbook." + name) }

// ReadRunbook returns the record of a runbook, or nil if there is none. Unlike other records, one that cannot be
// read is an error: without it, steps would be repeated.
func (d Dir) ReadRunbook(name string) (*Runbook, error) {
	path := d.RunbookPath(name)
	content, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	var r Runbook
	if err == nil {
		err = json.Unmarshal(content, &r)
	}
	if err == nil && r.Version != RunbookVersion {
		err = fmt.Errorf("it has version %d, and this etcdrill knows only version %d", r.Version, RunbookVersion)
	}
	if err != nil {
		return nil, fmt.Errorf("the record %s cannot be read: %w", path, err)
	}
	return &r, nil
}

// WriteRunbook stores the record of a runbook.
func (d Dir) WriteRunbook(name string, r Runbook) error {
	r.Version = RunbookVersion
	content, err := json.MarshalIndent(r, "", "  ")
	if err == nil {
		err = d.WriteFile(d.RunbookPath(name), content)
	}
	if err != nil {
		return fmt.Errorf("record the progress of %s: %w", name, err)
	}
	return nil
}

// RemoveRunbook deletes the record of a runbook, if there is one.
func (d Dir) RemoveRunbook(name string) error {
	if err := os.Remove(d.RunbookPath(name)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// RunbookNames returns the names of the runbooks that have a record.
func (d Dir) RunbookNames() (names []string) {
	for _, path := range GlobIn(d.Path, "runbook.*") {
		name, group, _ := strings.Cut(strings.TrimPrefix(filepath.Base(path), "runbook."), ".")
		if group == d.Group {
			names = append(names, name)
		}
	}
	return names
}

// UnfinishedRunbooks describes the records of the group's runbooks.
func (d Dir) UnfinishedRunbooks() (all []view.UnfinishedRunbook) {
	for _, name := range d.RunbookNames() {
		switch r, err := d.ReadRunbook(name); {
		case err != nil:
			all = append(all, view.UnfinishedRunbook{Call: name, Problem: err.Error()})
		case r != nil: // it may have ended just now
			all = append(all, view.UnfinishedRunbook{
				Call: r.Call, Command: r.Command, Updated: r.Updated, Next: r.nextStep(), Stopped: r.Stopped,
				Cluster: r.clusterInUse(), Hosts: r.Hosts, Members: r.Members, NeedsDecision: r.needsDecision(),
			})
		}
	}
	return all
}

// IsReplacingCluster reports whether a step is under way that gives the site another cluster ID.
func (r Runbook) IsReplacingCluster() bool {
	return slices.ContainsFunc(r.Steps, func(s RunbookStep) bool {
		isReplacement := s.ID == string(advice.TargetRestore) || s.ID == string(advice.TargetCreateCluster)
		return isReplacement && s.State == StepBegun
	})
}

func (r Runbook) clusterInUse() string {
	if r.IsReplacingCluster() {
		return ""
	}
	return r.Cluster
}

func (r Runbook) needsDecision() bool {
	return slices.ContainsFunc(r.Steps, func(s RunbookStep) bool { return s.IsOnce && s.State == StepBegun })
}

// nextStep returns the title of the step that was under way, or else of the first that remains.
func (r Runbook) nextStep() (title string) {
	for _, s := range r.Steps {
		isNext := s.State == StepPending && title == ""
		enclosesOthers := s.ID == string(plan.StepStop) && s.Host == r.Stopped
		if (s.State == StepBegun || isNext) && !enclosesOthers {
			title = s.Title
		}
	}
	return title
}

package observe

import (
	"slices"
	"sync"
	"time"
)

// HostLocks are the locks that a run has on hosts. Lanes add to them in parallel.
type HostLocks struct {
	mu        sync.Mutex
	requested []string
	held      []string
	checkedAt time.Time
	heldAt    time.Time
	lost      error
}

// Request notes that some hosts are about to be locked. They are released even if their answers are lost.
// record gets all hosts that were requested so far, and is not called in parallel.
func (l *HostLocks) Request(names []string, record func(all []string) error) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, name := range names {
		if !slices.Contains(l.requested, name) {
			l.requested = append(l.requested, name)
		}
	}
	return record(slices.Clone(l.requested))
}

// Requested returns the hosts that may have a lock of this run.
func (l *HostLocks) Requested() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.requested)
}

// Add notes that a host has granted its lock.
func (l *HostLocks) Add(name string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !slices.Contains(l.held, name) {
		l.held = append(l.held, name)
	}
}

// Held returns the hosts that have granted their locks.
func (l *HostLocks) Held() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.held)
}

// MarkChecked notes that the members' hosts have shown the run's token, in answers to requests from some time.
func (l *HostLocks) MarkChecked(at time.Time) {
	l.MarkHeld(at)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.checkedAt = at
}

// CheckedAt returns the time that MarkChecked was given last.
func (l *HostLocks) CheckedAt() time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.checkedAt
}

// MarkHeld notes that one host has accepted the run's token, in a request from some time.
func (l *HostLocks) MarkHeld(at time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.lost == nil && at.After(l.heldAt) {
		l.heldAt = at
	}
}

// HeldAt returns the last time at which no other run can have had all hosts.
func (l *HostLocks) HeldAt() time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.heldAt
}

// MarkLost records why the locks no longer exclude other runs, and returns KnownLoss. The first reason stays.
func (l *HostLocks) MarkLost(why error) error {
	l.mu.Lock()
	if l.lost == nil {
		l.lost = why
	}
	l.mu.Unlock()
	return l.KnownLoss()
}

// KnownLoss returns ErrLockLost if a lock was seen to be gone. It asks no host.
func (l *HostLocks) KnownLoss() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return lockLost(l.lost)
}

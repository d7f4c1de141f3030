package rig

import (
	"context"
	"crypto/tls"
	"fmt"
	"io/fs"
	"net"
	"net/url"
	"slices"
	"sync"
	"time"

	"github.com/etcdrill/etcdrill/sop/host"
)

// A Process is what the lab's supervisor or systemd reports about etcd on a host.
type Process struct {
	ID      string // differs for each start; empty if there is no process
	Boot    string // differs for each boot of the host
	Unit    host.Unit
	IsReady bool // it has finished starting, and is not being stopped
	// HasMoved is set if it has other client ports or schemes than the process that was read before.
	HasMoved bool
}

// A knownMember is the last process that was read on a host.
type knownMember struct {
	id string
	memberSettings
	trustedPEM []byte // the content of trustedCA

	// The mutex of followed guards these.
	hasExited  bool
	accepted   *tls.Certificate // nil until a connection has shown it
	rejection  error            // set if the member accepts none of the lab's certificates
	rejectedAt time.Time
}

// readLimit is the time in which a host must report its process.
const readLimit = 10 * time.Second

// ReadMember asks a host for etcd's process. From then on, all of the lab's connections to that host use
// the settings with which the process has started.
func (r *Rig) ReadMember(ctx context.Context, name string) (Process, error) {
	ctx, stop := context.WithTimeout(ctx, readLimit)
	defer stop()
	facts, unit, err := r.followUnit(ctx, name)
	if err != nil {
		return Process{}, err
	}
	p, running := processIn(facts, unit)
	previous := r.followed.member(name)
	isKnown := previous != nil && previous.id == p.ID
	if previous != nil && !isKnown {
		r.followed.mu.Lock()
		previous.hasExited = true
		r.followed.mu.Unlock()
	}
	if r.followed == nil || running == nil || isKnown {
		return p, nil
	}
	settings, err := settingsOf(*running, func(path string) ([]byte, error) { return r.readFile(ctx, name, path) })
	if err != nil {
		return p, nil // the earlier settings may still work, and the next call tries again
	}
	p.HasMoved = previous != nil && !slices.Equal(previous.listeners, settings.listeners)
	m := &knownMember{id: p.ID, memberSettings: settings}
	if m.trustedCA != "" {
		m.trustedPEM, _ = r.readFile(ctx, name, m.trustedCA) // the restart at the end shows a missing file
	}
	r.keepLabCertificate()
	r.followed.mu.Lock()
	defer r.followed.mu.Unlock()
	r.followed.members[name] = m
	return p, nil
}

// ReadMembers is ReadMember for several hosts, and skips those that do not answer.
func (r *Rig) ReadMembers(ctx context.Context, hosts []string) {
	var reading sync.WaitGroup
	for _, name := range hosts {
		reading.Go(func() { _, _ = r.ReadMember(ctx, name) })
	}
	reading.Wait()
}

// processIn prefers the process of etcd's unit to one that a script has started by itself. The second result
// is nil if there is no process whose settings can be read.
func processIn(facts host.Facts, unitName string) (Process, *host.Process) {
	unit, all := facts.Units[unitName], facts.Processes["etcd"]
	p := Process{Boot: facts.BootID, Unit: unit}
	if unit.PID != 0 {
		p.ID, p.IsReady = fmt.Sprint(p.Boot, " ", unit.PID, " ", unit.Since.Unix()), unit.Sub == "running"
		all = slices.DeleteFunc(slices.Clone(all), func(o host.Process) bool { return o.PID != unit.PID && o.Unit != unitName })
	} else if len(all) > 0 {
		p.ID, p.IsReady = fmt.Sprint(p.Boot, " ", all[0].PID), all[0].Unit != unitName
	}
	if len(all) == 0 || len(all[0].Env) == 0 { // a process that is exiting has no variables
		return p, nil
	}
	return p, &all[0]
}

// readFile reads a file as a program on the host would, through its links.
func (r *Rig) readFile(ctx context.Context, name, path string) ([]byte, error) {
	facts, err := r.Backend.Host(name).Look(ctx, host.Question{Files: []string{path}})
	switch file := facts.Files[path]; {
	case err != nil:
		return nil, err
	case !file.Exists:
		return nil, fmt.Errorf("%s: %w", path, fs.ErrNotExist)
	case file.Problem != "":
		return nil, fmt.Errorf("%s: %s", path, file.Problem)
	default:
		return file.Content, nil
	}
}

// member returns nil if no process has been read on a host.
func (f *followed) member(name string) *knownMember {
	if f == nil {
		return nil
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.members[name]
}

// clientURL gives a member's usual URL the scheme and the port on which it listens. m may be nil.
func (m *knownMember) clientURL(usual string) string {
	u, err := url.Parse(usual)
	if m == nil || err != nil || usual == "" {
		return usual
	}
	l, ok := bestListener(m.listeners, listenerAt(u))
	if !ok {
		return usual
	}
	return l.urlOn(u.Hostname())
}

func (l listener) urlOn(name string) string { return l.scheme + "://" + net.JoinHostPort(name, l.port) }

// ServedURLs returns all URLs at which clients on other hosts can connect to the member on a host.
func (r *Rig) ServedURLs(name string) (urls []string) {
	usual, err := r.usualClientURL(name)
	if err != nil {
		return nil
	}
	m := r.followed.member(name)
	u, err := url.Parse(usual)
	if m == nil || err != nil {
		return []string{usual}
	}
	for _, l := range slices.Concat(m.listeners, m.httpListeners) {
		if l.isPublic() {
			urls = append(urls, l.urlOn(u.Hostname()))
		}
	}
	return urls
}

// HasMoved reports whether the member on a host has another client URL than when the script began.
func (r *Rig) HasMoved(name string) bool {
	usual, err := r.usualClientURL(name)
	return err == nil && r.followed.member(name).clientURL(usual) != usual
}

package rig

import (
	"crypto/tls"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/etcdrill/etcdrill/internal/etcdunit"
)

// A procedure of etcdrill keeps the inventory and the endpoint lists true, so the lab relies on them. A script
// need not. From its start on, the lab follows the cluster by what it observes.

// followed is what the lab has observed. A nil *followed has observed nothing.
type followed struct {
	mu     sync.Mutex
	voters []string          // nil until a script begins
	pinned map[string]string // the client URL of each host when the script began; nil during a procedure

	members        map[string]*knownMember  // by host
	units          map[string]etcdunit.Unit // by host, where the member has left etcd.service
	certificates   []*tls.Certificate       // those that the lab has used; replaced, and never edited
	rootPassword   string                   // the one that a script has set; empty if there is no new one
	typedPasswords []string                 // from the command lines of a script
	loginRejection error                    // set while the lab knows no password that the members accept
	unreached      unreachedPeriod

	searching sync.Mutex // held by the search for root's password
	searched  time.Time
}

// Follow makes the rig independent of later edits of the inventory, and leads the clients to some voters.
func (r *Rig) Follow(voters []string) error {
	urls := map[string]string{}
	for _, name := range r.Backend.Hosts() {
		url, err := r.usualClientURL(name)
		if err != nil {
			return err
		}
		urls[name] = url
	}
	f := r.followed
	f.mu.Lock()
	defer f.mu.Unlock()
	f.pinned, f.voters = urls, append([]string{}, voters...)
	return nil
}

// TrustInventory suspends Follow, for a procedure of etcdrill. The members are not read then, so only those
// that a script has moved keep their settings. It reports whether the rig was following.
func (r *Rig) TrustInventory() (wasFollowing bool) {
	f := r.followed
	if f == nil {
		return false
	}
	wasFollowing = r.Follows()
	unmoved := slices.DeleteFunc(slices.Clone(r.Backend.Hosts()), r.HasMoved)
	f.mu.Lock()
	defer f.mu.Unlock()
	f.pinned = nil
	for _, name := range unmoved {
		delete(f.members, name)
	}
	return wasFollowing
}

// Follows reports whether Follow is in effect.
func (r *Rig) Follows() bool {
	f := r.followed
	if f == nil {
		return false
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.pinned != nil
}

// FollowVoters leads the clients to other voters. It does nothing unless the rig follows.
func (r *Rig) FollowVoters(voters []string) {
	if len(voters) == 0 || !r.Follows() {
		return
	}
	r.followed.mu.Lock()
	defer r.followed.mu.Unlock()
	r.followed.voters = voters
}

// FollowedEndpoints returns the client URLs of the followed voters. It is empty until a script begins.
func (r *Rig) FollowedEndpoints() (urls []string) {
	f := r.followed
	if f == nil {
		return nil
	}
	f.mu.Lock()
	voters := f.voters
	f.mu.Unlock()
	for _, name := range voters {
		if url, err := r.ClientURL(name); err == nil {
			urls = append(urls, url)
		}
	}
	return urls
}

// pinnedURL returns the client URL that a host had when the script began, or "".
func (r *Rig) pinnedURL(name string) string {
	f := r.followed
	if f == nil {
		return ""
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.pinned[name]
}

// UpdatedInventory writes a copy of the inventory as a script should have left it: with the members, and
// without the retired hosts. It returns the path, which is the inventory's own if that needs no
// change or cannot be edited.
func (r *Rig) UpdatedInventory(members, retired []string) string {
	listed, err := r.Hosts()
	if err != nil {
		return r.Inventory()
	}
	isRetired := func(name string) bool { return slices.Contains(retired, name) }
	wanted := slices.DeleteFunc(slices.Concat(listed, members), isRetired)
	wanted = slices.Compact(slices.Sorted(slices.Values(wanted)))
	if slices.Equal(wanted, slices.Sorted(slices.Values(listed))) {
		return r.Inventory()
	}
	// It is beside the original, so that it has the same CA and records.
	path := filepath.Join(filepath.Dir(r.Inventory()), ".updated-"+filepath.Base(r.Inventory()))
	if r.copyInventory(path, MapHosts(wanted, r.ListedAs)) != nil {
		return r.Inventory()
	}
	return path
}

func (r *Rig) copyInventory(path string, hosts []string) error {
	content, err := os.ReadFile(r.Inventory())
	if err != nil {
		return err
	}
	g, err := r.InventoryGroup()
	if err != nil {
		return err
	}
	if content, err = FoundingInventory(content, r.Group, g, hosts); err != nil {
		return err
	}
	return os.WriteFile(path, content, 0o600)
}

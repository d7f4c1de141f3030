package sop

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sys/unix"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/platform"
)

// LockKey is the key of a cluster's lock, which has a lease of LockTTL.
//
// The lock keeps two etcdrill runs apart, with two limits. etcd has no membership call
// that is conditional on a key, so a call that was sent before the lock was lost cannot be
// fenced. And Ansible does not take the lock.
const LockKey = "/etcdrill/lock"

// A Holder identifies the process that holds a lock.
type Holder struct {
	User      string    `json:"user"`
	Host      string    `json:"host"`
	BootID    string    `json:"boot_id"`
	PID       int       `json:"pid"`
	Run       string    `json:"run"`
	Procedure string    `json:"procedure"`
	Started   time.Time `json:"started"`
	File      string    `json:"file"`  // the lock file on the holder's host
	Inode     string    `json:"inode"` // identifies that file, because two containers may use the same path
	// Claims lists the hosts that the holder has locked, or was about to lock.
	Claims []string `json:"claims,omitempty"`
}

// Self returns the Holder for this process.
func Self() Holder {
	h := Holder{PID: os.Getpid(), BootID: platform.BootID()}
	if u, err := user.Current(); err == nil {
		h.User = u.Username
	} else {
		h.User = strconv.Itoa(os.Getuid())
	}
	h.Host, _ = os.Hostname() // without a hostname, the boot ID identifies the host
	return h
}

// String describes the holder.
func (h Holder) String() string {
	return fmt.Sprintf("%s@%s (pid %d) since %s, doing %q", h.User, h.Host, h.PID, h.Started.Format(time.RFC3339), h.Procedure)
}

// token identifies the origin of a claim: the host, its boot and the lock file. The lock file
// ensures that only one run at a time uses a token.
func (h Holder) token() string { return fmt.Sprintf("%s %s %s %s", h.Host, h.BootID, h.File, h.Inode) }

type lock struct {
	file    *os.File
	lease   clientv3.LeaseID
	claimed []string // host names
	former  Holder   // the file's previous holder, if it exited without releasing the lock
	self    Holder
	owed    bool            // an alarm has prevented taking the lock in the cluster
	ctx     context.Context // ends when the lock is released; nil without a lease
	checks  sync.WaitGroup  // of beginLockCheck
	stop    context.CancelFunc
	done    chan struct{}

	mu   sync.Mutex
	lost error
}

// Locked is the error for a lock that another run holds.
type Locked struct{ By Holder }

// Error implements error.
func (l *Locked) Error() string { return "the lock is held by " + l.By.String() }

// ErrLockLost means that the run no longer holds its lock.
var ErrLockLost = errors.New("the lock was lost")

// errLockWithoutLease means that the lock's key was copied or written by another program.
var errLockWithoutLease = errors.New("the key " + LockKey + " has no lease, so it does not belong to a run on this cluster and never expires")

// A lockPlace specifies where a lock is taken: in the cluster, on its hosts, or both. Both are
// used, for example, when the cluster is about to be stopped.
type lockPlace struct {
	inCluster, onHosts bool
	owed               bool     // also lock in the cluster, once no alarm prevents it
	subjects           []string // hosts to lock although they are not in the inventory
}

// acquire takes the lock file on the admin host. Then it takes the lock in the cluster, on the
// hosts, or both, as where specifies. It calls waiting with a description of what it waits
// for.
func (s *Site) acquire(ctx context.Context, v View, procedure string, where lockPlace, waiting func(string)) error {
	l := &lock{done: make(chan struct{})}
	close(l.done)
	self := s.Self
	self.Procedure, self.Started = procedure, s.Now()
	if where.onHosts {
		for _, hv := range v.Hosts {
			if _, wanted := v.Wanted.Host(hv.Name); (wanted || slices.Contains(where.subjects, hv.Name)) && hv.Reachable() {
				self.Claims = append(self.Claims, hv.Name)
			}
		}
	}
	if err := s.acquireFile(l, &self); err != nil {
		return err
	}
	l.self, l.owed = self, where.owed
	s.unclaim(ctx, v, l.former, self.Claims)
	if where.inCluster {
		if err := s.acquireKey(ctx, l, self, waiting); err != nil {
			s.free(ctx, l)
			return err
		}
	}
	if where.onHosts {
		if err := s.claim(ctx, l, v, self); err != nil {
			s.free(ctx, l)
			return err
		}
	}
	s.swapLock(l)
	return nil
}

// catchUp takes the lock in the cluster once the alarm that prevented this is cleared. A later
// run checks for the lock only in the cluster.
func (s *Site) catchUp(ctx context.Context, v View, waiting func(string)) error {
	l := s.currentLock()
	if l == nil || !l.owed || !v.Linear || len(v.Alarms()) > 0 {
		return nil
	}
	l.owed = false
	return s.acquireKey(ctx, l, l.self, waiting)
}

// inodeOf returns the device and inode numbers, which identify a file on this machine.
func inodeOf(f *os.File) string {
	var st unix.Stat_t
	if err := unix.Fstat(int(f.Fd()), &st); err != nil {
		return ""
	}
	return fmt.Sprintf("%d:%d", st.Dev, st.Ino)
}

func (s *Site) acquireFile(l *lock, self *Holder) error {
	if err := MakeStateDir(s.State); err != nil {
		return fmt.Errorf("take the lock: %w", err)
	}
	path := filepath.Join(s.State, "operator."+s.Group)
	f, err := os.OpenFile(path, os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return fmt.Errorf("take the lock: %w", err)
	}
	if err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB); err != nil {
		defer f.Close()
		if !errors.Is(err, unix.EWOULDBLOCK) {
			return fmt.Errorf("take the lock: %w", err)
		}
		var other Holder
		if b, err := os.ReadFile(path); err == nil {
			_ = json.Unmarshal(b, &other) // the holder may not have written the file yet
		}
		return &Locked{By: other}
	}
	if abs, err := filepath.Abs(path); err == nil {
		path = abs
	}
	self.File, self.Inode = path, inodeOf(f)
	if b, err := os.ReadFile(path); err == nil {
		_ = json.Unmarshal(b, &l.former) // the file is empty if the lock was released
	}
	b, err := json.Marshal(self)
	if err == nil {
		err = f.Truncate(0)
	}
	if err == nil {
		_, err = f.WriteAt(b, 0)
	}
	if err != nil {
		f.Close()
		return fmt.Errorf("take the lock: %w", err)
	}
	l.file = f
	return nil
}

// acquireKey creates the lock key with a lease. If the key's holder has the same host, boot
// and lock file as this run, that holder has exited, and the key is taken over immediately.
// For any other holder, acquireKey waits for the lease to expire.
func (s *Site) acquireKey(ctx context.Context, l *lock, self Holder, waiting func(string)) error {
	value, err := json.Marshal(self)
	if err != nil {
		return fmt.Errorf("take the lock: %w", err)
	}
	var lastTTL int64
	deadline := s.Now().Add(s.Deadlines[Expiring])
	for {
		c, err := s.anyVoter(ctx)
		if err != nil {
			return fmt.Errorf("take the lock: %w", err)
		}
		if l.lease != 0 {
			// Renew the lease: it was granted before the wait, and must last for the run.
			_, err := within(ctx, s.Deadlines[Calling], func(ctx context.Context) (*clientv3.LeaseKeepAliveResponse, error) {
				return c.Lease().KeepAliveOnce(ctx, l.lease)
			})
			switch {
			case errors.Is(err, rpctypes.ErrLeaseNotFound):
				l.lease = 0
			case err != nil:
				return fmt.Errorf("take the lock: %w", err)
			}
		}
		if l.lease == 0 {
			g, err := within(ctx, s.Deadlines[Calling], func(ctx context.Context) (*clientv3.LeaseGrantResponse, error) {
				return c.Lease().Grant(ctx, int64(LockTTL/time.Second))
			})
			if err != nil {
				return fmt.Errorf("take the lock: %w", err)
			}
			l.lease = g.ID
		}
		holder, lease, err := s.tryKey(ctx, c, l, string(value), self)
		if err != nil {
			return fmt.Errorf("take the lock: %w", err)
		}
		if lease == 0 {
			s.keepAlive(l)
			return nil
		}
		ttl, err := s.ttlOf(ctx, c, lease)
		switch {
		case err != nil:
			return fmt.Errorf("take the lock: %w", err)
		case lastTTL != 0 && ttl > lastTTL, s.Now().After(deadline):
			return &Locked{By: holder} // its holder renewed it
		}
		lastTTL = ttl
		waiting(fmt.Sprintf("the lock of %s, which expires in %d s unless its holder renews it", holder, max(ttl, 0)))
		if err := sleep(ctx, 500*time.Millisecond); err != nil {
			return err
		}
	}
}

// tryKey tries once to take the lock. It returns a zero lease ID on success, and otherwise the
// lock's holder and lease ID.
func (s *Site) tryKey(ctx context.Context, c Etcd, l *lock, value string, self Holder) (Holder, clientv3.LeaseID, error) {
	ctx, stop := context.WithTimeout(ctx, s.Deadlines[Calling])
	defer stop()
	put := clientv3.OpPut(LockKey, value, clientv3.WithLease(l.lease))
	r, err := c.KV().Txn(ctx).If(clientv3.Compare(clientv3.CreateRevision(LockKey), "=", 0)).
		Then(put).Else(clientv3.OpGet(LockKey)).Commit()
	if err != nil {
		return Holder{}, 0, err
	}
	if r.Succeeded {
		return Holder{}, 0, nil
	}
	kv := r.Responses[0].GetResponseRange().Kvs[0]
	if clientv3.LeaseID(kv.Lease) == l.lease {
		return Holder{}, 0, nil // an earlier attempt succeeded, but its response was lost
	}
	if kv.Lease == 0 {
		return Holder{}, 0, errLockWithoutLease
	}
	var other Holder
	if err := json.Unmarshal(kv.Value, &other); err != nil {
		return Holder{}, 0, fmt.Errorf("read the lock: %w", err)
	}
	if other.token() != self.token() {
		return other, clientv3.LeaseID(kv.Lease), nil
	}
	r, err = c.KV().Txn(ctx).If(clientv3.Compare(clientv3.ModRevision(LockKey), "=", kv.ModRevision)).Then(put).Commit()
	if err != nil {
		return Holder{}, 0, err
	}
	if !r.Succeeded {
		return other, clientv3.LeaseID(kv.Lease), nil
	}
	// The old lease is no longer needed. If this call fails, the lease expires.
	_, _ = c.Lease().Revoke(ctx, clientv3.LeaseID(kv.Lease))
	return Holder{}, 0, nil
}

func (s *Site) ttlOf(ctx context.Context, c Etcd, lease clientv3.LeaseID) (int64, error) {
	r, err := within(ctx, s.Deadlines[Calling], func(ctx context.Context) (*clientv3.LeaseTimeToLiveResponse, error) {
		return c.Lease().TimeToLive(ctx, lease)
	})
	if errors.Is(err, rpctypes.ErrLeaseNotFound) {
		return -1, nil
	}
	if err != nil {
		return 0, err
	}
	return r.TTL, nil
}

// keepAlive renews the lease in the background, through any voter that responds.
func (s *Site) keepAlive(l *lock) {
	ctx, stop := context.WithCancel(context.Background())
	l.ctx, l.stop, l.done = ctx, stop, make(chan struct{})
	go func() {
		defer close(l.done)
		for {
			if sleep(ctx, LockTTL/5) != nil {
				return
			}
			if err := s.renew(ctx, l.lease); errors.Is(err, rpctypes.ErrLeaseNotFound) {
				l.mu.Lock()
				l.lost = err
				l.mu.Unlock()
				return
			}
		}
	}()
}

func (s *Site) renew(ctx context.Context, lease clientv3.LeaseID) error {
	var last error
	for _, endpoint := range s.living() {
		c, err := s.conn(ctx, endpoint)
		if err == nil {
			_, err = within(ctx, time.Second, func(ctx context.Context) (*clientv3.LeaseKeepAliveResponse, error) {
				return c.Lease().KeepAliveOnce(ctx, lease)
			})
		}
		if err == nil || errors.Is(err, rpctypes.ErrLeaseNotFound) {
			return err
		}
		last = err
	}
	return last
}

// held checks that the run still holds the lock.
func (s *Site) held(ctx context.Context) error {
	l := s.currentLock()
	if l == nil {
		return ErrLockLost
	}
	if l.lease == 0 {
		return nil // locks on hosts do not expire; only a reboot ends them
	}
	l.mu.Lock()
	lost := l.lost
	l.mu.Unlock()
	if lost != nil {
		return fmt.Errorf("%w: %w", ErrLockLost, lost)
	}
	c, err := s.anyVoter(ctx)
	if err != nil {
		return fmt.Errorf("check the lock: %w", err)
	}
	r, err := within(ctx, s.Deadlines[Calling], func(ctx context.Context) (*clientv3.GetResponse, error) {
		return c.KV().Get(ctx, LockKey)
	})
	if err != nil {
		return fmt.Errorf("check the lock: %w", err)
	}
	if len(r.Kvs) == 0 || clientv3.LeaseID(r.Kvs[0].Lease) != l.lease {
		return ErrLockLost
	}
	return nil
}

// beginLockCheck calls held in the background, so that the check shares its round trip with an
// observation. It returns a function that waits for the result, or nil if there is no key to check.
func (s *Site) beginLockCheck() func() error {
	l, quorate := s.currentLock(), s.last().Linear
	if l == nil || l.ctx == nil || !quorate {
		return nil
	}
	return inBackground(&l.checks, func() error {
		ctx, stop := context.WithTimeout(l.ctx, apart)
		defer stop()
		return s.held(ctx)
	})
}

// unheld checks that no other run holds the lock in the cluster. It is for a run that cannot
// take the lock there.
func (s *Site) unheld(ctx context.Context) error {
	c, err := s.anyVoter(ctx)
	if err != nil {
		return fmt.Errorf("check the lock: %w", err)
	}
	r, err := within(ctx, s.Deadlines[Calling], func(ctx context.Context) (*clientv3.GetResponse, error) {
		return c.KV().Get(ctx, LockKey)
	})
	switch {
	case is(err, rpctypes.ErrCorrupt):
		return nil // reads fail too under a CORRUPT alarm
	case err != nil:
		return fmt.Errorf("check the lock: %w", err)
	case len(r.Kvs) == 0:
		return nil
	}
	var other Holder
	if err := json.Unmarshal(r.Kvs[0].Value, &other); err != nil {
		return fmt.Errorf("read the lock: %w", err)
	}
	self := s.Self
	path := filepath.Join(s.State, "operator."+s.Group)
	if f, err := os.Open(path); err == nil {
		self.Inode = inodeOf(f)
		f.Close()
	}
	if self.File, err = filepath.Abs(path); err == nil && other.token() == self.token() {
		return nil // from a run on this host; the lock file shows whether it is still running
	}
	return &Locked{By: other}
}

// release releases the lock. A part of the lock that it cannot reach expires later.
func (s *Site) release(ctx context.Context) {
	if l := s.swapLock(nil); l != nil {
		s.free(ctx, l)
	}
}

// hurried is the timeout for releasing the lock after the run was cancelled. By then the run
// may already have waited for a change in flight.
const hurried = time.Second

func (s *Site) free(ctx context.Context, l *lock) {
	if l.stop != nil {
		l.stop()
	}
	<-l.done
	l.checks.Wait()
	patience := s.Deadlines[Looking]
	if ctx.Err() != nil {
		patience = hurried
	}
	ctx, stop := context.WithTimeout(context.WithoutCancel(ctx), patience)
	defer stop()
	var wg sync.WaitGroup
	kept := make([]bool, len(l.claimed))
	for i, name := range l.claimed {
		if h := s.openHost(name); h != nil {
			wg.Go(func() { kept[i] = h.Do(ctx, host.Release{Token: s.Self.token()}) != nil })
		}
	}
	if l.lease != 0 {
		for _, endpoint := range s.living() {
			c, err := s.conn(ctx, endpoint)
			if err != nil {
				continue
			}
			if _, err := c.Lease().Revoke(ctx, l.lease); err == nil {
				break
			}
		}
	}
	wg.Wait()
	if l.file != nil {
		if !slices.Contains(kept, true) {
			_ = l.file.Truncate(0) // otherwise the next run releases the remaining host locks
		}
		l.file.Close()
	}
}

// unclaim releases the host locks that a killed run left behind, except on hosts that are
// about to be locked again. A lock on an unreachable host ends at that host's next boot.
func (s *Site) unclaim(ctx context.Context, v View, former Holder, except []string) {
	for _, name := range former.Claims {
		h, err := s.host(v.Spec(name))
		if err != nil || slices.Contains(except, name) {
			continue
		}
		ctx, stop := context.WithTimeout(ctx, s.Deadlines[Looking])
		_ = h.Do(ctx, host.Release{Token: former.token()})
		stop()
	}
}

// tidy releases the lock of a run on this admin host that was killed after its last change,
// when no other work remains.
func (s *Site) tidy(ctx context.Context, v View) {
	f, err := os.OpenFile(filepath.Join(s.State, "operator."+s.Group), os.O_RDWR, 0)
	if err != nil {
		return
	}
	defer f.Close()
	if unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB) != nil {
		return // the holder is still running
	}
	var former Holder
	if json.NewDecoder(f).Decode(&former) == nil {
		s.unclaim(ctx, v, former, nil)
		_ = f.Truncate(0)
	}
}

func (s *Site) claim(ctx context.Context, l *lock, v View, self Holder) error {
	s.Self.File, s.Self.Inode = self.File, self.Inode
	claim := host.Claim{Owner: self.String(), Token: self.token()}
	if l.former.File != "" {
		claim.Supersedes = []string{l.former.token()} // the admin host may have rebooted since
	}
	take := func(name string) error {
		h, err := s.host(v.Spec(name))
		if err == nil {
			ctx, stop := context.WithTimeout(ctx, s.Deadlines[Acting])
			defer stop()
			err = h.Do(ctx, claim)
		}
		if err != nil {
			return fmt.Errorf("take the lock of %s: %w", name, err)
		}
		return nil
	}
	// The first host decides between two runs. If both asked all hosts at once, both could lose.
	first := min(1, len(self.Claims))
	for _, names := range [][]string{self.Claims[:first], self.Claims[first:]} {
		l.claimed = append(l.claimed, names...) // even if an answer is lost
		if err := inParallel(names, take); err != nil {
			return err
		}
	}
	return nil
}

// living returns the endpoints of the voters that responded in the last observation.
func (s *Site) living() []string {
	v := s.last()
	var all []string
	for _, m := range v.LivingVoters() {
		all = append(all, v.LookOf(m.ID).Endpoint)
	}
	return all
}

// anyVoter returns a connection to a live voter. It prefers the leader, which does not have to
// forward requests.
func (s *Site) anyVoter(ctx context.Context) (Etcd, error) {
	v := s.last()
	if l, ok := v.Leader(); ok && v.Alive(l) {
		return s.conn(ctx, v.LookOf(l.ID).Endpoint)
	}
	for _, e := range s.living() {
		return s.conn(ctx, e)
	}
	return nil, errors.New("no voter answers")
}

func within[T any](ctx context.Context, d time.Duration, call func(context.Context) (T, error)) (T, error) {
	ctx, stop := context.WithTimeout(ctx, d)
	defer stop()
	return call(ctx)
}

// sleep waits for d, or until ctx is done.
func sleep(ctx context.Context, d time.Duration) error {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-t.C:
		return nil
	}
}

// underLease returns the options that attach a key to the lock's lease, so that the key is
// deleted with the lock.
func (s *Site) underLease() []clientv3.OpOption {
	l := s.currentLock()
	if l == nil || l.lease == 0 {
		return nil
	}
	return []clientv3.OpOption{clientv3.WithLease(l.lease)}
}

// probe writes and deletes a temporary key through every live voter that is not on a host in
// except. Unlike a status request, a write needs a quorum.
func (s *Site) probe(ctx context.Context, v View, except []string) error {
	key := LockKey + ".probe." + s.Self.Run
	voters := slices.DeleteFunc(v.LivingVoters(), func(m Member) bool { return slices.Contains(except, v.HostOf(m)) })
	return inParallel(voters, func(m Member) error {
		endpoint := v.LookOf(m.ID).Endpoint
		c, err := s.conn(ctx, endpoint)
		ctx, stop := context.WithTimeout(ctx, s.Deadlines[Calling])
		defer stop()
		if err == nil {
			_, err = c.KV().Put(ctx, key, "probe", s.underLease()...)
		}
		if err == nil {
			_, err = c.KV().Delete(ctx, key)
		}
		if err != nil {
			return fmt.Errorf("write through %s: %w", endpoint, explained{err})
		}
		return nil
	})
}

// passes reports whether the error of a write may be transient: the request timed out, or the
// server was unavailable.
func passes(err error) bool {
	code := status.Code(err)
	if own := (rpctypes.EtcdError{}); errors.As(err, &own) {
		code = own.Code()
	}
	return code == codes.Unavailable || code == codes.DeadlineExceeded || errors.Is(err, context.DeadlineExceeded)
}

// nudge appends an entry to the raft log, and leaves no key behind.
func (s *Site) nudge(ctx context.Context) error {
	c, err := s.anyVoter(ctx)
	if err != nil {
		return fmt.Errorf("write to the cluster: %w", err)
	}
	_, err = within(ctx, s.Deadlines[Calling], func(ctx context.Context) (*clientv3.DeleteResponse, error) {
		return c.KV().Delete(ctx, LockKey+".probe."+s.Self.Run)
	})
	if err != nil {
		return fmt.Errorf("write to the cluster: %w", err)
	}
	return nil
}

// short returns the first line of text.
func short(text string) string {
	line, _, _ := strings.Cut(text, "\n")
	return line
}

package ssh

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/varname"
)

const (
	// handshake is the timeout for establishing a connection, including jump hosts.
	handshake = 20 * time.Second
	// lingering is how long the children of an exited process may keep its streams open.
	lingering = 200 * time.Millisecond
	// retryWait is how long a caller waits for a connection if the last attempt took longer than
	// that to fail. A silent host therefore costs the full timeout only once. For as long after
	// that failure, callers do not wait at all.
	retryWait = time.Second
	// glance is the polling interval for a control socket to appear.
	glance = 10 * time.Millisecond
	// sessions is the maximum number of open sessions per host. sshd allows ten, and hardened
	// hosts allow fewer.
	sessions = 2
)

// A link holds the connection and the sessions of one host.
type link struct {
	client *Client
	spec   Spec
	socket string

	places chan struct{} // semaphore: one element for each session in use

	opening chan struct{} // held while a session is opened with a password; it guards refused
	refused bool          // sudo did not accept the password

	connecting    chan struct{} // held by Machine.Connect; it guards connectCalled
	connectCalled bool

	mu            sync.Mutex
	attempt       *attempt
	tries         int
	slowFailure   error        // error of the last attempt, if that took longer than retryWait
	hasJustFailed *atomic.Bool // true for retryWait after slowFailure
	idle          []*session
	tunnels       int // open ones
	connections   int
	commands      int
}

func newLink(c *Client, s Spec, socket string) *link {
	return &link{client: c, spec: s, socket: socket, places: make(chan struct{}, sessions), opening: make(chan struct{}, 1), connecting: make(chan struct{}, 1)}
}

// An attempt is a connection that is pending, established or failed.
type attempt struct {
	done   chan struct{} // closed when it is no longer pending
	err    error
	socket string
	master *process
}

func (a *attempt) over() bool {
	select {
	case <-a.done:
		return true
	default:
		return false
	}
}

// usable reports whether the connection is established or still pending.
func (a *attempt) usable() bool {
	return a != nil && (!a.over() || a.err == nil && a.master.alive())
}

// wasRejected reports whether sshd has rejected the login. It is not tried again, because sshd 9.8 and later
// blocks the admin host's address after a few rejections, for every user.
func (a *attempt) wasRejected() bool {
	if a == nil || !a.over() {
		return false
	}
	u, isUnreachable := errors.AsType[*Unreachable](a.err)
	return isUnreachable && textfmt.ContainsAny(u.Said, "Permission denied (", "Too many authentication failures")
}

// tried reports whether the latest connection attempt has succeeded or failed.
func (l *link) tried() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.attempt != nil && l.attempt.over()
}

// connect returns the shared connection, which the first caller starts. A caller's timeout
// does not cancel the attempt, because a later caller may use it.
func (l *link) connect(ctx context.Context) (*attempt, error) {
	l.mu.Lock()
	a := l.attempt
	if !a.usable() && !a.wasRejected() {
		l.tries++
		// Each attempt uses a new socket name, because a stale socket would block it.
		a = &attempt{done: make(chan struct{}), socket: fmt.Sprintf("%s.%d", l.socket, l.tries)}
		l.attempt = a
		go l.try(a, l.make)
	}
	failed, hasJustFailed := l.slowFailure, l.hasJustFailed
	l.mu.Unlock()
	if failed != nil && hasJustFailed.Load() {
		return nil, failed
	}
	var enough <-chan time.Time
	if failed != nil {
		timer := time.NewTimer(retryWait)
		defer timer.Stop()
		enough = timer.C
	}
	select {
	case <-a.done:
		return a, a.err
	case <-enough:
		return nil, failed
	case <-ctx.Done():
		u := &Unreachable{Host: l.spec.Name, Said: "ssh has not connected yet (" + ctx.Err().Error() + ")"}
		return nil, u.advise("try it by hand", l.spec.typed())
	}
}

// try runs an attempt. A quick failure, such as a refused connection, is not remembered: it costs
// little to repeat, and the host may be back with a handshake that takes longer than retryWait.
func (l *link) try(a *attempt, dial func(*attempt)) {
	quick, stop := context.WithTimeout(context.Background(), retryWait)
	defer stop()
	dial(a)
	wasSlow := quick.Err() != nil

	l.mu.Lock()
	defer l.mu.Unlock()
	l.slowFailure = nil
	if wasSlow {
		l.slowFailure = a.err
		hasJustFailed := new(atomic.Bool)
		hasJustFailed.Store(true)
		time.AfterFunc(retryWait, func() { hasJustFailed.Store(false) })
		l.hasJustFailed = hasJustFailed
	}
	close(a.done)
}

func (l *link) make(a *attempt) {
	l.client.logins.run(l.client.ctx, func() bool {
		a.err = nil
		l.logIn(a)
		return a.err != nil && a.master != nil && wasDropped(a.master)
	})
}

func (l *link) logIn(a *attempt) {
	factor := l.client.config.TimeoutFactor
	limit := time.Duration(factor) * handshake
	ctx, stop := context.WithTimeout(l.client.ctx, limit)
	defer stop()
	cmd := exec.Command(l.client.config.Program, masterArgs(l.spec, a.socket, factor)...)
	p, err := l.client.start(cmd, syscall.SIGTERM)
	if err != nil {
		a.err = &Unreachable{Host: l.spec.Name, Said: err.Error(), Hint: "ssh must be installed on this machine"}
		return
	}
	a.master = p
	quick, stopQuick := context.WithTimeout(ctx, loginTurn)
	defer stopQuick()
	tick := time.NewTicker(glance)
	defer tick.Stop()
	for {
		select {
		case <-p.done:
			a.err = l.explainHostKey(ctx, loginFailure(l.spec, p, quick.Err() != nil))
			return
		case <-ctx.Done():
			p.signal(syscall.SIGTERM)
			<-p.done
			late := unreachable(l.spec, p.stderr.String()+"\nssh had not connected after "+limit.String()+"; "+varname.ForSlowHosts)
			late.isSilent = true
			a.err = late
			return
		case <-tick.C:
			if _, err := os.Stat(a.socket); err == nil {
				l.mu.Lock()
				l.connections++
				l.mu.Unlock()
				return
			}
		}
	}
}

// masterArgs returns the arguments of the ssh that holds the master connection. ssh uses the
// first value of each option, so the required options come first, then the inventory's, then
// the defaults.
func masterArgs(s Spec, socket string, timeoutFactor int) []string {
	args := []string{"-N", "-T"}
	for _, o := range []string{
		"BatchMode=yes", "StrictHostKeyChecking=yes",
		"ControlMaster=yes", "ControlPersist=no", "ControlPath=" + strings.ReplaceAll(socket, "%", "%%"),
		"ClearAllForwardings=yes", "ForwardX11=no", "RemoteCommand=none", "PermitLocalCommand=no", "LogLevel=ERROR",
	} {
		args = append(args, "-o", o)
	}
	target := s.target()
	end := len(target) - 2 // before the host
	args = append(args, target[:end]...)
	for _, o := range []string{
		fmt.Sprint("ConnectTimeout=", 10*timeoutFactor), "ServerAliveInterval=3", fmt.Sprint("ServerAliveCountMax=", 3*timeoutFactor),
	} {
		args = append(args, "-o", o)
	}
	return append(args, target[end:]...)
}

// clientArgs returns the arguments of an ssh that uses the master connection. That ssh reads
// no configuration, and it must not open a new connection if the master is gone.
func clientArgs(s Spec, socket string, more ...string) []string {
	args := []string{"-F", "/dev/null", "-T", "-o", "ControlMaster=no", "-o", "ControlPath=" + strings.ReplaceAll(socket, "%", "%%"),
		"-o", "ProxyCommand=exit 255", "-o", "BatchMode=yes", "-o", "LogLevel=ERROR"}
	return append(append(args, more...), "--", s.Addr)
}

// acquire returns an idle or a new session, and waits if too many are in use. An error is an
// *Unreachable: nothing was sent.
func (l *link) acquire(ctx context.Context) (*session, error) {
	select {
	case l.places <- struct{}{}:
	case <-ctx.Done():
		return nil, &Unreachable{Host: l.spec.Name, Said: "earlier commands have not finished (" + ctx.Err().Error() + ")"}
	}
	l.client.used(l)
	s, err := l.session(ctx)
	if err != nil {
		<-l.places
	}
	return s, err
}

func (l *link) session(ctx context.Context) (*session, error) {
	for {
		l.mu.Lock()
		n := len(l.idle)
		if n == 0 {
			l.mu.Unlock()
			break
		}
		s := l.idle[n-1]
		l.idle = l.idle[:n-1]
		l.mu.Unlock()
		if s.usable() {
			return s, nil
		}
	}
	if l.spec.Local {
		return l.open(ctx, nil)
	}
	for try := 0; ; try++ {
		a, err := l.connect(ctx)
		if err != nil {
			return nil, err
		}
		s, err := l.open(ctx, a)
		// If the connection turns out to be dead, reconnect. Nothing was sent yet.
		if err == nil || try > 0 || ctx.Err() != nil || !a.hasEnded(err) {
			return s, err
		}
	}
}

// hasEnded reports whether the connection is gone, after a session could not be opened on it. A master
// stops serving a moment before it exits, and ssh then tries the ProxyCommand of clientArgs.
func (a *attempt) hasEnded(ofSession error) bool {
	if strings.Contains(ofSession.Error(), "_exchange_identification") {
		const timeToExit = time.Second
		select {
		case <-a.master.done:
		case <-time.After(timeToExit):
		}
	}
	return !a.master.alive()
}

// release returns a session for reuse, or closes it if it cannot be reused.
func (l *link) release(s *session) {
	l.mu.Lock()
	keep := !s.spent && s.usable() && l.client.ctx.Err() == nil
	if keep {
		l.idle = append(l.idle, s)
	}
	l.mu.Unlock()
	if !keep {
		s.quit()
	}
	<-l.places
}

func (l *link) count() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.commands++
}

// close closes the sessions and then the connection.
func (l *link) close() {
	l.mu.Lock()
	idle, a := l.idle, l.attempt
	l.idle = nil
	l.mu.Unlock()
	for _, s := range idle {
		s.quit()
	}
	if a == nil {
		return
	}
	if !a.over() {
		l.client.stop() // cancels the attempt
		<-a.done
	}
	if a.master == nil || !a.master.alive() {
		return
	}
	a.master.signal(syscall.SIGTERM) // ssh exits cleanly and removes the socket
}

package ssh

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/internal/wait"
)

// By default, sshd drops connections at random while ten others have not logged in yet (MaxStartups). On a
// jump host, those of all hosts count together. Only ssh knows whether there is one, so the logins are
// limited from the first drop on.

const (
	// parallelLogins leaves room for other users of the jump host.
	parallelLogins = 8
	// loginTurn is the longest time that a login keeps its place. After it, ssh probably waits for a dead host.
	loginTurn = 2 * time.Second
	// maxDrops ends the attempts for a host whose sshd drops every connection.
	maxDrops = 4
)

// A loginQueue limits the logins of a Client that are in progress.
type loginQueue struct {
	isLimited atomic.Bool
	places    chan struct{}
	active    atomic.Int64 // the logins that wait or are in progress
}

// run calls login, and again if sshd has dropped its connection because of the others.
func (q *loginQueue) run(ctx context.Context, login func() (wasDropped bool)) {
	hasCompany := q.active.Add(1) > 1
	defer q.active.Add(-1)
	for range maxDrops {
		leave := q.enter(ctx)
		wasDropped := login()
		leave()
		hasCompany = hasCompany || q.active.Load() > 1
		if !wasDropped || !hasCompany {
			return
		}
		q.isLimited.Store(true)
		const drain = 500 * time.Millisecond // for the logins that began without a place
		if wait.Sleep(ctx, drain) != nil {
			return
		}
	}
}

func (q *loginQueue) enter(ctx context.Context) (leave func()) {
	if !q.isLimited.Load() {
		return func() {}
	}
	select {
	case q.places <- struct{}{}:
	case <-ctx.Done():
		return func() {}
	}
	release := sync.OnceFunc(func() { <-q.places })
	late := time.AfterFunc(loginTurn, release)
	return func() {
		late.Stop()
		release()
	}
}

// wasDropped reports whether ssh has ended because its connection was closed before sshd sent its version. It says
// the same if a jump host could not reach the host, but then with the reason. Since OpenSSH 9.5 that message
// is below LogLevel=ERROR. A higher level would also print sshd's banner, whose words could pass for errors.
func wasDropped(ssh *process) bool {
	const failed = 255
	said := ssh.stderr.String()
	if said == "" {
		return ssh.status() == failed
	}
	return textfmt.ContainsAny(said, "kex_exchange_identification", "ssh_exchange_identification", "Connection closed by", "Connection reset by") &&
		!textfmt.ContainsAny(said, "open failed", "forwarding failed", "Permission denied", "Host key", "timed out")
}

// loginFailure explains why ssh has ended without a connection.
func loginFailure(s Spec, ssh *process, wasSlow bool) *Unreachable {
	said := ssh.stderr.String()
	switch {
	case said != "":
	case wasDropped(ssh):
		said = "the connection was closed before the login: sshd may be at its limit MaxStartups, " +
			"or a jump host cannot reach the host"
	default:
		said = fmt.Sprintf("ssh ended without a message (%v)", ssh.cmd.ProcessState)
	}
	u := unreachable(s, said)
	jumpHostGaveUp := wasDropped(ssh) && wasSlow
	u.isSilent = jumpHostGaveUp || textfmt.ContainsAny(said, "timed out", "No route to host", "Host is down")
	return u
}

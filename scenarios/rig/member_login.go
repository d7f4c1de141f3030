package rig

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/sop/config"
)

// NewRootPassword returns the password that a script has given root, if the lab has found one.
func (r *Rig) NewRootPassword() string {
	f := r.followed
	if f == nil {
		return ""
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.rootPassword
}

// RootPassword returns root's current password. It is empty if the lab's clients do not log in.
func (r *Rig) RootPassword() string { return cmp.Or(r.NewRootPassword(), r.Password) }

// HasNewLogin reports whether the members have rejected the login with which the lab began.
func (r *Rig) HasNewLogin() bool {
	f := r.followed
	if f == nil {
		return false
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.rootPassword != "" || f.loginRejection != nil
}

// A loginFunc connects to one member as a user. An empty user does not log in.
type loginFunc func(ctx context.Context, user, password string) (workload.Etcd, error)

// logIn connects as a user. If the member rejects root's password, or the lack of a user, it looks for the
// password that a script has set.
func (r *Rig) logIn(ctx context.Context, dial loginFunc, user, password string) (workload.Etcd, error) {
	if user != "" && user != RootUser {
		return dial(ctx, user, password)
	}
	if changed := r.NewRootPassword(); changed != "" {
		user, password = RootUser, changed
	}
	etcd, err := dial(ctx, user, password)
	answer := err
	if err == nil && user == "" {
		answer = tryRead(ctx, etcd, "/")
	}
	if answer == nil {
		r.followed.noteLogin(nil)
	}
	if !workload.IsLoginRejected(answer) {
		return etcd, err
	}
	found := r.findRootPassword(ctx, dial, password)
	if found == "" {
		return etcd, err // etcd answers some requests without a user
	}
	if err == nil {
		_ = etcd.Close() // it has only read
	}
	return dial(ctx, RootUser, found)
}

func tryRead(ctx context.Context, etcd workload.Etcd, key string) error {
	ctx, stop := context.WithTimeout(ctx, time.Second)
	defer stop()
	_, err := etcd.Get(ctx, key, clientv3.WithSerializable(), clientv3.WithCountOnly())
	return err
}

// findRootPassword returns a stored password that the member accepts in place of a rejected one, or "".
func (r *Rig) findRootPassword(ctx context.Context, dial loginFunc, rejected string) string {
	f := r.followed
	f.searching.Lock()
	defer f.searching.Unlock()
	if found := r.NewRootPassword(); found != "" && found != rejected {
		return found // by another client
	}
	if time.Since(f.searched) < retryRejectedAfter {
		return ""
	}
	defer func() { f.searched = time.Now() }()
	ctx, stop := context.WithTimeout(context.WithoutCancel(ctx), readLimit) // a request of the load has too little time
	defer stop()
	for _, password := range r.storedPasswords(ctx) {
		if password == rejected {
			continue
		}
		if etcd, err := dial(ctx, RootUser, password); err == nil {
			_ = etcd.Close() // it has only logged in
			f.mu.Lock()
			defer f.mu.Unlock()
			f.rootPassword, f.loginRejection = password, nil
			return password
		}
	}
	f.noteLogin(fmt.Errorf("%w: it does not know root's password; let the script write that to %s, or to etcd_root_password in $INVENTORY",
		ErrUnreached, config.PassPath))
	return ""
}

func (f *followed) noteLogin(rejection error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.loginRejection = rejection; rejection != nil {
		f.noteUnreached(rejection)
	}
}

// RetryLogin makes the next rejected login look for root's password at once. A script may just have stored it.
func (r *Rig) RetryLogin() {
	r.followed.searching.Lock()
	defer r.followed.searching.Unlock()
	r.followed.searched = time.Time{}
}

// passwordArgument matches a password among the arguments of etcdctl.
var passwordArgument = regexp.MustCompile(`(?:\broot:|--(?:new-user-)?password[= ])['"]?([^\s'"]+)`)

// NoteCall keeps the passwords in a command line of a script.
func (r *Rig) NoteCall(line string) {
	if !strings.Contains(line, "etcdctl") {
		return
	}
	r.followed.mu.Lock()
	defer r.followed.mu.Unlock()
	for _, match := range passwordArgument.FindAllStringSubmatch(line, -1) {
		r.followed.typedPasswords = append(r.followed.typedPasswords, match[1])
	}
}

// storedPasswords returns what may be root's password: from the inventory, the script's command lines and the hosts.
func (r *Rig) storedPasswords(ctx context.Context) (stored []string) {
	add := func(password string) {
		if password != "" && !slices.Contains(stored, password) {
			stored = append(stored, password)
		}
	}
	r.followed.mu.Lock()
	for _, password := range slices.Backward(r.followed.typedPasswords) {
		add(password)
	}
	r.followed.mu.Unlock()
	for _, name := range r.Backend.Hosts() {
		content, _, _ := r.Backend.Read(ctx, name, config.PassPath) // most hosts have none
		add(strings.TrimRight(string(content), "\r\n"))
		clients, _ := r.SiteClients(ctx, name) // another host may have the password too
		for _, c := range clients {
			if c.user == RootUser {
				add(c.password)
			}
		}
	}
	if g, err := r.InventoryGroup(); err == nil {
		add(g.RootPassword)
	}
	return stored
}

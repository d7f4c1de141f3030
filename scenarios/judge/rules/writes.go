package rules

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/etcdrill/etcdrill/lab/check"
	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/scenarios/judge/starvation"
	"github.com/etcdrill/etcdrill/scenarios/result"
)

// MaxWriteGap requires that writes never pause for longer than a limit. It measures from a time to the end of
// the load, because a gap may outlast the command.
func MaxWriteGap(h *workload.History, since time.Time, limit time.Duration, stalls check.Stalls) error {
	longest := func(from, to time.Time) (time.Time, time.Duration) {
		gap := result.WriteGap(h, result.Window{From: from, To: to})
		return h.Base.Add(gap.At), gap.Longest
	}
	return checkPauses("writes", result.Window{From: since, To: h.Base.Add(h.End())}, limit, stalls, longest)
}

// checkPauses returns an error if the longest pause in a window exceeds a limit. It wraps
// starvation.ErrStarved if the lab's stalls explain that.
func checkPauses(what string, w result.Window, limit time.Duration, stalls check.Stalls, longest func(from, to time.Time) (time.Time, time.Duration)) error {
	_, pause := longest(w.From, w.To)
	if pause <= limit {
		return nil
	}
	err := fmt.Errorf("%s paused for %v, and the limit is %v", what, pause.Round(time.Millisecond), limit)
	if excuse := stalls.ExcusePauses(w.From, w.To, limit, longest); excuse != nil {
		return fmt.Errorf("%w: %w, but %w", starvation.ErrStarved, err, excuse)
	}
	return err
}

// LastWrites fails if the clients have tried to write since a time, and none has succeeded.
func LastWrites(h *workload.History, since time.Time) error {
	if h == nil {
		return nil
	}
	failure := ""
	for _, o := range h.Ops {
		isWrite := o.Kind == workload.Put || o.Kind == workload.Txn || o.Kind == workload.Delete
		switch {
		case !isWrite || o.Return < h.Offset(since):
		case o.Outcome == workload.OK:
			return nil
		default:
			failure = o.Endpoint + ": " + o.Error
		}
	}
	if failure == "" {
		return nil
	}
	return fmt.Errorf("the clients' writes still fail after the script: %s", failure)
}

// FatalWriteError returns an error if an answer to a write shows that waiting cannot help, and otherwise nil.
func FatalWriteError(answer error) error {
	isOneOf := func(all ...error) bool {
		return slices.ContainsFunc(all, func(e error) bool { return errors.Is(answer, e) })
	}
	switch {
	case isOneOf(rpctypes.ErrNoSpace, rpctypes.ErrCorrupt):
		return fmt.Errorf("the cluster rejects every write: %w", answer)
	case isOneOf(rpctypes.ErrUserEmpty, rpctypes.ErrPermissionDenied, rpctypes.ErrAuthFailed):
		return fmt.Errorf("%w: the lab's client may not write, although others might: %w", check.ErrUnknown, answer)
	}
	return nil
}

// rejections explains the errors with which a cluster that runs can turn all clients away.
var rejections = []struct{ errorText, cause string }{
	{"user name is empty", "authentication was enabled, and the clients have no user"},
	{"authentication failed", "authentication no longer accepts the clients' user and password"},
	{"etcdserver: permission denied", "authentication is enabled, and the clients' user may not use their keys"},
	{"x509: ", "the clients do not accept the members' certificates"},
	{"remote error: tls: ", "the members do not accept the clients' certificate"},
}

// LockoutIn returns why no client has written from some time on, and that time. The cause is empty unless
// most of their errors since then are one of the rejections.
func LockoutIn(h *workload.History) (cause string, since time.Time) {
	if h == nil {
		return "", since
	}
	var failed []workload.Op // the latest first
	for _, o := range slices.Backward(h.Ops) {
		if o.Acked() {
			break
		}
		if o.Outcome != workload.OK {
			failed = append(failed, o)
		}
	}
	for _, r := range rejections {
		isOther := func(o workload.Op) bool { return !strings.Contains(o.Error, r.errorText) }
		if rejected := slices.DeleteFunc(slices.Clone(failed), isOther); 2*len(rejected) > len(failed) {
			first := rejected[len(rejected)-1]
			return fmt.Sprintf("%s, so they are locked out: %s", r.cause, first.Error), h.Base.Add(first.Return)
		}
	}
	return "", since
}

package etcdclient

import (
	"context"
	"errors"
	"strings"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// An Outcome classifies the response to a membership call. A call without a response is
// Unknown: the member list then decides, and the call is not repeated blindly.
type Outcome int

// The outcomes.
const (
	Applied   Outcome = iota // the change was made, now or earlier
	Rejected                 // definitely not made, and a retry will not help
	Postponed                // definitely not made; it can be retried after a wait and a new observation
	Unknown                  // may or may not have been made; the member list decides
)

// Judge classifies the response to a membership call, based on etcd's api/v3rpc/rpctypes
// and on the checks that the server makes before it proposes a change.
func Judge(err error) Outcome {
	switch {
	case err == nil:
		return Applied
	case Is(err, rpctypes.ErrMemberNotFound, rpctypes.ErrPeerURLExist, rpctypes.ErrMemberExist, rpctypes.ErrMemberNotLearner):
		// This run or another client may have made the change. Only the member list shows
		// whether the goal is reached.
		return Unknown
	case Is(err, rpctypes.ErrUnhealthy, rpctypes.ErrMemberLearnerNotReady, rpctypes.ErrNotLeader):
		return Postponed
	case Is(err, rpctypes.ErrMemberNotEnoughStarted, rpctypes.ErrTooManyLearners, rpctypes.ErrMemberBadURLs,
		rpctypes.ErrPermissionDenied, rpctypes.ErrUserEmpty, rpctypes.ErrAuthFailed, rpctypes.ErrInvalidAuthToken,
		rpctypes.ErrNoSpace, rpctypes.ErrCorrupt, rpctypes.ErrBadLeaderTransferee, ErrNotSent):
		return Rejected
	}
	if s, ok := status.FromError(err); ok && s.Code() == codes.Unavailable && strings.Contains(s.Message(), "connection refused") {
		return Postponed // nothing was sent
	}
	return Unknown
}

// JudgeAnswer classifies the response to any call other than a membership call. An error from
// the member itself is final.
func JudgeAnswer(err error) Outcome {
	s, fromServer := status.FromError(err)
	code := s.Code()
	if known, ok := errors.AsType[rpctypes.EtcdError](err); ok {
		code, fromServer = known.Code(), true
	}
	switch {
	case err == nil:
		return Applied
	case Is(err, rpctypes.ErrCompacted): // already compacted to this revision or a later one
		return Unknown
	case code == codes.Unavailable, code == codes.DeadlineExceeded, code == codes.Canceled, !fromServer && Is(err, context.DeadlineExceeded, context.Canceled):
		return Judge(err)
	}
	return Rejected
}

// Is reports whether err is any of the targets. It may be the status that a gRPC client returns for one.
func Is(err error, targets ...error) bool {
	for _, t := range targets {
		if errors.Is(err, t) || errors.Is(rpctypes.Error(err), t) {
			return true
		}
	}
	return false
}

// Explain returns etcd's error text, unchanged, followed by its meaning.
func Explain(err error) string {
	text := err.Error()
	for _, m := range meanings {
		if strings.Contains(text, m.words) {
			return text + " (" + m.meaning + ")"
		}
	}
	return text
}

// meanings explains common etcd error messages.
var meanings = []struct{ words, meaning string }{
	{"unhealthy cluster", "too few voters have been connected to each other for 5 s to form a quorum of the new size"},
	{"too many learner members in cluster", "another learner has not been promoted; promote or remove it first"},
	{"in sync with leader", "the learner has not caught up with the leader yet"},
	{"not enough started members", "a member on the list has never started; start it or remove it first"},
	{"member count is unequal", "initial-cluster does not match the cluster's member list"},
	{"cluster ID mismatch", "the data directory or the peers belong to another cluster"},
	{"permanently removed", "this member was removed; its data cannot be used again"},
	{"tocommit(", "the member lost raft entries that it had acknowledged; remove it, then add it again with an empty data directory"},
	{"database space exceeded", "the database has reached its quota; compact, defragment, then disarm the alarm"},
	{"request timed out", "no quorum answered in time; the request may or may not have been applied"},
	{"certificate signed by unknown authority", "the other side's certificate is signed by a different CA"},
	{"certificate is valid for", "the certificate does not name this address"},
	{"permission denied", "the user lacks the permission for this request"},
	{"address already in use", "another program listens on this port"},
}

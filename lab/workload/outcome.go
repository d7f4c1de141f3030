package workload

import (
	"errors"
	"strings"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// A verdict is what a client can conclude from the error of a call.
type verdict struct {
	outcome Outcome
	// answered reports that the member itself replied, so the connection works even if the
	// reply is an error.
	answered bool
}

// judge classifies the error of a call. A call counts as failed only if it cannot have been
// proposed, or was rejected when it was applied. See the package comment.
func judge(err error) verdict {
	if err == nil {
		return verdict{OK, true}
	}
	for _, refused := range []error{
		rpctypes.ErrTooManyRequests,  // before the proposal
		rpctypes.ErrRequestTooLarge,  // before the proposal
		rpctypes.ErrInvalidAuthToken, // before the proposal
		rpctypes.ErrUserEmpty,        // before the proposal, or at apply time
		rpctypes.ErrPermissionDenied, // at apply time
		rpctypes.ErrAuthOldRevision,  // at apply time
		rpctypes.ErrLeaseNotFound,    // at apply time
	} {
		if errors.Is(err, refused) {
			return verdict{Fail, true}
		}
	}
	message := rpctypes.ErrorDesc(err)
	switch message {
	case rpctypes.ErrorDesc(rpctypes.ErrGRPCNotSupportedForLearner):
		return verdict{Fail, true}
	case "raft proposal dropped": // raft.ErrProposalDropped, which etcd returns as text
		return verdict{Fail, true}
	}
	if _, ok := errors.AsType[rpctypes.EtcdError](err); ok {
		return verdict{Unknown, true}
	}
	if s, ok := status.FromError(err); ok && s.Code() == codes.Unavailable &&
		(strings.Contains(message, "transport: Error while dialing") ||
			strings.Contains(message, "transport: authentication handshake failed")) {
		// No connection was established, so the request was never sent.
		return verdict{Fail, false}
	}
	return verdict{Unknown, false}
}

// IsLoginRejected reports whether a member has answered, but does not accept the client's user or password.
func IsLoginRejected(err error) bool {
	return errors.Is(err, rpctypes.ErrUserEmpty) || errors.Is(err, rpctypes.ErrAuthFailed) ||
		errors.Is(err, rpctypes.ErrPermissionDenied) // etcd may take the name in a certificate for the user
}

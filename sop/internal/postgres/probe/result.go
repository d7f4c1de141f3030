package probe

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
)

// An etcdError is an error message of etcd's server, over any API.
type etcdError string

func (e etcdError) Error() string { return string(e) }

func isEtcdMessage(text string) bool {
	return strings.HasPrefix(text, "etcdserver: ") || strings.HasPrefix(text, "auth: ")
}

// An httpError is an HTTP response that does not come from etcd's server.
type httpError struct {
	api    API
	status int
	text   string
}

func (e *httpError) Error() string {
	if e.isDisabled() {
		return fmt.Sprintf("the member does not serve the %s (status %d)", e.api, e.status)
	}
	return fmt.Sprintf("the %s answers with status %d: %s", e.api, e.status, e.text)
}

func (e *httpError) isDisabled() bool { return e.status == 404 }

func (e *httpError) stage() Stage {
	switch {
	case e.status == http.StatusUnauthorized:
		return StageLogin
	case strings.Contains(e.text, "CommonName"):
		return StageClientCert
	}
	return StageAPI
}

// affectsAllClients reports whether the response does not depend on certificate and login.
func (e *httpError) affectsAllClients() bool { return e.isDisabled() || e.status >= 500 }

func isOneOf(err error, known ...error) bool {
	said, ok := errors.AsType[etcdError](err)
	return ok && slices.ContainsFunc(known, func(k error) bool { return k.Error() == string(said) })
}

func deniesAccess(err error) bool {
	return isOneOf(err, rpctypes.ErrUserEmpty, rpctypes.ErrUserNotFound, rpctypes.ErrAuthFailed, rpctypes.ErrPermissionDenied)
}

func isAuthDisabled(err error) bool { return isOneOf(err, rpctypes.ErrAuthNotEnabled) }

// isUnverified reports whether this side did not accept the member's certificate.
func isUnverified(err error) bool {
	_, is := errors.AsType[*tls.CertificateVerificationError](err)
	return is
}

// isAlert reports whether the member ended the connection with a TLS alert.
func isAlert(err error) bool {
	op, ok := errors.AsType[*net.OpError](err)
	return ok && op.Op == "remote error"
}

// classify returns the result of a request that ended with err.
func classify(err error) Result {
	response, fromHTTP := errors.AsType[*httpError](err)
	_, fromEtcd := errors.AsType[etcdError](err)
	_, isListDenied := errors.AsType[memberListError](err)
	_, notTLS := errors.AsType[tls.RecordHeaderError](err)
	rejectedAt := func(stage Stage, link Link) Result {
		return Result{Outcome: Rejected, Reason: err.Error(), Stage: stage, Link: link, Denied: deniesAccess(err)}
	}
	switch {
	case err == nil:
		return Result{Outcome: Accepted, Link: LinkWorks}
	case notTLS:
		return rejectedAt(StageScheme, LinkFails)
	case isUnverified(err):
		return rejectedAt(StageServerCert, LinkFails)
	case isAlert(err):
		return rejectedAt(StageClientCert, LinkFails)
	case fromHTTP:
		return rejectedAt(response.stage(), LinkWorks)
	case isListDenied:
		return rejectedAt(StageMemberList, LinkWorks)
	case isOneOf(err, rpctypes.ErrPermissionDenied):
		return rejectedAt(StagePermission, LinkWorks)
	case deniesAccess(err):
		return rejectedAt(StageLogin, LinkWorks)
	case fromEtcd: // no leader, an alarm, too many requests: that says nothing about the client
		return Result{Outcome: NotChecked, Reason: err.Error(), Link: LinkWorks}
	}
	return Result{Outcome: Unreachable, Reason: err.Error(), Stage: StageConnection, Link: LinkFails}
}

// anonymousResult reduces the result of a request with the Prober's own certificate to what it
// shows about the client. unknown says why the client's certificate was not used.
func anonymousResult(r Request, err error, result Result, unknown error) Result {
	response, fromHTTP := errors.AsType[*httpError](err)
	if result.Outcome == Unreachable || fromHTTP && response.affectsAllClients() {
		return result
	}
	result = notChecked(cmp.Or(unknown, ErrNeedsRoot))
	if err == nil || deniesAccess(err) {
		result.Reason += fmt.Sprintf("; the %s answers etcdrill's own request", r.API)
	}
	return result
}

// Obstacle returns the file or directory that the reason of a result with KeyDenied begins with. That reason is
// what stat has printed on the host, in the format that sop/host/ssh/trial.sh gives it.
func Obstacle(reason string) string {
	name, _, _ := strings.Cut(reason, " has the owner ")
	return name
}

// ErrNeedsRoot is the reason of a result that root privileges would improve.
var ErrNeedsRoot = errors.New("only root can read the client's certificate or login")

func notChecked(why error) Result {
	return Result{Outcome: NotChecked, Reason: why.Error(), NeedsRoot: errors.Is(why, ErrNeedsRoot)}
}

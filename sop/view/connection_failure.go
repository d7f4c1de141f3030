package view

import (
	"errors"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/etcdclient"
)

// The errors of Site.ClientTLS begin with one of these.
var (
	ErrNoClientCertificate    = errors.New("no client certificate was found")
	ErrNamedClientCertificate = errors.New("client certificate named by")
)

// A ConnFailure is a kind of failed connection. Such errors reach a View only as text: gRPC drops
// their types, and those of a host are printed by its programs. Code asks for a kind, and only this
// file knows the texts. One error can be of several kinds.
type ConnFailure int

// The kinds of Look.Problem.
const (
	FailedTLS ConnFailure = iota // any error of TLS or of a certificate
	FailedHandshake
	FailedPlainHTTP // the member does not use TLS
	FailedNoClientCertificate
	FailedClientRejected  // the member rejects the admin host's certificate
	FailedClientCAUnknown // because it does not know its CA
	FailedUnknownAuthority
	FailedCertExpired
	FailedCertName
	FailedCertUsage
	FailedLoginTimeout // the network works
	FailedNoLeader     // that is why the login times out
	FailedDial         // there was no TCP connection

	// The kinds of what a host reports in Facts.Dials and Facts.HTTP.

	FailedRefused
	FailedNoAnswer   // packets are dropped, or there is no route
	FailedNoRoute    // a firewall or a router rejects the connection; it is also FailedNoAnswer
	failedNoDialTool // the connection was not tried
	FailedTLSAlert
	FailedCertificate
	FailedNameLookup
	FailedWrongName // as Go or OpenSSL reports it, like the next
	FailedUntrusted
	failedNoHTTPTool    // the request was not sent
	failedClientKeyPair // the host cannot load the client certificate or its key
	failedDenied
	failedTLSProtocol
	failedClosed // with TLS 1.3, a client may miss the alert about its certificate

	// The kinds of HostView.Problem.
	failedHostKey
	failedLogin
)

// connFailureTexts has the texts of Go's client as they are, and those of hosts in lower case.
var connFailureTexts = map[ConnFailure][]string{
	FailedTLS:                 {"tls:", "x509:"},
	FailedHandshake:           {"handshake"},
	FailedPlainHTTP:           {"does not look like a TLS handshake"},
	FailedNoClientCertificate: {ErrNoClientCertificate.Error(), ErrNamedClientCertificate.Error()},
	FailedClientRejected:      {"remote error: tls:"},
	FailedClientCAUnknown:     {"tls: unknown certificate authority"},
	FailedUnknownAuthority:    {"certificate signed by unknown authority"},
	FailedCertExpired:         {"certificate has expired or is not yet valid"},
	FailedCertName:            {"certificate is valid for", "cannot validate certificate for"},
	FailedCertUsage:           {"incompatible key usage"},
	FailedLoginTimeout:        {etcdclient.ErrLoginTimeout.Error(), etcdclient.ErrLoginWithoutLeader.Error()},
	FailedNoLeader:            {etcdclient.ErrLoginWithoutLeader.Error()},
	FailedDial:                {"while dialing", "dial tcp"},

	FailedRefused:     {"refused"},
	FailedNoAnswer:    {"timeout", "timed out", "deadline exceeded", "no route", "unreachable"},
	FailedNoRoute:     {"no route", "unreachable"},
	failedNoDialTool:  {"neither bash nor curl"},
	FailedTLSAlert:    {"alert", "remote error"},
	FailedCertificate: {"certificate"},
	FailedWrongName:   {"certificate is valid for", "cannot validate certificate for", "not valid for", "t match"},
	FailedUntrusted:   {"unknown authority", "issuer certificate", "self-signed certificate", "self signed certificate"},
	FailedNameLookup:  {"no such host", "name or service not known", "in name resolution", "could not resolve", "no address associated", "lookup "},

	failedNoHTTPTool:    {"neither curl nor"},
	failedClientKeyPair: {"cannot load the client certificate"},
	failedDenied:        {"permission denied"},
	failedTLSProtocol:   {"wrong version number", "http response to https client", "unable to establish ssl"},
	failedClosed:        {"connection reset", "broken pipe", "empty reply", "no data received", "read error", "eof"},

	failedHostKey: {"host key verification failed", "host key is known", "host identification has changed"},
	failedLogin:   {"permission denied (", "too many authentication failures", "sudoers"},
}

// FailedWith reports whether the connection to a member failed in one of these ways.
func (l Look) FailedWith(kinds ...ConnFailure) bool {
	return slices.ContainsFunc(kinds, func(k ConnFailure) bool { return textfmt.ContainsAny(l.Problem, connFailureTexts[k]...) })
}

// HandshakeFailed reports whether the endpoint was reached, but the TLS handshake failed. The
// member may use plain HTTP, or other certificates.
func (l Look) HandshakeFailed() bool { return l.FailedWith(FailedHandshake) }

// HostFailedWith reports whether a connection that a host has tried failed in this way.
func HostFailedWith(problem string, kind ConnFailure) bool {
	return textfmt.ContainsAny(strings.ToLower(problem), connFailureTexts[kind]...)
}

package sop

import (
	"errors"
	"slices"
	"strings"
)

// The errors of Site.ClientTLS begin with one of these.
var (
	errNoClientCertificate    = errors.New("no client certificate was found")
	errNamedClientCertificate = errors.New("client certificate named by")
)

// A connFailure is a kind of failed connection. Such errors reach a View only as text: gRPC drops
// their types, and those of a host are printed by its programs. Code asks for a kind, and only this
// file knows the texts. One error can be of several kinds.
type connFailure int

// The kinds of Look.Problem.
const (
	failedTLS connFailure = iota // any error of TLS or of a certificate
	failedHandshake
	failedPlainHTTP // the member does not use TLS
	failedNoClientCertificate
	failedClientRejected // the member rejects the admin host's certificate
	failedUnknownAuthority
	failedCertExpired
	failedCertName
	failedCertUsage

	// The kinds of what a host reports in Facts.Dials and Facts.HTTP.

	failedRefused
	failedNoAnswer   // packets are dropped, or there is no route
	failedNoDialTool // the connection was not tried
	failedTLSAlert
	failedCertificate
)

// connFailureTexts has the texts of Go's client as they are, and those of hosts in lower case.
var connFailureTexts = map[connFailure][]string{
	failedTLS:                 {"tls:", "x509:"},
	failedHandshake:           {"handshake"},
	failedPlainHTTP:           {"does not look like a TLS handshake"},
	failedNoClientCertificate: {errNoClientCertificate.Error(), errNamedClientCertificate.Error()},
	failedClientRejected:      {"remote error: tls:"},
	failedUnknownAuthority:    {"certificate signed by unknown authority"},
	failedCertExpired:         {"certificate has expired or is not yet valid"},
	failedCertName:            {"certificate is valid for", "cannot validate certificate for"},
	failedCertUsage:           {"incompatible key usage"},

	failedRefused:     {"refused"},
	failedNoAnswer:    {"timeout", "timed out", "deadline exceeded", "no route", "unreachable"},
	failedNoDialTool:  {"neither bash nor curl"},
	failedTLSAlert:    {"alert", "remote error"},
	failedCertificate: {"certificate"},
}

// failedWith reports whether the connection to a member failed in one of these ways.
func (l Look) failedWith(kinds ...connFailure) bool {
	return slices.ContainsFunc(kinds, func(k connFailure) bool { return mentions(l.Problem, connFailureTexts[k]...) })
}

// HandshakeFailed reports whether the endpoint was reached, but the TLS handshake failed. The
// member may use plain HTTP, or other certificates.
func (l Look) HandshakeFailed() bool { return l.failedWith(failedHandshake) }

// hostFailedWith reports whether a connection that a host has tried failed in this way.
func hostFailedWith(problem string, kind connFailure) bool {
	return mentions(strings.ToLower(problem), connFailureTexts[kind]...)
}

func mentions(text string, words ...string) bool {
	return slices.ContainsFunc(words, func(w string) bool { return strings.Contains(text, w) })
}

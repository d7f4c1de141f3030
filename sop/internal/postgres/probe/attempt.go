package probe

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"slices"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/certs"
)

// A clientHost is the host from which a request is made.
type clientHost struct {
	name string
	Forwarder
}

// An attempt is what has come of one connection.
type attempt struct {
	err      error // of the connection, the login or the client's keys
	listErr  error // of the member list, if that was asked for
	origin   Origin
	received bool // at least one byte came back
}

// errors returns the errors in the order of their stages.
func (a attempt) errors() []error {
	return slices.DeleteFunc([]error{a.err, a.listErr}, func(err error) bool { return err == nil })
}

// try makes one request. silent is set if not a single byte came back.
func (p *Prober) try(ctx context.Context, from clientHost, r Request, files map[string]host.File) (result Result, silent bool) {
	if problem := fileProblem(r, files); problem != "" {
		return Result{Outcome: Rejected, Reason: problem, Stage: StageFiles, Link: LinkFails}, false
	}
	config, unknown, err := p.tlsConfig(r, files)
	if err != nil {
		return notChecked(err), false
	}
	if r.Anonymous = r.Anonymous || unknown != nil; r.Anonymous && r.API == GRPC && !r.ThroughProxy {
		return notChecked(cmp.Or(unknown, ErrNeedsRoot)), false // an observation already uses gRPC with that certificate
	}
	first := p.attempt(ctx, from, r, config)
	if failed := first.errors(); len(failed) > 0 {
		err = failed[0]
	}
	result = classify(err)
	switch {
	case result.Outcome == Rejected && isUnverified(err) && (r.Anonymous || r.CA == ""):
		result = Result{Outcome: NotChecked, Reason: "the member's certificate cannot be verified: " + result.Reason}
	case r.Anonymous:
		result = anonymousResult(r, err, result, unknown)
	}
	result.Files = DescribeFiles(r, files, result.Outcome)
	result.Origin = first.origin
	if result.Outcome == Rejected && !r.Anonymous {
		search := search{prober: p, from: from, request: r, config: config, chain: result.Files.Chain}
		failures, origin := search.run(ctx, first)
		result.Further = append(result.Further, failures[1:]...)
		result.Origin = origin
	}
	return result, result.Outcome == Unreachable && !first.received
}

func (p *Prober) attempt(ctx context.Context, from clientHost, r Request, config *tls.Config) attempt {
	c, err := connect(ctx, from, r.Address(), config, p.Timeout)
	defer c.release()
	a := attempt{err: err}
	if err == nil {
		a.err, a.listErr = p.converse(ctx, from.name, c, r)
	}
	a.origin = c.origin
	a.received = c.received()
	return a
}

// A search finds all reasons for a rejection. A failed handshake hides the later stages, so the search
// replaces what has failed by the Prober's own, and tries again.
type search struct {
	prober  *Prober
	from    clientHost
	request Request
	config  *tls.Config
	chain   []*x509.Certificate // the client's

	usesOtherName, usesOwnCA, usesOwnCert bool
}

// run begins with an attempt that was rejected. It returns that failure and the further ones.
func (s *search) run(ctx context.Context, a attempt) (failures []Failure, origin Origin) {
	for {
		for _, err := range a.errors() {
			result := classify(err)
			if result.Outcome == Rejected && s.appliesToClient(result) && !slices.Contains(failures, result.Failure()) {
				failures = append(failures, result.Failure())
			}
		}
		if !s.replaceCauseOf(a.err) {
			return failures, a.origin
		}
		a = s.prober.attempt(ctx, s.from, s.request, s.config)
	}
}

// replaceCauseOf reports whether another attempt can get further.
func (s *search) replaceCauseOf(err error) bool {
	if s.config == nil || s.prober.Own == nil {
		return false
	}
	own, ownErr := s.prober.Own()
	if ownErr != nil {
		return false
	}
	s.config = s.config.Clone()
	wrongName, hasWrongName := errors.AsType[x509.HostnameError](err)
	switch {
	case hasWrongName && !s.usesOtherName && len(certs.Names(wrongName.Certificate)) > 0:
		s.usesOtherName = true
		s.config.ServerName = certs.Names(wrongName.Certificate)[0]
		s.request.Password = "" // it goes only to a verified server
	case isUnverified(err) && !s.usesOwnCA:
		s.usesOwnCA = true
		s.config.RootCAs = own.RootCAs
	case isAlert(err) && !s.usesOwnCert:
		s.usesOwnCert = true
		s.config.Certificates = own.Certificates
		s.config.GetClientCertificate = own.GetClientCertificate
	default:
		return false
	}
	return true
}

// appliesToClient is false for a failure that may be due to a replacement.
func (s *search) appliesToClient(r Result) bool {
	hasCommonName := len(s.chain) > 0 && s.chain[0].Subject.CommonName != ""
	switch r.Stage {
	case StageServerCert:
		return !s.usesOwnCA
	case StageClientCert:
		objectsToCommonName := r.Link == LinkWorks
		return !s.usesOwnCert || (objectsToCommonName && hasCommonName)
	case StageLogin, StageMemberList:
		return !s.usesOtherName
	case StagePermission: // without a login, the user is the certificate's common name
		return s.request.LogsIn() || (!s.usesOwnCert && !s.usesOtherName)
	}
	return true
}

package pki

import (
	"crypto/x509"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/internal/etcd/certs"
)

// Errors in a member's certificate. They use the wording of etcd's log where it has any.
var (
	// ErrUnknownAuthority means that another CA signed the certificate. The member and its
	// peers would reject each other.
	ErrUnknownAuthority = errors.New("certificate signed by unknown authority")
	// ErrNotValidFor means that the certificate lacks an address at which the member is
	// reached.
	ErrNotValidFor = errors.New("certificate is valid for other hosts")
	// ErrExpired means that the certificate is outside its validity period or expires too
	// soon.
	ErrExpired = errors.New("certificate has expired or is not yet valid, or expires soon")
	// ErrKeyMismatch means that the private key does not belong to the certificate.
	ErrKeyMismatch = errors.New("private key does not match public key")
	// ErrUsage means that the certificate does not allow both server and client
	// authentication.
	ErrUsage = errors.New("certificate specifies an incompatible key usage")
)

// A finding is one problem with a certificate: a sentinel error for callers and a message for
// users.
type finding struct {
	kind error
	text string
}

func (f finding) Error() string { return f.text }
func (f finding) Unwrap() error { return f.kind }

// CheckLeaf returns all problems with a member's certificate. It checks that the key matches,
// that caPEM signed the certificate, that it is valid for host and 127.0.0.1, that it remains
// valid for at least minLeft, and that it allows server and client authentication. The key
// check is skipped if pair has no key, for example if the certificate was read from a
// connection. Use errors.Is to distinguish the problems.
func CheckLeaf(pair Pair, caPEM []byte, host string, now time.Time, minLeft time.Duration) error {
	return CheckLeafFor(pair, caPEM, []string{host, "127.0.0.1"}, []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}, now, minLeft)
}

// CheckLeafFor is like CheckLeaf, for the given hosts, and for server authentication, client
// authentication or both. Without usages it accepts any.
func CheckLeafFor(pair Pair, caPEM []byte, hosts []string, usages []x509.ExtKeyUsage, now time.Time, minLeft time.Duration) error {
	if len(usages) == 0 {
		usages = []x509.ExtKeyUsage{x509.ExtKeyUsageAny}
	}
	parsed, err := parseCerts(pair.CertPEM)
	if err != nil {
		return fmt.Errorf("check certificate: %w", err)
	}
	authorities, err := parseCerts(caPEM)
	if err != nil {
		return fmt.Errorf("check certificate: CA: %w", err)
	}
	leaf := parsed[0]
	var faults []error
	fault := func(kind error, format string, args ...any) {
		faults = append(faults, finding{kind, fmt.Sprintf(format, args...)})
	}
	if pair.KeyPEM != nil {
		switch key, err := certs.ParseKey(pair.KeyPEM); {
		case err != nil:
			fault(ErrKeyMismatch, "%v", err)
		case !fits(leaf, key):
			fault(ErrKeyMismatch, "private key does not match public key of the certificate")
		}
	}
	issuers := checkTrust(leaf, parsed[1:], authorities, usages, fault)
	for _, at := range hosts {
		if err := leaf.VerifyHostname(at); err != nil {
			fault(ErrNotValidFor, "%s", strings.TrimPrefix(err.Error(), "x509: "))
		}
	}
	checkTime("certificate", leaf, now, minLeft, fault)
	for i, ca := range issuers {
		what := "the CA's certificate"
		if i < len(issuers)-1 {
			what = fmt.Sprintf("the certificate of the issuing CA %q", ca.Subject.CommonName)
		}
		checkTime(what, ca, now, minLeft, fault)
	}
	if len(faults) == 0 {
		return nil
	}
	return fmt.Errorf("certificate of %q: %w", leaf.Subject.CommonName, joined(faults))
}

// Matches checks that the pair's key belongs to its certificate. If it does not, the error is
// ErrKeyMismatch.
func (p Pair) Matches() error {
	parsed, err := parseCerts(p.CertPEM)
	if err != nil {
		return err
	}
	key, err := certs.ParseKey(p.KeyPEM)
	if err != nil {
		return err
	}
	if !fits(parsed[0], key) {
		return ErrKeyMismatch
	}
	return nil
}

// checkTrust checks signatures and key usages, and ignores the current time. It returns the CAs
// of the certificate's chain, the root last, or nil if there is no chain.
func checkTrust(leaf *x509.Certificate, between, authorities []*x509.Certificate, usages []x509.ExtKeyUsage, fault func(error, string, ...any)) (issuers []*x509.Certificate) {
	names := map[x509.ExtKeyUsage]string{x509.ExtKeyUsageServerAuth: "server", x509.ExtKeyUsageClientAuth: "client"}
	for _, usage := range usages {
		chains, err := chainsOf(chainQuery{joinDER(leaf) + joinDER(between...), joinDER(authorities...), usage})
		var invalid x509.CertificateInvalidError
		var unknown x509.UnknownAuthorityError
		switch {
		case err == nil:
			issuers = chains[0][1:]
		case errors.As(err, &invalid) && invalid.Reason == x509.IncompatibleUsage:
			fault(ErrUsage, "certificate specifies an incompatible key usage: it may not be used as %s, and a member is both server and client", names[usage])
		case !errors.As(err, &unknown):
			fault(ErrUnknownAuthority, "%s", strings.TrimPrefix(err.Error(), "x509: "))
			return nil
		default:
			fault(ErrUnknownAuthority, "certificate signed by unknown authority: it was signed by %q, but the local CA is %q %s",
				leaf.Issuer.CommonName, authorities[0].Subject.CommonName, fingerprint(authorities[0]))
			return nil
		}
	}
	return issuers
}

func checkTime(what string, leaf *x509.Certificate, now time.Time, minLeft time.Duration, fault func(error, string, ...any)) {
	stamp := func(t time.Time) string { return t.UTC().Format(time.RFC3339) }
	switch left := leaf.NotAfter.Sub(now); {
	case now.Before(leaf.NotBefore):
		fault(ErrExpired, "%s is not yet valid: it is valid from %s, and the time is %s; check the clocks", what, stamp(leaf.NotBefore), stamp(now))
	case left <= 0:
		fault(ErrExpired, "%s expired at %s", what, stamp(leaf.NotAfter))
	case left < minLeft:
		fault(ErrExpired, "%s expires at %s, in %d days; at least %d are needed", what, stamp(leaf.NotAfter), left/(24*time.Hour), minLeft/(24*time.Hour))
	}
}

// joined is like errors.Join, but its message is one line.
func joined(faults []error) error {
	if len(faults) == 1 {
		return faults[0]
	}
	format := strings.TrimSuffix(strings.Repeat("%w; ", len(faults)), "; ")
	args := make([]any, len(faults))
	for i, f := range faults {
		args[i] = f
	}
	return fmt.Errorf(format, args...)
}

// NotAfter returns the expiry time of a certificate, or zero if certPEM is not a certificate.
func NotAfter(certPEM []byte) time.Time {
	parsed, err := parseCerts(certPEM)
	if err != nil {
		return time.Time{}
	}
	return parsed[0].NotAfter
}

// IssuedTo reports whether a certificate is valid for a host.
func IssuedTo(certPEM []byte, host string) bool {
	parsed, err := parseCerts(certPEM)
	return err == nil && parsed[0].VerifyHostname(host) == nil
}

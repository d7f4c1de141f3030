package probe

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net"
	"path"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/certs"
)

// readTLSFiles reads the files that the requests name. They do not become part of a view. denials says
// for each request which of them its Opener may not read, or has "".
func (p *Prober) readTLSFiles(ctx context.Context, h host.Host, requests []Request) (files map[string]host.File, denials []string, err error) {
	var q host.Question
	trialOf := map[int]int{}
	for i, r := range requests {
		t := host.Trial{User: r.Opener.User, Group: r.Opener.Group, Groups: r.Opener.Groups}
		for _, name := range []string{r.CA, r.Cert, r.Key} {
			if r.UsesTLS() && path.IsAbs(name) {
				q.Files = textfmt.AppendNew(q.Files, name)
				t.Reads = textfmt.AppendNew(t.Reads, name)
			}
		}
		if t.User == "" || len(t.Reads) == 0 {
			continue
		}
		trialOf[i] = slices.IndexFunc(q.Trials, func(other host.Trial) bool { return reflect.DeepEqual(t, other) })
		if trialOf[i] < 0 {
			trialOf[i] = len(q.Trials)
			q.Trials = append(q.Trials, t)
		}
	}
	denials = make([]string, len(requests))
	if len(q.Files) == 0 {
		return nil, denials, nil
	}
	ctx, stop := context.WithTimeout(ctx, p.Timeout)
	defer stop()
	facts, err := h.Look(ctx, q)
	for i, n := range trialOf {
		if n < len(facts.Trials) && facts.Trials[n].Status == host.TrialDenied {
			denials[i] = strings.TrimSpace(facts.Trials[n].Said)
		}
	}
	return facts.Files, denials, err
}

// TLSFiles describes a client's TLS files. It has no key.
type TLSFiles struct {
	Newest    string // the file that has changed last
	ChangedAt time.Time
	// Chain and CAs are the certificates in its certificate file and in its CA file. Only a rejected client has them.
	Chain, CAs []*x509.Certificate
}

// DescribeFiles describes the files that a request names.
func DescribeFiles(r Request, files map[string]host.File, outcome Outcome) (d TLSFiles) {
	for _, name := range []string{r.CA, r.Cert, r.Key} {
		if changed := files[name].Changed; changed.After(d.ChangedAt) {
			d.Newest = name
			d.ChangedAt = changed
		}
	}
	if outcome == Rejected {
		d.Chain = certs.All(files[r.Cert].Content)
		d.CAs = certs.All(files[r.CA].Content)
	}
	return d
}

// fileProblem says why the client cannot use its own TLS files, or returns "". If the host has none of
// them, the client may see them in a container or a private mount.
func fileProblem(r Request, files map[string]host.File) string {
	names := []string{r.CA, r.Cert, r.Key}
	if !r.UsesTLS() || r.Anonymous || !slices.ContainsFunc(names, func(name string) bool { return files[name].Exists }) {
		return ""
	}
	for _, name := range names {
		f, read := files[name]
		isCredential := strings.HasPrefix(name, "/run/credentials/") // systemd may mount it for the unit alone
		if read && !f.Exists && f.Problem == "" && !isCredential {
			return name + " does not exist"
		}
	}
	key := cmp.Or(r.Key, r.Cert)
	lacks := func(name, kind string) bool {
		f := files[name]
		return f.Exists && f.Problem == "" && !hasPEMBlock(f.Content, kind)
	}
	_, err := tls.X509KeyPair(files[r.Cert].Content, files[key].Content)
	switch {
	case lacks(r.CA, "CERTIFICATE"):
		return r.CA + " has no certificate"
	case lacks(r.Cert, "CERTIFICATE"):
		return r.Cert + " has no certificate"
	case lacks(key, "PRIVATE KEY"):
		return key + " has no private key"
	case err != nil && strings.Contains(err.Error(), "does not match public key"):
		return key + " is not the key of " + r.Cert
	}
	return "" // a format that only Go cannot load may work for the client
}

func hasPEMBlock(content []byte, kind string) bool {
	for block, rest := pem.Decode(content); block != nil; block, rest = pem.Decode(rest) {
		if strings.HasSuffix(block.Type, kind) {
			return true
		}
	}
	return false
}

// tlsConfig returns the configuration for a request, or nil without TLS. If the client's files
// cannot be used, it returns the Prober's own, and unknown says why.
func (p *Prober) tlsConfig(r Request, files map[string]host.File) (config *tls.Config, unknown, err error) {
	if !r.UsesTLS() {
		return nil, nil, nil
	}
	config, unknown = clientConfig(r, files)
	if anonymous := r.Anonymous || unknown != nil; anonymous || r.CA == "" {
		own, err := p.Own()
		switch {
		case err != nil && anonymous:
			return nil, nil, cmp.Or(unknown, ErrNeedsRoot)
		case anonymous:
			config = own.Clone()
		case err == nil: // the host's system CAs are unknown, and a password goes only to a verified member
			config.RootCAs = own.RootCAs
		}
	}
	if config.ServerName, _, err = net.SplitHostPort(r.Address()); r.API == GRPC {
		config.NextProtos = []string{"h2"}
	}
	if r.SkipsName {
		verifyOnlyIssuer(config)
	}
	return config, unknown, err
}

// verifyOnlyIssuer makes a configuration accept a certificate of its CAs, whichever host that is for.
func verifyOnlyIssuer(config *tls.Config) {
	config.InsecureSkipVerify = true
	config.VerifyConnection = func(state tls.ConnectionState) error {
		options := x509.VerifyOptions{Roots: config.RootCAs, Intermediates: x509.NewCertPool()}
		for _, intermediate := range state.PeerCertificates[1:] {
			options.Intermediates.AddCert(intermediate)
		}
		if config.Time != nil {
			options.CurrentTime = config.Time()
		}
		if _, err := state.PeerCertificates[0].Verify(options); err != nil {
			return &tls.CertificateVerificationError{UnverifiedCertificates: state.PeerCertificates, Err: err}
		}
		return nil
	}
}

func clientConfig(r Request, files map[string]host.File) (*tls.Config, error) {
	for _, name := range []string{r.CA, r.Cert, r.Key} {
		switch f := files[name]; {
		case name == "":
		case strings.Contains(strings.ToLower(f.Problem), "permission denied"):
			return nil, ErrNeedsRoot
		case f.Problem != "":
			return nil, fmt.Errorf("%s cannot be read: %s", name, f.Problem)
		case !f.Exists: // the client may run in a container, or in another directory
			return nil, fmt.Errorf("%s was not found", name)
		}
	}
	config := &tls.Config{}
	if r.CA != "" {
		if config.RootCAs = x509.NewCertPool(); !config.RootCAs.AppendCertsFromPEM(files[r.CA].Content) {
			return nil, fmt.Errorf("%s has no certificate", r.CA)
		}
	}
	if r.Cert == "" {
		return config, nil
	}
	key := r.Key
	if key == "" { // Patroni accepts both in one file
		key = r.Cert
	}
	pair, err := tls.X509KeyPair(files[r.Cert].Content, files[key].Content)
	if err != nil {
		return nil, fmt.Errorf("%s and its key cannot be loaded: %w", r.Cert, err)
	}
	// Present it even if the member asks for another issuer, so that the member says what is wrong.
	config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &pair, nil }
	return config, nil
}

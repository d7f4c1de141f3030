package rig

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"io/fs"
	"iter"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/pki"
)

// clientName is the common name of the lab's client certificates.
const clientName = "etcdrill-client"

// keepLabCertificate issues the lab's certificate before a script can replace the CA.
func (r *Rig) keepLabCertificate() {
	f := r.followed
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.certificates) > 0 {
		return
	}
	if config, err := ClientTLS(r.PKI()); err == nil { // a layout without TLS has no CA
		f.certificates = []*tls.Certificate{&config.Certificates[0]}
	}
}

// noteAccepted puts a certificate first, because the next process is likely to accept it too.
func (f *followed) noteAccepted(m *knownMember, certificate *tls.Certificate) {
	f.mu.Lock()
	defer f.mu.Unlock()
	m.accepted, m.rejection = certificate, nil
	others := slices.DeleteFunc(slices.Clone(f.certificates), func(c *tls.Certificate) bool { return c == certificate })
	f.certificates = slices.Insert(others, 0, certificate)
}

// clientCertificates yields what the lab can present to a member: the certificates that it has used, those of
// files/pki as it is now, the member's own, and none. It reads files only when it needs them.
func (r *Rig) clientCertificates(ctx context.Context, name string, own []keyPairFiles) iter.Seq[*tls.Certificate] {
	used := func() []*tls.Certificate {
		r.followed.mu.Lock()
		defer r.followed.mu.Unlock()
		return r.followed.certificates
	}
	ofAdminHost := func() []*tls.Certificate { return certificatesFrom(pemFilesIn(r.PKI().Root)) }
	ofMember := func() (all []*tls.Certificate) {
		for _, files := range own {
			if pair, err := r.readKeyPair(ctx, name, files); err == nil {
				all = append(all, pair)
			}
		}
		return append(all, &tls.Certificate{})
	}
	return func(yield func(*tls.Certificate) bool) {
		for _, source := range []func() []*tls.Certificate{used, ofAdminHost, ofMember} {
			for _, certificate := range source() {
				if !yield(certificate) {
					return
				}
			}
		}
	}
}

func (r *Rig) readKeyPair(ctx context.Context, name string, files keyPairFiles) (*tls.Certificate, error) {
	cert, err := r.readFile(ctx, name, files.cert)
	if err != nil {
		return nil, err
	}
	key, err := r.readFile(ctx, name, files.key)
	if err != nil {
		return nil, err
	}
	pair, err := tls.X509KeyPair(cert, key)
	return &pair, err
}

// certificateForOtherCA returns, in PEM, the certificate that the members accept, if a script has given
// them another CA than that of files/pki. ca is nil if files/pki has none that can sign.
func (r *Rig) certificateForOtherCA(ctx context.Context, members []string, ca *pki.CA) (cert, key []byte, isForeign bool) {
	if len(members) == 0 {
		return nil, nil, false
	}
	m := r.followed.member(members[0])
	if m == nil {
		return nil, nil, false
	}
	if ca != nil && (m.trustedPEM == nil || sharesCertificate(m.trustedPEM, ca.CertPEM)) {
		return nil, nil, false
	}
	endpoint, err := r.ClientURL(members[0])
	if err != nil {
		return nil, nil, false
	}
	ctx, stop := context.WithTimeout(ctx, readLimit)
	defer stop()
	accepted, err := r.certificateFor(ctx, endpoint)
	if err != nil {
		return nil, nil, false
	}
	for _, der := range accepted.Certificate {
		cert = append(cert, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})...)
	}
	if der, err := x509.MarshalPKCS8PrivateKey(accepted.PrivateKey); err == nil { // the member may demand none
		key = pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})
	}
	return cert, key, true
}

// sharesCertificate reports whether a bundle has the first certificate of another, which is the one that signs.
func sharesCertificate(bundle, other []byte) bool {
	first, _ := pem.Decode(other)
	for block, rest := pem.Decode(bundle); block != nil && first != nil; block, rest = pem.Decode(rest) {
		if bytes.Equal(block.Bytes, first.Bytes) {
			return true
		}
	}
	return false
}

// pemFiles are certificates and private keys, each in PEM.
type pemFiles struct{ certs, keys [][]byte }

// pemFilesIn reads a directory and all below it, whatever a script has called the files.
func pemFilesIn(dir string) (found pemFiles) {
	_ = filepath.WalkDir(dir, func(path string, _ fs.DirEntry, _ error) error {
		content, _ := os.ReadFile(path) // a directory has none
		for block, rest := pem.Decode(content); block != nil; block, rest = pem.Decode(rest) {
			if block.Type == "CERTIFICATE" {
				found.certs = append(found.certs, pem.EncodeToMemory(block))
			} else if strings.HasSuffix(block.Type, "PRIVATE KEY") {
				found.keys = append(found.keys, pem.EncodeToMemory(block))
			}
		}
		return nil
	})
	return found
}

// certificatesFrom returns a new certificate from each CA that has its key, and then the other key pairs.
func certificatesFrom(files pemFiles) []*tls.Certificate {
	var issued, others []*tls.Certificate
	for _, cert := range files.certs {
		for _, key := range files.keys {
			pair, err := tls.X509KeyPair(cert, key)
			if err != nil {
				continue // it is the key of another certificate
			}
			if client, err := issueClientCertificate(pair); err == nil {
				issued = append(issued, client)
			} else {
				others = append(others, &pair)
			}
			break
		}
	}
	return append(issued, others...)
}

func issueClientCertificate(ca tls.Certificate) (*tls.Certificate, error) {
	if !ca.Leaf.IsCA {
		return nil, errors.New("the certificate is not that of a CA")
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	template := &x509.Certificate{
		Subject:   pkix.Name{CommonName: clientName},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(24 * time.Hour),
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}
	der, err := x509.CreateCertificate(rand.Reader, template, ca.Leaf, key.Public(), ca.PrivateKey)
	if err != nil {
		return nil, err
	}
	return &tls.Certificate{Certificate: [][]byte{der, ca.Leaf.Raw}, PrivateKey: key}, nil // the CA may be an intermediate
}

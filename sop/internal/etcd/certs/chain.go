package certs

import (
	"bytes"
	"crypto"
	"crypto/sha256"
	"crypto/x509"
	"encoding/pem"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/sop/internal/memo"
)

// A company's root CA signs issuing CAs, and those sign the members' certificates. Its files list them
// in any order, and an issuing CA may be in the CA file, in the certificate file, or in both.

// All returns the readable certificates in a PEM file.
func All(file []byte) []*x509.Certificate {
	all, _ := certificatesOf(file)
	return slices.Clone(all)
}

// Each observation reads the same files of the admin host and the members again.
var certificatesOf = memo.ByKey(sha256.Sum256, func(file []byte) (all []*x509.Certificate, _ error) {
	for _, block, rest := cutLeaf(file); block != nil; _, block, rest = cutLeaf(rest) {
		if c, err := Parse(block.Bytes); err == nil {
			all = append(all, c)
		}
	}
	return all, nil
})

// Encode returns certificates as a PEM file.
func Encode(all ...*x509.Certificate) (file []byte) {
	for _, c := range all {
		file = append(file, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Raw})...)
	}
	return file
}

func isRoot(c *x509.Certificate) bool { return bytes.Equal(c.RawIssuer, c.RawSubject) }

func hasIssued(ca, c *x509.Certificate) bool {
	return !isRoot(c) && bytes.Equal(c.RawIssuer, ca.RawSubject) && c.CheckSignatureFrom(ca) == nil
}

// SameIssuer reports whether one CA has issued two certificates. Two CAs may have the same name, so
// signatures decide if the issuer of a is in a bundle, and otherwise the identifiers of the CAs' keys.
func SameIssuer(a, b *x509.Certificate, bundle []byte) bool {
	for _, ca := range All(bundle) {
		if hasIssued(ca, a) {
			return hasIssued(ca, b)
		}
	}
	hasKeyIDs := len(a.AuthorityKeyId) > 0 && len(b.AuthorityKeyId) > 0
	if hasKeyIDs && !bytes.Equal(a.AuthorityKeyId, b.AuthorityKeyId) {
		return false
	}
	return bytes.Equal(a.RawIssuer, b.RawIssuer)
}

// pathFrom returns c, its issuer, the issuer of that, and so on, as far as they are among some certificates.
func pathFrom(c *x509.Certificate, among []*x509.Certificate) []*x509.Certificate {
	path := []*x509.Certificate{c}
	for {
		next := slices.IndexFunc(among, func(ca *x509.Certificate) bool {
			return !slices.ContainsFunc(path, ca.Equal) && hasIssued(ca, path[len(path)-1])
		})
		if next < 0 {
			return path
		}
		path = append(path, among[next])
	}
}

// Lineage returns a CA, and the CAs above it in a bundle.
func Lineage(ca, bundle []byte) []*x509.Certificate {
	c := Leaf(ca)
	if c == nil {
		return nil
	}
	return pathFrom(c, All(bundle))
}

// MissingIssuer names the CA that a bundle lacks on the way from a CA to its root, or returns "".
func MissingIssuer(ca, bundle []byte) string {
	lineage := Lineage(ca, bundle)
	if len(lineage) == 0 || slices.ContainsFunc(lineage, isRoot) {
		return ""
	}
	return lineage[len(lineage)-1].Issuer.String()
}

// IssuingCA returns the CA at the lower end of the chain that a bundle's first certificate belongs to. Of
// several, it takes the one that expires last. It passes over those that have expired.
func IssuingCA(bundle []byte, now time.Time) []byte {
	all := All(bundle)
	if len(all) == 0 {
		return nil
	}
	ca, others := all[0], all[1:]
	for {
		below := slices.DeleteFunc(slices.Clone(others), func(c *x509.Certificate) bool {
			return !c.IsCA || c.NotAfter.Before(now) || !hasIssued(ca, c)
		})
		if len(below) == 0 {
			return Encode(ca)
		}
		ca = slices.MaxFunc(below, func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) })
		others = slices.DeleteFunc(others, ca.Equal)
	}
}

// Chain returns a certificate file as etcd has to present it: the certificate for key, followed by the
// issuing CAs above it. Those that the file lacks are taken from authorities, so that it is enough to trust
// the root. A file that needs no change is returned as it is. If key is nil, the first certificate that is
// no CA counts.
func Chain(file []byte, key crypto.PublicKey, authorities []byte) []byte {
	own, known := All(file), All(authorities)
	at := slices.IndexFunc(own, func(c *x509.Certificate) bool { return HasKey(c, key) })
	if at < 0 {
		at = slices.IndexFunc(own, func(c *x509.Certificate) bool { return !c.IsCA })
	}
	hasIssuingCA := slices.ContainsFunc(known, func(c *x509.Certificate) bool { return c.IsCA && !isRoot(c) })
	if at < 0 || len(own) == 1 && !hasIssuingCA {
		return file
	}
	chain := pathFrom(own[at], slices.Concat(own, known))
	if top := len(chain) - 1; !slices.ContainsFunc(own, chain[top].Equal) {
		chain = chain[:top]
	}
	for _, c := range own {
		if !slices.ContainsFunc(chain, c.Equal) {
			chain = append(chain, c)
		}
	}
	if slices.EqualFunc(chain, own, (*x509.Certificate).Equal) {
		return file
	}
	return Encode(chain...)
}

// ReplaceLeaf replaces the first certificate in a PEM file. The rest of its chain is kept, unless the new
// certificate comes with a chain of its own. A key in the file is always kept.
func ReplaceLeaf(file, leaf []byte) []byte {
	before, _, after := cutLeaf(file)
	for len(All(leaf)) > 1 {
		between, block, rest := cutLeaf(after)
		if block == nil {
			break
		}
		after = slices.Concat(between, rest)
	}
	return slices.Concat(before, leaf, after)
}

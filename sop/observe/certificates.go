package observe

import (
	"context"
	"crypto"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/certs"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/observe/ask"
	"github.com/etcdrill/etcdrill/sop/pki"
	"github.com/etcdrill/etcdrill/sop/state/statedir"
	"github.com/etcdrill/etcdrill/sop/view"
)

// observeCerts completes an observation with the members' pairs. Their names and paths are
// known only once the hosts have answered.
//
// A private key that is not in files/pki is read only by a command that has to know whether
// it matches its certificate, and only its public key is kept.
func (s *Observer) observeCerts(ctx context.Context, v *view.View, scope view.Scope, last view.View) {
	a := &v.Admin
	a.Issued, a.KeySums, a.Unusable, a.IssuedAt = maps.Clone(a.Issued), maps.Clone(a.KeySums), maps.Clone(a.Unusable), maps.Clone(a.IssuedAt)
	v.PublicKeys = last.PublicKeys
	for i, h := range v.Hosts {
		if ask.IsOnlyClient(*v, h.Name, scope, last) {
			continue
		}
		var q host.Question
		pairs := view.PlannedPairs(*v, h.Name)
		for _, p := range pairs {
			if p.StoredCert(*v) == nil {
				s.readIssuedCerts(a, p.FileName(*v))
			}
			q.Files, q.Sums = append(q.Files, p.Cert), append(q.Sums, p.Key)
		}
		if !h.Reachable() || !scopeIncludes(scope, h.Name, false) {
			continue
		}
		q = member.Extend(&h.LastQuestion, q)
		certFiles := q.Files
		// A path that was edited under a running member may name another certificate's key.
		wasEdited := scope.ProbesLinks && v.ChangedSinceStart(h.Name, v.LayoutOn(h.Name).Conf)
		isGiven := a.External && !v.HasOwnTLSFiles(h.Name) && scope.PeerPorts
		needsKeys := v.Recovering || v.IsRebuilt(h.Name) || scope.ServedCerts || wasEdited || isGiven
		var keys []string
		for _, p := range pairs {
			sum := h.Facts.Sums[p.Key]
			if _, known := view.PublicKeyOf(*v, sum); (sum != "" || slices.Contains(q.Sums, p.Key)) && !known && needsKeys {
				keys = append(keys, p.Key)
			}
		}
		if member.Extend(&q, host.Question{Files: keys}); len(q.Files)+len(q.Sums) == 0 {
			continue
		}
		facts, err := s.QueryHost(ctx, *v, h.Name, q)
		if err != nil {
			v.Hosts[i] = failedHost(h, err)
			continue
		}
		for _, file := range certFiles {
			h.Facts.Files = view.MergeFacts(h.Facts.Files, map[string]host.File{file: facts.Files[file]})
		}
		for _, file := range keys {
			var public crypto.PublicKey // nil for a damaged key
			if key, err := certs.ParseKey(facts.Files[file].Content); err == nil {
				public = key.Public()
			}
			v.PublicKeys = view.MergeFacts(v.PublicKeys, map[string]crypto.PublicKey{fmt.Sprintf("%x", sha256.Sum256(facts.Files[file].Content)): public})
		}
		h.Facts.Sums = view.MergeFacts(h.Facts.Sums, facts.Sums)
		v.Hosts[i] = h
	}
}

// addCertQueries adds the pairs that the last observation found to q, which saves a round trip.
func addCertQueries(q *host.Question, name string, last view.View) {
	if last.HostOrZero(name).Facts.Clock.IsZero() {
		return
	}
	for _, p := range view.PlannedPairs(last, name) {
		member.Extend(q, host.Question{Files: []string{p.Cert}, Sums: []string{p.Key}})
	}
}

func (s *Observer) readIssuedCerts(a *view.AdminView, name string) {
	p, err := pki.DirAt(s.PKI).LoadPair(name)
	file, unreadable := p.CertPEM, err
	if err != nil { // a supplied certificate may have no key here
		file, unreadable = os.ReadFile(pki.DirAt(s.PKI).CertPath(name))
	}
	if unreadable == nil {
		a.CertFiles = view.MergeFacts(a.CertFiles, map[string][]byte{name: file})
	}
	if errors.Is(err, fs.ErrNotExist) {
		return
	}
	if err == nil {
		p.CertPEM = certs.Chain(p.CertPEM, nil, a.CACert)
		// A run that was interrupted between writing the key and the certificate leaves a
		// mismatched pair.
		err = p.Matches()
	}
	if err != nil {
		a.Unusable[name] = err.Error()
		return
	}
	a.Issued[name] = p.CertPEM
	sum := sha256.Sum256(p.KeyPEM)
	a.KeySums[name] = hex.EncodeToString(sum[:])
	if st, err := os.Stat(pki.DirAt(s.PKI).CertPath(name)); err == nil {
		a.IssuedAt[name] = st.ModTime()
	}
}

// issuedCertNames returns the names of the members for which certificates were issued.
func (s *Observer) issuedCertNames() []string {
	paths := statedir.GlobIn(filepath.Dir(pki.DirAt(s.PKI).CertPath("")), "*.crt")
	for i, p := range paths {
		paths[i] = strings.TrimSuffix(filepath.Base(p), ".crt")
	}
	return paths
}

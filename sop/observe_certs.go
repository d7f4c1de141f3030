package sop

import (
	"context"
	"crypto"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/certs"
	"github.com/etcdrill/etcdrill/sop/internal/member"
)

// observeCerts completes an observation with the members' pairs. Their names and paths are
// known only once the hosts have answered.
//
// A private key that is not in files/pki is read only by a procedure that has to know whether
// it matches its certificate, and only its public key is kept.
func (s *Site) observeCerts(ctx context.Context, v *View, scope Scope, last View) {
	a := &v.Admin
	a.Issued, a.KeySums, a.Unusable, a.IssuedAt = maps.Clone(a.Issued), maps.Clone(a.KeySums), maps.Clone(a.Unusable), maps.Clone(a.IssuedAt)
	v.publicKeys = last.publicKeys
	for i, h := range v.Hosts {
		if onlyClient(*v, h.Name, scope, last) {
			continue
		}
		var q host.Question
		pairs := plannedPairs(*v, h.Name)
		for _, p := range pairs {
			if p.stored(*v) == nil {
				s.readIssued(a, p.name(*v))
			}
			q.Files, q.Sums = append(q.Files, p.cert), append(q.Sums, p.key)
		}
		if !h.Reachable() || !scope.looksAt(h.Name, false) {
			continue
		}
		q = member.Extend(&h.asked, q)
		certFiles := q.Files
		var keys []string
		for _, p := range pairs {
			sum := h.Facts.Sums[p.key]
			if _, known := publicKeyOf(*v, sum); (sum != "" || slices.Contains(q.Sums, p.key)) && !known && (v.recovering || scope.Serving || a.External && !keepsIdentity(*v, h.Name) && scope.Reach) {
				keys = append(keys, p.key)
			}
		}
		if member.Extend(&q, host.Question{Files: keys}); len(q.Files)+len(q.Sums) == 0 {
			continue
		}
		facts, err := s.askHost(ctx, *v, h.Name, q)
		if err != nil {
			v.Hosts[i] = HostView{Name: h.Name, Taken: h.Taken, Problem: err.Error(), found: h.found}
			continue
		}
		for _, file := range certFiles {
			h.Facts.Files = kept(h.Facts.Files, map[string]host.File{file: facts.Files[file]})
		}
		for _, file := range keys {
			var public crypto.PublicKey // nil for a damaged key
			if key, err := certs.ParseKey(facts.Files[file].Content); err == nil {
				public = key.Public()
			}
			v.publicKeys = kept(v.publicKeys, map[string]crypto.PublicKey{fmt.Sprintf("%x", sha256.Sum256(facts.Files[file].Content)): public})
		}
		h.Facts.Sums = kept(h.Facts.Sums, facts.Sums)
		v.Hosts[i] = h
	}
}

// askCerts adds the pairs that the last observation found to q, which saves a round trip.
func askCerts(q *host.Question, name string, last View) {
	if last.hostView(name).Facts.Clock.IsZero() {
		return
	}
	for _, p := range plannedPairs(last, name) {
		member.Extend(q, host.Question{Files: []string{p.cert}, Sums: []string{p.key}})
	}
}

// publicKeyOf returns the public key of the key file with a SHA-256 sum.
func publicKeyOf(v View, sum string) (key crypto.PublicKey, known bool) {
	for name, stored := range v.Admin.KeySums {
		if stored == sum {
			if c := certs.Leaf(v.Admin.Issued[name]); c != nil {
				return c.PublicKey, true
			}
		}
	}
	key, known = v.publicKeys[sum]
	return key, known
}

// askHost sends a host one more question.
func (s *Site) askHost(ctx context.Context, v View, name string, q host.Question) (host.Facts, error) {
	h, err := s.host(v.Spec(name))
	if err != nil {
		return host.Facts{}, err
	}
	ctx, stop := context.WithTimeout(ctx, s.Deadlines[Inspecting])
	defer stop()
	return h.Look(ctx, q)
}

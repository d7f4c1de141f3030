package perform

import (
	"cmp"
	"context"
	"crypto"
	"fmt"
	"os"
	"slices"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/certs"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/rules"
	"github.com/etcdrill/etcdrill/sop/view"
)

// The rule for certificates. A new certificate matches the key that is on its host at that moment. It has
// the issuer of the present one, and keeps the names and usages that are in use (guard.SameCertificate). A
// new key is judged by the certificate that will follow it, so that no pair is left half replaced.
//
// The rule goes by the path and the bytes of a write, whichever action makes it.

// A CertRule applies the rule to one action, or to the actions of one batch.
type CertRule struct {
	Site    *observe.Observer
	Purpose plan.CertPurpose
	Waived  []string
	Planned []plan.Act        // all actions of the plan, or of the rollback
	Unsent  map[string][]byte // by path: the files that it has admitted, and that are not on the host yet
}

// Admit returns a Refusal if an action must not be sent to a host. Otherwise it returns the View with
// the certificates that it has read there.
func (c *CertRule) Admit(ctx context.Context, v view.View, name string, a host.Act) (view.View, error) {
	path := pathWrittenBy(a)
	for _, r := range pairsWithFile(v, name, path) {
		content, err := contentWrittenBy(a)
		if err != nil {
			return v, err
		}
		for _, file := range []string{r.Pair.Cert, r.Pair.Key} {
			if rules.IsSameFile(v, name, file, path) {
				c.Unsent[file] = content
			}
		}
		if v, err = c.CheckPair(ctx, v, r); err != nil {
			return v, err
		}
	}
	return v, nil
}

// CheckPair checks a pair of which c.unsent has at least one file.
func (c *CertRule) CheckPair(ctx context.Context, v view.View, r guard.CertReplacement) (view.View, error) {
	p := r.Pair
	cert, replacesCert := c.nextCert(v, p)
	key, replacesKey := c.Unsent[p.Key]
	isInUse := r.IsClient || v.HasOwnTLSFiles(p.Host)
	if !replacesCert && !isInUse {
		return v, nil // a key without a certificate, for a member that does not exist yet
	}
	var onHost host.Facts
	if isInUse || !replacesKey {
		var err error
		onHost, err = c.Site.QueryHost(ctx, v, p.Host, host.Question{Files: slices.Compact([]string{p.Cert, p.Key})})
		if err != nil {
			return v, fmt.Errorf("read %s and its key on %s: %w", p.Cert, p.Host, err)
		}
		v = view.WithFile(v, p.Host, p.Cert, onHost.Files[p.Cert])
	}
	if !replacesCert {
		cert = p.CertOnHost(v)
	}
	if !replacesKey {
		key = onHost.Files[p.Key].Content
	}
	public := PublicKeyIn(key)
	old := certs.Leaf(p.CertOnHost(v))
	keyStaysUnknown := public == nil && PublicKeyIn(onHost.Files[p.Key].Content) == nil
	if r.IsClient && old != nil && keyStaysUnknown {
		public = old.PublicKey // a client may have an encrypted key
	}
	r.New = certs.Leaf(cert)
	if !certs.HasKey(r.New, public) {
		return v, refuseMismatch(v, p)
	}
	r.Purpose, r.IsSupplied = c.Purpose, step.WasSupplied(v, p, r.New)
	same := guard.SameCertificate(func(view.View) guard.CertReplacement { return r })
	if why := plan.UnwaivedError(same, same.Holds(v), c.Waived); why != nil {
		return v, plan.AsRefusal(v, same, why)
	}
	return v, nil
}

// nextCert returns the certificate that is being written for a pair, or that is planned to follow its key.
func (c *CertRule) nextCert(v view.View, p view.KeyPair) (cert []byte, isReplaced bool) {
	if cert, isReplaced = c.Unsent[p.Cert]; isReplaced {
		return cert, true
	}
	for _, a := range c.Planned {
		_, isPlain := a.(plan.On)
		if plan.HostOfAct(a) != p.Host || !isPlain && plan.TLSFileOf(a, v) == "" {
			continue
		}
		resolved, err := ResolveHostAction(c.Site, a, v)
		if err != nil || !rules.IsSameFile(v, p.Host, p.Cert, pathWrittenBy(resolved)) {
			continue
		}
		cert, err = contentWrittenBy(resolved)
		return cert, err == nil
	}
	return nil, false
}

// PublicKeyIn returns nil if a file has no private key that can be read.
func PublicKeyIn(file []byte) crypto.PublicKey {
	key, err := certs.ParseKey(file)
	if err != nil {
		return nil
	}
	return key.Public()
}

func refuseMismatch(v view.View, p view.KeyPair) error {
	return plan.AsRefusal(v, plan.Safeguard{Name: safeguard.OwnKey}, &plan.Refusal{
		Host:   p.Host,
		Found:  fmt.Sprintf("%s on %s would not match the key in %s", p.Cert, p.Host, p.Key),
		Needed: "a certificate for the key that is on the host",
		Hint:   advice.Say("find out whether something else has replaced these files, then run the same command again"),
		Show:   advice.StatusAsRoot(),
	})
}

// pairsWithFile returns the pairs of the member and of the known clients on a host that a file is part of.
func pairsWithFile(v view.View, name, path string) (all []guard.CertReplacement) {
	if path == "" {
		return nil
	}
	for _, p := range view.PlannedPairs(v, name) {
		all = append(all, guard.CertReplacement{Pair: p})
	}
	h := v.HostOrZero(name)
	for _, file := range plan.ClientTLSConfigs(h) {
		client, _ := plan.ClientTLSOf(h, file)
		isListed := slices.ContainsFunc(all, func(r guard.CertReplacement) bool { return r.Pair.Cert == client.Cert })
		if client.Cert != "" && !isListed {
			pair := view.KeyPair{Host: name, Cert: client.Cert, Key: cmp.Or(client.Key, client.Cert)}
			all = append(all, guard.CertReplacement{Pair: pair, IsClient: true})
		}
	}
	return slices.DeleteFunc(all, func(r guard.CertReplacement) bool {
		return !rules.IsSameFile(v, name, r.Pair.Cert, path) && !rules.IsSameFile(v, name, r.Pair.Key, path)
	})
}

func pathWrittenBy(a host.Act) string {
	switch a := a.(type) {
	case host.WriteFile:
		return a.Path
	case host.PutFile:
		return a.Path
	}
	return ""
}

func contentWrittenBy(a host.Act) ([]byte, error) {
	if put, isSent := a.(host.PutFile); isSent {
		return os.ReadFile(put.From)
	}
	w, _ := a.(host.WriteFile)
	return w.Content, nil
}

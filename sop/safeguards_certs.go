package sop

import (
	"cmp"
	"fmt"
	"time"

	"github.com/etcdrill/etcdrill/sop/pki"
)

// certificatesLast is the minimum remaining validity of the members' certificates. If they are
// issued for less than twice that, halfLife applies instead.
const certificatesLast = 30 * 24 * time.Hour

// halfLife is half the validity period of issued certificates.
func (v View) halfLife() time.Duration { return cmp.Or(v.Wanted.CertValidity, pki.DefaultValidity) / 2 }

// certificates requires that each voter's certificate is signed by a CA in its host's CA file,
// names that host, and does not expire soon.
func certificates() Safeguard { return certificatesFor(certificatesLast) }

// certificatesFor is certificates with a given minimum remaining validity.
func certificatesFor(left time.Duration) Safeguard {
	return waivable(Safeguard{Name: "certificates", Show: "openssl x509 -in /etc/etcd/server.crt -noout -text",
		Holds: func(v View) error {
			var all refusals
			var hidden error
			if !v.layout(anyHost).TLS {
				return nil
			}
			for _, m := range v.Voters() {
				name := v.HostOf(m)
				h, ok := v.Host(name)
				if !ok || !h.Reachable() {
					continue
				}
				caFile := v.layout(name).CA
				for _, p := range managedPairs(v, name) {
					hidden = cmp.Or(hiddenIn(name, h.Facts, p.cert, caFile), hidden)
					crt, ca := h.Facts.Files[p.cert], h.Facts.Files[caFile]
					if !crt.Exists || crt.Problem != "" || ca.Problem != "" {
						continue // configured differently, or unreadable
					}
					if err := p.check(v, crt.Content, ca.Content, min(left, v.halfLife())); err != nil {
						hint := fmt.Sprintf("compare %s and %s on this host with those of the other members, "+
							"and correct them before etcd restarts: with the wrong files the member may not rejoin", caFile, p.cert)
						if p.check(v, crt.Content, ca.Content, 0) == nil {
							hint = "renew the certificate: rotateCerts"
						}
						all = append(all, &Refusal{Host: name, Found: err.Error(), Needed: "a certificate that is signed by the cluster's " +
							"CA and does not expire soon", Hint: hint})
					}
				}
			}
			return all.or(hidden)
		}})
}

// sameCA requires that the CA in files/pki is the one that the members use. With a second CA,
// every new member would be rejected.
func sameCA() Safeguard {
	return Safeguard{Name: "ca", Show: "openssl x509 -in files/pki/ca/ca.crt -noout -fingerprint -sha256",
		Holds: func(v View) error {
			switch {
			case !v.layout(anyHost).TLS:
				return nil
			case v.Admin.CAProblem != "":
				return &Refusal{Found: v.Admin.CAProblem, Needed: "the cluster's CA in files/pki",
					Hint: "correct the files, or copy files/pki from the admin host that created the cluster"}
			case v.Admin.CA == "":
				return &Refusal{Found: "there is no CA in files/pki next to the inventory", Needed: "the CA that signed the members' certificates",
					Hint: "copy files/pki from the admin host that created the cluster; the members would reject certificates from a new CA"}
			}
			var hidden error
			for _, m := range v.Voters() {
				switch err := sameCAOn(v, v.HostOf(m)); {
				case isHidden(err):
					hidden = err
				case err != nil:
					return err
				}
			}
			return hidden
		}}
}

// sameCAOn compares the CA on a host, if it is readable, with the one in files/pki.
func sameCAOn(v View, name string) error {
	h, _ := v.Host(name)
	f := h.Facts.Files[v.layout(name).CA]
	if err := v.hiddenOn(name, v.layout(name).CA); err != nil {
		return err
	}
	if !f.Exists || f.Problem != "" {
		return nil
	}
	// The host may trust other CAs too, for example during a CA rotation.
	if !pki.HoldsCerts(f.Content, v.Admin.Signer) {
		return &Refusal{Host: name, Found: "the member does not trust the CA in files/pki", Needed: "the same CA on all members and in files/pki", Hint: "copy files/pki from the admin host that created the cluster"}
	}
	return nil
}

package rig

import (
	"fmt"
	"strings"
)

// CheckMayHaveRealData refuses to put a user's snapshot into a twin that other users of this machine could read. They
// can connect to the members of a loopback lab, and the manual has the password of every lab.
func (t *Twin) CheckMayHaveRealData(kind string) error {
	if kind != LoopbackLab || t.requiresClientCerts() {
		return nil
	}
	return fmt.Errorf("%w: every user of this machine could read the snapshot's keys from a loopback lab, because "+
		"these members require no client certificate; use a lab with namespaces (lab:doctor says how), or no snapshot", ErrLab)
}

// ServesPlainText reports whether a member has a client URL without TLS. No certificate then keeps a client of the
// twin from using the real member at that address.
func (t *Twin) ServesPlainText() bool {
	if t.Captured == nil {
		return t.Layout.Name != "" && !t.Layout.TLS()
	}
	for _, h := range t.Captured.Hosts {
		if h.Installation != nil && strings.HasPrefix(h.Installation.ClientURL, "http://") {
			return true
		}
	}
	return false
}

func (t *Twin) requiresClientCerts() bool {
	if t.Captured == nil {
		return t.Layout.Name == "" // Pigsty's members do
	}
	for _, h := range t.Captured.Hosts {
		in := h.Installation
		if in == nil {
			continue
		}
		urls := []string{in.ClientURL, in.PeerURL}
		for _, name := range []string{"listen-client-urls", "listen-client-http-urls"} {
			urls = append(urls, in.Settings[name], in.RunningSettings[name])
		}
		if in.NoClientCA || in.NoPeerCA || strings.Contains(strings.Join(urls, ","), "http://") {
			return false
		}
	}
	return true
}

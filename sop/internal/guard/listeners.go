package guard

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/settings"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A trial start does not use the member's URLs, so these checks read them instead.

type listener struct {
	view.Listener
	tlsPrefix string // of the settings for its certificate
}

// isProven reports whether the running process is known to have started with a setting as c has it.
func isProven(v view.View, name string, c settings.Config, key string) bool {
	value, known := view.StartSetting(v, name, key)
	return known && value == c.Values[key]
}

func listenersOf(v view.View, name string, c settings.Config) []listener {
	return []listener{{v.ClientListener(name, c), ""}, {v.PeerListener(name, c), "peer-"}}
}

func (l listener) needsTLSFiles(c settings.Config) bool {
	return strings.Contains(l.String(), "https://") && c.Values[l.tlsPrefix+"auto-tls"] != "true"
}

// CheckListenersOpen refuses an https URL without a certificate and its key, a new address that the
// host does not have, and two URLs that need the same port.
func CheckListenersOpen(v view.View, name string, c settings.Config) error {
	isForeign := func(url string) bool { return view.LacksAddress(v, name, url) }
	for _, l := range listenersOf(v, name, c) {
		for _, key := range []string{l.tlsPrefix + "cert-file", l.tlsPrefix + "key-file"} {
			if l.needsTLSFiles(c) && c.Values[key] == "" {
				return &plan.Refusal{
					Host:   name,
					Found:  fmt.Sprintf("etcd would not start with %s and no %s", l, key),
					Needed: "a certificate and a key for each https URL",
					Hint: advice.Say("correct the member's settings, or etcd_scheme in the inventory; " +
						"to convert a cluster from HTTP to TLS, see docs/tasks/turn-on-tls.md"),
				}
			}
		}
		if i := slices.IndexFunc(l.URLs, isForeign); i >= 0 && !isProven(v, name, c, l.Key) {
			return l.refusal(name, fmt.Sprintf("etcd would not start with %s: the host does not have the address %s",
				l, view.HostOfURL(l.URLs[i])))
		}
	}
	all := view.ListenAddresses(c)
	for i, a := range all {
		j := slices.IndexFunc(all[:i], a.Overlaps)
		if j < 0 {
			continue
		}
		worksNow := isProven(v, name, c, a.Key) && isProven(v, name, c, all[j].Key)
		if !worksNow {
			return &plan.Refusal{
				Host:   name,
				Needed: "listen URLs that do not overlap",
				Hint:   advice.Say("correct " + a.Key + ", then run the same command again"),
				Found: fmt.Sprintf("etcd would not start with %s in %s: %s in %s needs the same port",
					a.URL, a.Key, all[j].URL, all[j].Key),
			}
		}
	}
	return nil
}

// checkListenersReachable refuses new settings with which a member that answers would no longer be
// found, or would no longer accept the certificates of the others.
func checkListenersReachable(v view.View, name string, c settings.Config) error {
	if _, err := (member.Installation{Next: c}).Configured(); err != nil || !view.MemberStateOn(v, name).Alive {
		return nil // unit-configuration reports the error
	}
	for _, l := range listenersOf(v, name, c) {
		ca := l.tlsPrefix + "trusted-ca-file"
		verifiesOthers := l.needsTLSFiles(c) && (l.tlsPrefix != "" || c.Values["client-cert-auth"] == "true")
		if verifiesOthers && c.Values[ca] == "" && !isProven(v, name, c, ca) {
			return &plan.Refusal{Host: name, Found: "without " + ca + ", etcd would trust only the system's CAs",
				Needed: "a member that trusts the cluster's CA",
				Hint:   advice.Say("set " + ca + " on " + name + ", then run the same command again; the member is still running")}
		}
		if !l.KeepsServing(v) {
			return l.refusal(name, fmt.Sprintf("with %s, etcd would no longer answer at %s", l, l.Expected))
		}
	}
	return nil
}

func (l listener) refusal(name, found string) error {
	return &plan.Refusal{Host: name, Found: found, Needed: "a listener for " + l.Expected,
		Hint: advice.Say("correct " + l.Key + " on " + name + ", then run the same command again; the member is still running")}
}

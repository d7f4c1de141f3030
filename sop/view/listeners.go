package view

import (
	"maps"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/settings"
)

// A Listener is the client side or the peer side of a member's next start.
type Listener struct {
	Key      string // listen-client-urls or listen-peer-urls
	URLs     []string
	Expected string // where the others connect

	host  string
	value string // of the setting; empty for etcd's default
}

const listenClientURLs = "listen-client-urls"

// ClientListener returns where the member on a host would listen for clients with some settings.
func (v View) ClientListener(name string, c settings.Config) Listener {
	return newListener(name, c, listenClientURLs, "http://localhost:2379", v.ClientURL(name))
}

// PeerListener is ClientListener for the other members.
func (v View) PeerListener(name string, c settings.Config) Listener {
	return newListener(name, c, "listen-peer-urls", "http://localhost:2380", v.PeerURL(name))
}

func newListener(name string, c settings.Config, key, etcdDefault, expected string) Listener {
	l := Listener{Key: key, URLs: textfmt.Items(c.Values[key]), Expected: expected, host: name, value: c.Values[key]}
	if len(l.URLs) == 0 {
		l.URLs = []string{etcdDefault}
	}
	return l
}

// String returns the setting and its value.
func (l Listener) String() string { return l.Key + " " + strings.Join(l.URLs, ",") }

// KeepsServing reports whether a member that answers at the expected URL would still do so after a
// restart. Either it listens there, or there is evidence that a proxy forwards to where it listens.
func (l Listener) KeepsServing(v View) bool {
	if l.isDirect() {
		return true
	}
	if value, known := StartSetting(v, l.host, l.Key); known {
		return value == l.value
	}
	return l.Key == listenClientURLs && (l.answersOnOtherPort(v) || l.worksForOtherMember(v))
}

// isDirect reports whether a URL has the expected scheme and port, and an address that others can use.
func (l Listener) isDirect() bool {
	want, wantErr := url.Parse(l.Expected)
	return wantErr == nil && slices.ContainsFunc(l.URLs, func(listen string) bool {
		have, err := url.Parse(listen)
		isShared := !IsHostLocal(listen) || IsWildcard(listen) || HostOfURL(listen) == ""
		return err == nil && have.Scheme == want.Scheme && have.Port() == want.Port() && (isShared || IsHostLocal(l.Expected))
	})
}

func (l Listener) answersOnOtherPort(v View) bool {
	return slices.ContainsFunc(member.UnadvertisedURLs(InstallationOn(v, l.host).Next.Values), func(listen string) bool {
		reply := v.HostOrZero(l.host).Facts.HTTP[listen+member.VersionPage]
		demandsCertificate := HostFailedWith(reply.Problem, FailedTLSAlert)
		return slices.Contains(l.URLs, listen) && (reply.Status == 200 || demandsCertificate)
	})
}

// worksForOtherMember reports whether a member has started with the same URLs, and answers at its expected one.
func (l Listener) worksForOtherMember(v View) bool {
	return l.value != "" && slices.ContainsFunc(v.LivingVoters(), func(m Member) bool {
		other := v.HostOf(m)
		value, known := StartSetting(v, other, l.Key)
		return known && v.reportAtURL(v.ClientURL(other)).MemberID == m.ID &&
			member.ReplaceWord(value, HostOfURL(v.ClientURL(other)), HostOfURL(l.Expected)) == l.value
	})
}

// MayBeProxied reports whether a member answers, the URLs that it listens on now are unknown, and no
// member is configured to listen at its client URL.
func (v View) MayBeProxied(s MemberState) bool {
	_, known := StartSetting(v, s.Host, listenClientURLs)
	return s.Alive && !known && !slices.ContainsFunc(v.LivingVoters(), func(m Member) bool {
		return v.ClientListener(v.HostOf(m), InstallationOn(v, v.HostOf(m)).Next).isDirect()
	})
}

// StartSetting returns the value of a setting that the running etcd on a host has started with.
func StartSetting(v View, name, key string) (value string, known bool) {
	in := InstallationOn(v, name)
	isEdited := v.IsNewerThanProcess(name, in.Conf)
	if in.Running == nil {
		return in.Next.Values[key], v.HostOrZero(name).Reachable() && !isEdited
	}
	// Of an edited file, these are the settings in its kept copy. That may have been made after the edit.
	isLateCopy := in.Form == config.YAML && isEdited && maps.Equal(in.Running.Values, in.Next.Values)
	return in.Running.Values[key], !isLateCopy
}

// A ListenAddress is one TCP address that etcd binds.
type ListenAddress struct {
	Key, URL string // the setting, and its item
	Host     string
	Port     int
}

// ListenAddresses returns the addresses that some settings make etcd bind exclusively.
func ListenAddresses(c settings.Config) (all []ListenAddress) {
	if c.Values["socket-reuse-port"] == "true" {
		return nil
	}
	for _, key := range []string{"listen-peer-urls", listenClientURLs, "listen-client-http-urls", "listen-metrics-urls"} {
		for _, item := range textfmt.Items(c.Values[key]) {
			u, err := url.Parse(item)
			if err != nil || !strings.HasPrefix(u.Scheme, "http") {
				continue
			}
			if port, _ := strconv.Atoi(u.Port()); port != 0 {
				all = append(all, ListenAddress{key, item, u.Hostname(), port})
			}
		}
	}
	return all
}

// String returns the address and the port.
func (a ListenAddress) String() string { return net.JoinHostPort(a.Host, strconv.Itoa(a.Port)) }

// IsWildcard reports whether it stands for all addresses of the host.
func (a ListenAddress) IsWildcard() bool { return a.Host == "0.0.0.0" || a.Host == "::" }

// HasPortOf reports whether a URL has the same port.
func (a ListenAddress) HasPortOf(other string) bool {
	u, err := url.Parse(other)
	return err == nil && u.Port() == strconv.Itoa(a.Port)
}

// Overlaps reports whether etcd cannot bind both addresses. Within one setting, it merges equal ones.
func (a ListenAddress) Overlaps(b ListenAddress) bool {
	if a.Host == b.Host {
		return a.Port == b.Port && a.Key != b.Key
	}
	return a.Port == b.Port && (a.IsWildcard() || b.IsWildcard())
}

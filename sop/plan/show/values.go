package show

import (
	"cmp"
	"path/filepath"
	"strconv"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/internal/system/shell"
	"github.com/etcdrill/etcdrill/sop/pki"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A Value is one word of a Line.
type Value struct {
	placeholder string                                // stands for it while there is no View
	on          func(v view.View, host string) string // returns "" if it is not known
	isAddress   bool                                  // a command with it connects to the host
}

// Computed returns a Value that only one safeguard needs.
func Computed(placeholder string, on func(v view.View, host string) string) Value {
	return Value{placeholder: placeholder, on: on}
}

// Word returns a Value that is known already, such as the path of a client's file.
func Word(word string) Value {
	return Computed(shell.Quote(word), func(view.View, string) string { return word })
}

// Host is the host that the refusal is about.
func Host() Value {
	return address("HOST", func(_ view.View, host string) string { return host })
}

// ClientURL is where the host's member serves clients.
func ClientURL() Value { return address("HOST:2379", view.View.ClientURL) }

// address returns a Value that is known only for a single host.
func address(placeholder string, on func(view.View, string) string) Value {
	onHost := func(v view.View, host string) string {
		if host == "" {
			return ""
		}
		return on(v, host)
	}
	return Value{placeholder: placeholder, on: onHost, isAddress: true}
}

// ClientPort is the port of ClientURL.
func ClientPort() Value {
	return Computed("CLIENT_PORT", func(v view.View, host string) string {
		return number(member.PortOf(v.ClientURL(cmp.Or(host, view.AnyHost))))
	})
}

// PeerPort is the port on which the host's member serves its peers.
func PeerPort() Value {
	return Computed("PEER_PORT", func(v view.View, host string) string {
		return number(member.PortOf(v.PeerURL(cmp.Or(host, view.AnyHost))))
	})
}

// DataDir is the member's data directory.
func DataDir() Value {
	return Computed("DATA", func(v view.View, host string) string {
		return cmp.Or(v.Spec(host).DataDir, config.DefaultDataDir)
	})
}

// Unit is the systemd unit that runs etcd.
func Unit() Value { return usuallyEtcd(func(l config.Layout) string { return l.Unit }) }

// Binary is the program that the unit runs.
func Binary() Value { return usuallyEtcd(func(l config.Layout) string { return l.Binary }) }

// User is the user that runs etcd.
func User() Value { return ofLayout(func(l config.Layout) string { return l.User }) }

// Conf is the member's configuration file.
func Conf() Value { return ofLayout(func(l config.Layout) string { return l.Conf }) }

// CA is the member's file of trusted CAs.
func CA() Value { return ofLayout(func(l config.Layout) string { return l.CA }) }

// Cert is the member's certificate.
func Cert() Value { return ofLayout(func(l config.Layout) string { return l.Cert }) }

// Key is the member's private key.
func Key() Value { return ofLayout(func(l config.Layout) string { return l.Key }) }

// ofLayout returns a field of the host's layout. Its placeholder is what Pigsty has there.
func ofLayout(field func(config.Layout) string) Value {
	return Computed(field(config.Pigsty()), func(v view.View, host string) string {
		return field(v.LayoutOn(host))
	})
}

// usuallyEtcd is ofLayout for a field whose usual value is typed as "etcd".
func usuallyEtcd(field func(config.Layout) string) Value {
	return Computed("etcd", func(v view.View, host string) string {
		if own := field(v.LayoutOn(host)); own != field(config.Pigsty()) {
			return own
		}
		return "etcd"
	})
}

// PID is the main process of the member's unit.
func PID() Value {
	return Computed("PID", func(v view.View, host string) string {
		return number(view.MemberStateOn(v, host).Unit.PID)
	})
}

// Compacted is the highest revision that a member has compacted. For etcdctl, 0 means the newest revision.
func Compacted() Value {
	return Computed("COMPACTED", func(v view.View, _ string) string {
		var revision int64
		for _, l := range v.Looks {
			revision = max(revision, l.Compacted)
		}
		return strconv.FormatInt(revision, 10)
	})
}

// Inventory is the path of the inventory on the admin host.
func Inventory() Value {
	return Computed("INVENTORY", func(v view.View, _ string) string { return v.Inventory.Path })
}

// PKIDir is the admin host's directory of certificates.
func PKIDir() Value {
	return Computed("files/pki", func(v view.View, _ string) string {
		return cmp.Or(v.Admin.PKIDir.Root, "files/pki")
	})
}

// IssuedCert is the admin host's copy of the member's certificate.
func IssuedCert() Value {
	return Computed("files/pki/etcd/NAME.crt", func(v view.View, host string) string {
		if host == "" {
			return ""
		}
		return pki.DirAt(PKIDir().on(v, host)).CertPath(v.MemberName(host))
	})
}

// StateDir is the admin host's directory of journals and snapshots.
func StateDir() Value {
	return Computed(".etcdrill", func(v view.View, _ string) string {
		return filepath.Join(filepath.Dir(v.Inventory.Path), ".etcdrill")
	})
}

// number returns "" for zero, which means that the number is not known.
func number(n int) string {
	if n == 0 {
		return ""
	}
	return strconv.Itoa(n)
}

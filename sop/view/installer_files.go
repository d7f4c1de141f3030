package view

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/certs"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/varname"
	"github.com/etcdrill/etcdrill/sop/internal/system/shell"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/pki"
)

// Besides the configuration, an installer or a package manager writes certificates, the user and the binary.

// Passwd has the home directories of a host's users.
const Passwd = "/etc/passwd"

// sharesCert reports whether the installer copies the first host's certificate and key to all members.
func sharesCert(v View) bool {
	i, _ := installerOf(v)
	if !i.sharesCert || len(v.Wanted.Hosts) == 0 || !v.LayoutOn(AnyHost).TLS {
		return false
	}
	generates := strings.ToLower(fmt.Sprint(v.Wanted.Hosts[0].Vars["tls_cert_generate"])) // text in an INI file
	return !slices.Contains([]string{"false", "no", "off", "0"}, generates)
}

// SharedCertNames returns the addresses of all present and new members, if the installer would give each of
// them another's certificate.
func SharedCertNames(p KeyPair, v View) (names []string) {
	if p.Role != ServerRole || !sharesCert(v) {
		return nil
	}
	for _, h := range slices.Concat(v.Wanted.Hosts, v.Newcomers) {
		names = append(names, v.AdvertisedAddresses(h.Name)...)
	}
	return slices.Compact(slices.Sorted(slices.Values(names)))
}

// AdvertisedAddresses returns the addresses by which peers and clients know the member on a host.
func (v View) AdvertisedAddresses(name string) []string {
	return []string{HostOfURL(v.PeerURL(name)), HostOfURL(v.ClientURL(name))}
}

// MissingSharedNames returns those of SharedCertNames that a certificate is not valid for.
func MissingSharedNames(p KeyPair, v View, cert []byte) []string {
	c := certs.Leaf(cert)
	return slices.DeleteFunc(SharedCertNames(p, v), func(name string) bool { return c == nil || c.VerifyHostname(name) == nil })
}

// UnsharableCert returns the danger from the certificate on a host, if that is the first of the group.
func (v View) UnsharableCert(name string) []UndoneValue {
	pairs := ConfiguredPairs(v, name)
	if len(pairs) == 0 || !pairs[0].MatchesHost(v, pairs[0].CertOnHost(v)) { // that is a fault today
		return nil
	}
	return CertWithoutNames(v, name, MissingSharedNames(pairs[0], v, pairs[0].CertOnHost(v)))
}

// CertWithoutNames returns the danger from a first host whose certificate lacks the addresses of some members.
func CertWithoutNames(v View, name string, missing []string) []UndoneValue {
	i, _ := installerOf(v)
	if len(missing) == 0 {
		return nil
	}
	fix := "before that, renew the certificates with the names of all members: %s"
	if cert := v.HostOrZero(name).Facts.Files[v.LayoutOn(name).Cert].Content; len(cert) > 0 && !pki.SignedBy(cert, v.Admin.Signer) {
		fix = "before that, have their CA renew the certificates with the names of all members, " +
			"save them in files/pki/etcd, and install them: %s"
	}
	return []UndoneValue{{
		Host:     name,
		Variable: "certificate",
		Text: fmt.Sprintf("the next run of %s would copy the certificate of %s to every member, but it does not "+
			"name %s: peers and clients would reject those members, which can cost the quorum",
			i.playbook, name, strings.Join(missing, ", ")),
		Fix: advice.Say(fix, advice.Run(advice.TargetRotateCerts)),
	}}
}

// MissingCAKey returns the danger that a host lacks the CA's key, if it is the first of the group.
func MissingCAKey(v View, name string) []UndoneValue {
	i, _ := installerOf(v)
	dir := path.Dir(v.LayoutOn(name).CA)
	listing, wasListed := v.HostOrZero(name).Facts.Dirs[dir]
	if !sharesCert(v) || !wasListed || listing.Problem != "" || slices.Contains(listing.Entries, "ca.key") {
		return nil
	}
	key := path.Join(dir, "ca.key")
	return []UndoneValue{{
		Host:     name,
		Variable: "CA key",
		Text: fmt.Sprintf("when %s adds a node or regenerates the certificates, it would create a second CA, "+
			"which the running members reject: the first host, %s, has no %s", i.playbook, name, key),
		Fix: advice.Say("before that, copy the CA's key there, with mode 0600"),
	}}
}

// HomeForUser returns the home directory that the installer gives etcd's user on a host, or "".
func (v View) HomeForUser(name string) string {
	if i, _ := installerOf(v); !i.setsHome {
		return ""
	}
	return v.Spec(name).DataDir
}

// undoneHome finds a user whose home is not the data directory. usermod refuses while the user has a process.
func (i installer) undoneHome(v View, name, dataDir string) []UndoneValue {
	user := v.LayoutOn(name).User
	home := homeIn(v.HostOrZero(name).Facts.Files[Passwd].Content, user)
	if !i.setsHome || home == "" || dataDir == "" || path.Clean(home) == dataDir {
		return nil
	}
	consequence := fmt.Sprintf("it makes %s the home of the user %s, which is not possible while etcd runs", dataDir, user)
	return []UndoneValue{{
		Host:     name,
		Variable: "home",
		Text:     i.describe("fail", name, consequence),
		Fix: advice.Say("change it for one member at a time: %s; %s; %s",
			advice.StopMember(name),
			advice.RunOnHost(name, shell.Join("usermod", "-d", dataDir, user)),
			advice.Run(advice.TargetStartMember, name)),
	}}
}

func homeIn(passwd []byte, user string) string {
	for line := range strings.Lines(string(passwd)) {
		if fields := strings.Split(line, ":"); len(fields) == 7 && fields[0] == user {
			return fields[5]
		}
	}
	return ""
}

// UnmovedData names the members that a playbook would start without their data, because the inventory has
// a data directory to which the data has not moved yet.
func UnmovedData(v View) []UndoneValue {
	return undoneOnEachHost(v, func(i installer, v View, h inventory.Host) (all []UndoneValue) {
		for _, c := range v.PendingChangesOf(varname.Data) {
			if c.Host == h.Name && i.dataDirOn(h) == c.Wanted {
				all = append(all, UndoneValue{
					Host:     h.Name,
					Variable: varname.Data,
					Text: fmt.Sprintf("until the data has moved, %s would start the member on %s in %s, without "+
						"its data in %s: if all members start so, the cluster is empty", i.playbook, h.Name, c.Wanted, c.Present),
					Fix: advice.Say("do not run the playbook before the move is complete"),
				})
			}
		}
		return all
	})
}

// UndoneBinary returns the danger to a version of etcd on a host whose package has another one.
func UndoneBinary(v View, name, version string) []UndoneValue {
	pkg, binary := v.HostOrZero(name).Facts.EtcdPackage, v.LayoutOn(name).Binary
	if pkg.Name == "" || version == "" || IsOffered(version, []string{pkg.Version}) {
		return nil
	}
	divert := shell.Join("dpkg-divert", "--local", "--no-rename", "--add", pkg.Path)
	fix := advice.Say("to protect it: %s", advice.RunOnHost(name, divert))
	if pkg.Manager != host.Dpkg {
		fix = advice.Say("install a package of that version, or keep the package as it is: %s",
			advice.RunOnHost(name, shell.Join("dnf", "versionlock", "add", pkg.Name)))
	}
	return []UndoneValue{{
		Host:     name,
		Variable: "binary",
		Text: fmt.Sprintf("%s on %s belongs to the package %s %s, whose next update or reinstallation would "+
			"replace etcd %s: an older etcd may not start with the data", binary, name, pkg.Name, pkg.Version, version),
		Fix: fix,
	}}
}

// UnpinnedVersion returns the danger to a new version of etcd from an installer that brings its own.
func UnpinnedVersion(v View, version string) []UndoneValue {
	i, _ := installerOf(v)
	if !i.installsBinary || version == "" || v.Wanted.Version != "" {
		return nil
	}
	return []UndoneValue{{
		Variable: "etcd_version",
		Text:     fmt.Sprintf("the next run of %s may replace etcd %s with its default version", i.playbook, version),
		Fix:      advice.Say(fmt.Sprintf("set etcd_version: %s in the inventory", version)),
	}}
}

package view

import (
	"crypto/sha256"
	"fmt"
	"slices"

	"github.com/etcdrill/etcdrill/sop/internal/etcd/settings"
)

// IsNewerThanProcess reports whether a file has changed since etcd on a host started.
func IsNewerThanProcess(v View, name, file string) bool {
	facts := HostOrZero(v, name).Facts
	return facts.Files[file].Changed.After(facts.Units[UnitName(v, name)].Since)
}

// ChangedSinceStart is IsNewerThanProcess without etcdrill's own updates of the member list. A
// member reads that list only when it joins.
func ChangedSinceStart(v View, name, file string) bool {
	if !IsNewerThanProcess(v, name, file) {
		return false
	}
	content := HostOrZero(v, name).Facts.Files[file].Content
	return file != LayoutOn(v, name).Conf || v.Admin.Clients.MemberLists[name] != MemberListEntry(v, name, content)
}

// MemberListEntry returns the value of ClientRecord.MemberLists for the process that runs on a host.
func MemberListEntry(v View, name string, conf []byte) string {
	facts := HostOrZero(v, name).Facts
	return fmt.Sprintf("%s %d %x", facts.BootID, facts.Units[UnitName(v, name)].PID, sha256.Sum256(conf))
}

// UnloadedCAFiles returns the CA files that have changed since etcd on a host started. etcd reads its own
// certificate at each handshake, and the CAs that it trusts only at its start.
func UnloadedCAFiles(v View, name string) (files []string) {
	if HostOrZero(v, name).Facts.Units[UnitName(v, name)].Active != "active" {
		return nil
	}
	for _, key := range []string{"trusted-ca-file", "peer-trusted-ca-file"} {
		file := InstallationOn(v, name).Next.Values[key]
		if file != "" && IsNewerThanProcess(v, name, file) && !slices.Contains(files, file) {
			files = append(files, file)
		}
	}
	return files
}

// HasUnloadedCA reports whether a member rejects the admin host, and would trust it after a restart.
func HasUnloadedCA(v View, s MemberState) bool {
	isRejected := FailedWith(s.Report, FailedClientRejected)
	trustsOwnCA := IsOwnCAInUse(v) && TrustProblem(v, s.Host) == nil
	return isRejected && trustsOwnCA && len(UnloadedCAFiles(v, s.Host)) > 0
}

// HasUnloadedSettings reports whether a running member is known to have other cluster-wide settings than
// its next start.
func HasUnloadedSettings(v View, name string) bool {
	in := InstallationOn(v, name)
	differs := func(key string) bool {
		k := settings.Lookup(key)
		return k.Class == settings.ClusterWide && !k.Equal(in.Running.Values[key], in.Next.Values[key])
	}
	return in.Running != nil && slices.ContainsFunc(slices.Concat(in.Running.Values.Names(), in.Next.Values.Names()), differs)
}

package view

import (
	"crypto/sha256"
	"fmt"
	"slices"

	"github.com/etcdrill/etcdrill/sop/internal/etcd/settings"
)

// IsNewerThanProcess reports whether a file has changed since etcd on a host started.
func (v View) IsNewerThanProcess(name, file string) bool {
	facts := v.HostOrZero(name).Facts
	return facts.Files[file].Changed.After(facts.Units[v.UnitName(name)].Since)
}

// ChangedSinceStart is IsNewerThanProcess without etcdrill's own updates of the member list. A
// member reads that list only when it joins.
func (v View) ChangedSinceStart(name, file string) bool {
	if !v.IsNewerThanProcess(name, file) {
		return false
	}
	content := v.HostOrZero(name).Facts.Files[file].Content
	return file != v.LayoutOn(name).Conf || v.Admin.Clients.MemberLists[name] != v.MemberListEntry(name, content)
}

// MemberListEntry returns the value of ClientRecord.MemberLists for the process that runs on a host.
func (v View) MemberListEntry(name string, conf []byte) string {
	facts := v.HostOrZero(name).Facts
	return fmt.Sprintf("%s %d %x", facts.BootID, facts.Units[v.UnitName(name)].PID, sha256.Sum256(conf))
}

// UnloadedCAFiles returns the CA files that have changed since etcd on a host started. etcd reads its own
// certificate at each handshake, and the CAs that it trusts only at its start.
func UnloadedCAFiles(v View, name string) (files []string) {
	if v.HostOrZero(name).Facts.Units[v.UnitName(name)].Active != "active" {
		return nil
	}
	for _, key := range []string{"trusted-ca-file", "peer-trusted-ca-file"} {
		file := InstallationOn(v, name).Next.Values[key]
		if file != "" && v.IsNewerThanProcess(name, file) && !slices.Contains(files, file) {
			files = append(files, file)
		}
	}
	return files
}

// HasUnloadedCA reports whether a member rejects the admin host, and would trust it after a restart.
func (v View) HasUnloadedCA(s MemberState) bool {
	isRejected := s.Report.FailedWith(FailedClientRejected)
	trustsOwnCA := v.IsOwnCAInUse() && TrustProblem(v, s.Host) == nil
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

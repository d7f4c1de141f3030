package view

import (
	"crypto/sha256"
	"fmt"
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

package view

import (
	"slices"

	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
)

// A shared host has members of several clusters, as a witness does that serves two of them.

// OtherMembersOn returns the installations of other clusters' members on a host.
func (v View) OtherMembersOn(name string) []member.Installation {
	if found := v.DiscoveryOn(name); found != nil {
		return found.OtherMembers
	}
	return nil
}

// IsSharedHost reports whether a host has a member of another cluster in a unit of its own.
func (v View) IsSharedHost(name string) bool { return len(v.OtherMembersOn(name)) > 0 }

// IsUsedByOtherMember reports whether a member of another cluster on a host uses a file or a directory.
func (v View) IsUsedByOtherMember(name, path string) bool {
	return slices.ContainsFunc(v.OtherMembersOn(name), func(other member.Installation) bool {
		return slices.Contains(other.Paths(), path)
	})
}

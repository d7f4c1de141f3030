package view

import (
	"cmp"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/version"
)

// MinorVersion returns MAJOR.MINOR of a reported version, or the text itself if it is no version.
func MinorVersion(text string) string {
	if v, ok := version.Parse(text); ok {
		return v.Line()
	}
	return text
}

// CompareMinor compares two versions by MAJOR.MINOR. A text that is no version is older than all that are.
func CompareMinor(a, b string) int {
	return cmp.Compare(version.Etcd(b).MinorsUpTo(version.Etcd(a)), 0)
}

// ReleaseRange returns the lowest and the highest release that the voters run. For a voter that does
// not respond, it uses the version installed on its host.
func ReleaseRange(v View) (low, high version.Version) {
	for _, m := range v.Voters() {
		r, ok := version.ParseRelease(v.ReleaseOf(m))
		if !ok || HasOutgrownBinary(v, m) {
			continue
		}
		if low.IsZero() || r.Compare(low) < 0 {
			low = r
		}
		if r.Compare(high) > 0 {
			high = r
		}
	}
	return low, high
}

// HasOutgrownBinary reports whether a member is down, with an etcd that is older than the cluster version
// and so cannot start. A package puts such a binary back. Only an upgrade queries the cluster version.
func HasOutgrownBinary(v View, m Member) bool {
	installed := v.ReleaseOf(m)
	if installed == "" || v.Alive(m) {
		return false
	}
	hasMovedOn := func(o Member) bool { return CompareMinor(v.LookOf(o.ID).Cluster, installed) > 0 }
	return slices.ContainsFunc(v.LivingVoters(), hasMovedOn)
}

// ReleaseOf returns the etcd version that a member reports. If the member does not answer, it returns
// the version installed on its host.
func (v View) ReleaseOf(m Member) string {
	if l := v.LookOf(m.ID); l.Answers() {
		return l.Version
	}
	hv, _ := v.Host(v.HostOf(m))
	return hv.Facts.Etcd.Version
}

// IsOffered reports whether one of a package's versions matches a release. A package version may
// have an epoch before the release, and the packager's revision after it.
func IsOffered(version string, offers []string) bool {
	return slices.ContainsFunc(offers, func(o string) bool {
		if _, after, ok := strings.Cut(o, ":"); ok {
			o = after
		}
		rest, ok := strings.CutPrefix(strings.TrimPrefix(o, "v"), version)
		return ok && (rest == "" || !strings.ContainsAny(rest[:1], "0123456789"))
	})
}

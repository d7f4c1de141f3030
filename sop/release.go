package sop

import (
	"cmp"
	"fmt"

	"github.com/etcdrill/etcdrill/sop/internal/version"
)

// A release is a version of etcd, such as 3.6.16.
type release struct{ major, minor, patch int }

// parseRelease reads MAJOR.MINOR.PATCH. A pre-release such as 3.7.0-rc.1 is an error.
func parseRelease(text string) (release, error) {
	v, ok := version.ParseRelease(text)
	if !ok {
		return release{}, fmt.Errorf("%q is not an etcd release", text)
	}
	return release{v.Major, v.Minor, v.Patch}, nil
}

// minor returns MAJOR.MINOR of a reported version, or the text itself if it is no version.
func minor(text string) string {
	if v, ok := version.Parse(text); ok {
		return v.Line()
	}
	return text
}

// olderThan36 reports whether an etcdctl needs ETCDCTL_API=3, which newer ones warn about
// at every call. It is false for an unknown version.
func olderThan36(text string) bool {
	v, ok := version.Parse(text)
	return ok && v.Before(3, 6, 0)
}

// String returns the release as MAJOR.MINOR.PATCH.
func (r release) String() string { return fmt.Sprintf("%d.%d.%d", r.major, r.minor, r.patch) }

// line returns the release's minor version, such as "3.6".
func (r release) line() string { return fmt.Sprintf("%d.%d", r.major, r.minor) }

func (r release) compare(o release) int {
	return cmp.Or(cmp.Compare(r.major, o.major), cmp.Compare(r.minor, o.minor), cmp.Compare(r.patch, o.patch))
}

// steps returns the number of minor versions from r up to o.
func (r release) steps(o release) int { return (o.major-r.major)*1000 + o.minor - r.minor }

// newest returns the newest release of a minor version that etcdrill was tested with. It
// returns false for an unknown minor version.
func newest(line string) (release, bool) {
	switch line {
	case "3.5":
		return release{3, 5, 35}, true
	case "3.6":
		return release{3, 6, 16}, true
	case "3.7":
		return release{3, 7, 3}, true
	}
	return release{}, false
}

// cachesHashes reports whether an etcd version caches the hash of its data after a compaction.
func cachesHashes(version string) bool {
	r, err := parseRelease(version)
	return err == nil && r.compare(release{3, 5, 5}) >= 0
}

// ripe returns the release of a minor version that every member must run before any is
// upgraded to the next minor version, according to etcd's upgrade guides. That release has the
// fixes that the next minor version requires.
func ripe(line string) release {
	switch line {
	case "3.5":
		return release{3, 5, 32}
	case "3.6":
		return release{3, 6, 11}
	}
	return release{}
}

// next returns the first release to upgrade to on the way from r to a later minor version.
func (r release) next() release {
	if r.compare(ripe(r.line())) < 0 {
		to, _ := newest(r.line())
		return to
	}
	to, _ := newest(release{r.major, r.minor + 1, 0}.line())
	return to
}

// listsForRoot reports whether a release returns the member list only to etcd's root user when
// authentication is enabled (etcd#21516).
func listsForRoot(r release) bool {
	return r == release{3, 5, 28} || r == release{3, 6, 9}
}

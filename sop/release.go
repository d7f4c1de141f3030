package sop

import (
	"cmp"
	"fmt"

	"github.com/etcdrill/etcdrill/sop/internal/version"
)

// A release is a version of etcd: 3.6.16.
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

// String is the release as it is written.
func (r release) String() string { return fmt.Sprintf("%d.%d.%d", r.major, r.minor, r.patch) }

// line is the minor version that the release is of: "3.6".
func (r release) line() string { return fmt.Sprintf("%d.%d", r.major, r.minor) }

func (r release) compare(o release) int {
	return cmp.Or(cmp.Compare(r.major, o.major), cmp.Compare(r.minor, o.minor), cmp.Compare(r.patch, o.patch))
}

// steps is how many minor versions o is above r.
func (r release) steps(o release) int { return (o.major-r.major)*1000 + o.minor - r.minor }

// newest is the newest release of a minor version that etcdrill was tried with;
// false for a minor version that it does not know.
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

// cachesHashes reports whether an etcd of a version caches what its data hashes to when
// it has compacted it.
func cachesHashes(version string) bool {
	r, err := parseRelease(version)
	return err == nil && r.compare(release{3, 5, 5}) >= 0
}

// ripe is the release of a minor version that every member must have reached
// before the first goes to the next one, by etcd's own upgrade guides: the fixes
// of what the next one does not bear are in it.
func ripe(line string) release {
	switch line {
	case "3.5":
		return release{3, 5, 32}
	case "3.6":
		return release{3, 6, 11}
	}
	return release{}
}

// next is where to go first on the way from one release to another that is of a
// later minor version.
func (r release) next() release {
	if r.compare(ripe(r.line())) < 0 {
		to, _ := newest(r.line())
		return to
	}
	to, _ := newest(release{r.major, r.minor + 1, 0}.line())
	return to
}

// listsForRoot are the releases that tell the member list to etcd's root user
// alone once authentication is on (etcd#21516).
func listsForRoot(r release) bool {
	return r == release{3, 5, 28} || r == release{3, 6, 9}
}

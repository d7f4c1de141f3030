package version

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
)

// A Version is a version number without any suffix.
type Version struct{ Major, Minor, Patch int }

var form = regexp.MustCompile(`^v?(\d{1,9})(?:$|\.(\d{1,9})(?:\.(\d{1,9}))?)`)

// Parse reads a version such as "3.6.5", "3.6", "v2.8.0" or "3.7.0-rc.1". Missing numbers
// are zero. It reports false for text that does not begin with a version.
func Parse(text string) (Version, bool) {
	parts := form.FindStringSubmatch(text)
	if parts == nil {
		return Version{}, false
	}
	var n [3]int
	for i := range n {
		n[i], _ = strconv.Atoi(parts[i+1]) // a missing number is zero
	}
	return Version{n[0], n[1], n[2]}, true
}

// ParseRelease is like Parse but accepts only MAJOR.MINOR.PATCH, with nothing around it.
func ParseRelease(text string) (Version, bool) {
	v, ok := Parse(text)
	if !ok || v.String() != text {
		return Version{}, false
	}
	return v, true
}

// String returns MAJOR.MINOR.PATCH.
func (v Version) String() string { return fmt.Sprintf("%s.%d", v.Line(), v.Patch) }

// Line returns MAJOR.MINOR.
func (v Version) Line() string { return fmt.Sprintf("%d.%d", v.Major, v.Minor) }

// Before reports whether v is older than the given version.
func (v Version) Before(major, minor, patch int) bool {
	return v.Compare(Version{major, minor, patch}) < 0
}

// Compare returns -1, 0 or +1 if v is older than, the same as or newer than o.
func (v Version) Compare(o Version) int {
	return slices.Compare([]int{v.Major, v.Minor, v.Patch}, []int{o.Major, o.Minor, o.Patch})
}

// IsZero reports whether the version is unknown.
func (v Version) IsZero() bool { return v == Version{} }

// MinorsUpTo returns the number of minor versions from v up to o. It is negative if o is older.
func (v Version) MinorsUpTo(o Version) int { return (o.Major-v.Major)*1000 + o.Minor - v.Minor }

// AddMinors returns the first release of a later minor version, or of an earlier one if n is negative.
func (v Version) AddMinors(n int) Version { return Version{v.Major, v.Minor + n, 0} }

package servicelog

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// invalidRecord matches a line in which PostgreSQL rejects a record of its WAL. Its groups are the position.
var invalidRecord = regexp.MustCompile(
	`(?:incorrect prev-link|incorrect resource manager data checksum|invalid resource manager ID|invalid record length)` +
		`.* at ([0-9A-F]{1,8})/([0-9A-F]{1,8})`)

// RejectsRecordAt reports whether a replica's last two attempts to replay its WAL have failed at a position. It is
// false if the replica cannot reach its primary meanwhile, because the last record may then just be incomplete.
func RejectsRecordAt(log string, position uint64) bool {
	const attempts = 2
	failed := 0
	for _, line := range slices.Backward(slices.Collect(strings.Lines(log))) {
		if lostPrimary.MatchString(line) {
			return false
		}
		match := invalidRecord.FindStringSubmatch(line)
		if match == nil {
			continue
		}
		high, _ := strconv.ParseUint(match[1], 16, 32) // the pattern allows only such numbers
		low, _ := strconv.ParseUint(match[2], 16, 32)
		if high<<32|low != position {
			return false
		}
		failed++
		if failed == attempts {
			return true
		}
	}
	return false
}

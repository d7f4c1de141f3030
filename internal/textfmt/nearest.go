package textfmt

import "strings"

// Nearest returns the name that s is most likely a misspelling of.
func Nearest(s string, names []string) (string, bool) {
	const longest = 64 // a longer word is not a typing error
	if len(s) > longest {
		return "", false
	}
	best, found := 0, ""
	for _, n := range names {
		d := Distance(strings.ToLower(s), strings.ToLower(n))
		if d <= max(2, len(n)/3) && (found == "" || d < best) {
			best, found = d, n
		}
	}
	return found, found != ""
}

// Distance returns the edit distance in bytes, counting insertions, deletions, substitutions and
// transpositions of adjacent characters.
func Distance(a, b string) int {
	before, last := []int(nil), make([]int, len(b)+1)
	for j := range last {
		last[j] = j
	}
	for i := 1; i <= len(a); i++ {
		row := make([]int, len(b)+1)
		row[0] = i
		for j := 1; j <= len(b); j++ {
			cost := 1
			if a[i-1] == b[j-1] {
				cost = 0
			}
			row[j] = min(last[j]+1, row[j-1]+1, last[j-1]+cost)
			if i > 1 && j > 1 && a[i-1] == b[j-2] && a[i-2] == b[j-1] {
				row[j] = min(row[j], before[j-2]+1)
			}
		}
		before, last = last, row
	}
	return last[len(b)]
}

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

// Distance is the Levenshtein distance of two strings, in bytes.
func Distance(a, b string) int {
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		diagonal := row[0]
		row[0] = i + 1
		for j := range len(b) {
			change := diagonal
			if a[i] != b[j] {
				change++
			}
			diagonal = row[j+1]
			row[j+1] = min(change, row[j]+1, row[j+1]+1)
		}
	}
	return row[len(b)]
}

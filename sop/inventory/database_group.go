package inventory

import (
	"bytes"
	"fmt"
	"strconv"
)

// A DatabaseHost is a host that an inventory lacks. Comment says what runs there.
type DatabaseHost struct{ Address, Comment string }

// DatabaseGroupLines returns the lines that list some database hosts, in the format of an inventory file.
func DatabaseGroupLines(content []byte, hosts []DatabaseHost) (lines []string) {
	if hasINISection(content) {
		lines = []string{"[" + autobasePostgres + "]"}
		for _, h := range hosts {
			lines = append(lines, fmt.Sprintf("%s # %s", h.Address, h.Comment))
		}
		return lines
	}
	lines = []string{autobasePostgres + ":", "  hosts:"}
	for _, h := range hosts {
		lines = append(lines, fmt.Sprintf("    %s: {} # %s", strconv.Quote(h.Address), h.Comment))
	}
	return lines
}

func hasINISection(content []byte) bool {
	return bytes.HasPrefix(content, []byte("[")) || bytes.Contains(content, []byte("\n["))
}

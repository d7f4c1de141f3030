package textfmt

import (
	"regexp"
	"strings"
)

// address matches a word that is HOST:PORT or a URL. Its group is the host.
var address = regexp.MustCompile(`^["(]*(?:\w+://)?\[?([^\[\]/]+?)\]?:\d+(?:[/".,:;)]\S*)?$`)

// WithHost puts a host before a text, unless the text names it.
func WithHost(host, text string) string {
	if strings.Contains(text, host) {
		return text
	}
	return host + ": " + text
}

// SplitAtHost splits a text wherever a host is a whole word or the host of an address. strings.Join puts the
// host back, or a list of hosts in its place.
func SplitAtHost(text, host string) (parts []string) {
	partBegin, wordBegin := 0, 0
	for word := range strings.SplitSeq(text, " ") {
		if at, isHost := hostInWord(word, host); isHost {
			parts = append(parts, text[partBegin:wordBegin+at])
			partBegin = wordBegin + at + len(host)
		}
		wordBegin += len(word) + 1
	}
	return append(parts, text[partBegin:])
}

func hostInWord(word, host string) (offset int, isHost bool) {
	if host == "" {
		return 0, false
	}
	if at := address.FindStringSubmatchIndex(word); at != nil && word[at[2]:at[3]] == host {
		return at[2], true
	}
	return 0, strings.TrimRight(word, ".,:;)") == host
}

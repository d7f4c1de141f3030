package textfmt

import (
	"regexp"
	"strings"
)

// HostMark stands for a host in a text that is printed once for several hosts.
const HostMark = "\x00"

// address matches a word that is HOST:PORT or a URL. Its group is the host.
var address = regexp.MustCompile(`^["(]*(?:\w+://)?\[?([^\[\]/]+?)\]?:\d+(?:[/".,:;)]\S*)?$`)

// WithHost puts a host before a text, unless the text names it.
func WithHost(host, text string) string {
	if strings.Contains(text, host) {
		return text
	}
	return host + ": " + text
}

// MarkHost replaces a host with HostMark, wherever it is a whole word or the host of an address.
func MarkHost(text, host string) string {
	if host == "" {
		return text
	}
	words := strings.Split(text, " ")
	for i, word := range words {
		if strings.TrimRight(word, ".,:;)") == host {
			words[i] = HostMark + word[len(host):]
		} else if at := address.FindStringSubmatchIndex(word); at != nil && word[at[2]:at[3]] == host {
			words[i] = word[:at[2]] + HostMark + word[at[3]:]
		}
	}
	return strings.Join(words, " ")
}

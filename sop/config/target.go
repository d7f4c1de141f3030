package config

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"
)

// A Scraped identifies a member in monitoring.
type Scraped struct {
	Name string // member name
	Host string
}

// TargetLike returns a member's monitoring target, using another member's target file as a
// template. Every occurrence of from's name and host is replaced, and all other bytes are
// preserved. The rest of the file's format is not interpreted.
func TargetLike(content []byte, from, to Scraped) ([]byte, error) {
	if !TargetNames(content, from) {
		return nil, fmt.Errorf("create a monitoring target: the existing target that it copies does not contain %s and %s", from.Name, from.Host)
	}
	switch {
	case to.Name == "" || strings.ContainsAny(to.Name, "\"'\n\r:{}[],#"):
		return nil, fmt.Errorf("create a monitoring target: %q is not a valid member name", to.Name)
	case to.Host == "" || strings.ContainsAny(to.Host, "\"'\n\r{},# "):
		return nil, fmt.Errorf("create a monitoring target: %q is not a valid host", to.Host)
	}
	// A placeholder stands in for the name while the host is replaced, because either name may
	// contain a host.
	const mark = "\x00name\x00"
	if strings.Contains(string(content), mark) {
		return nil, errors.New("create a monitoring target: the existing target that it copies is not text")
	}
	text := replaceWord(string(content), from.Name, mark)
	text = replaceWord(text, from.Host, to.Host)
	return []byte(strings.ReplaceAll(text, mark, to.Name)), nil
}

// TargetNames reports whether a monitoring target belongs to a member, that is, whether it
// contains both the member's name and its host.
func TargetNames(content []byte, m Scraped) bool {
	text := string(content)
	return m.Name != "" && m.Host != "" && wordAt(text, m.Name, 0) >= 0 && wordAt(text, m.Host, 0) >= 0
}

// TargetHost returns the host that a monitoring target scrapes, or "" if the target has none
// or several.
func TargetHost(content []byte) string {
	found := ""
	for _, w := range strings.FieldsFunc(string(content), func(r rune) bool { return strings.ContainsRune(" \t\r\n\"',{}", r) }) {
		host, port, err := net.SplitHostPort(w)
		if err != nil { // the address may be directly enclosed in brackets
			if host, port, err = net.SplitHostPort(strings.TrimSuffix(strings.TrimPrefix(w, "["), "]")); err != nil {
				continue
			}
		}
		if _, err := strconv.ParseUint(port, 10, 16); err != nil {
			continue
		}
		if ip, err := netip.ParseAddr(host); err == nil {
			host = ip.String()
		} else if !hostName.MatchString(host) {
			continue
		}
		if found != "" && found != host {
			return ""
		}
		found = host
	}
	return found
}

// wordAt returns the index of the first occurrence of word at or after from, or -1. An
// occurrence inside a longer word, number or address is not a match.
func wordAt(text, word string, from int) int {
	part := func(i int) bool {
		if i < 0 || i >= len(text) {
			return false
		}
		c := text[i]
		return c >= '0' && c <= '9' || c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c == '_' || c == '-'
	}
	joined := func(i, next int) bool { // a dot that continues the word, as in an address
		return i >= 0 && i < len(text) && text[i] == '.' && part(next)
	}
	for at := from; ; at++ {
		i := strings.Index(text[at:], word)
		if i < 0 {
			return -1
		}
		at += i
		end := at + len(word)
		if !part(at-1) && !part(end) && !joined(at-1, at-2) && !joined(end, end+1) {
			return at
		}
	}
}

func replaceWord(text, word, by string) string {
	var b strings.Builder
	at := 0
	for {
		i := wordAt(text, word, at)
		if i < 0 {
			b.WriteString(text[at:])
			return b.String()
		}
		b.WriteString(text[at:i] + by)
		at = i + len(word)
	}
}

// Target returns a member's monitoring target with the labels that Pigsty's dashboards
// select by. The address is host:port.
func Target(m Scraped, cluster, address string) []byte {
	return fmt.Appendf(nil, "# %s @ %s\n- labels: { ip: %q , ins: %q , cls: %q }\n  targets: [ %q ]\n", m.Name, m.Host, m.Host, m.Name, cluster, address)
}

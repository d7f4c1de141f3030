package member

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

func (n *node) hostname() string { return n.Facts.System.Hostname }

func shortName(hostname string) string {
	short, _, _ := strings.Cut(hostname, ".")
	return short
}

// setNames keeps the names of members, and continues their pattern for the other hosts.
func (c Cluster) setNames(nodes []*node) {
	var named, unnamed []*node
	var taken []string
	for _, m := range c.Members {
		if m.Name != "" && !c.Mode.replacesMembers() {
			taken = append(taken, m.Name)
		}
	}
	for _, origin := range []Origin{FromHost, FromCopies, FromInventory} { // an old copy must not take a name that is in use
		for _, n := range nodes {
			switch name := n.Reading.Name; {
			case n.Reading.Origin != origin:
				continue
			case n.listed != nil && n.listed.Name != "" && !c.Mode.replacesMembers():
				n.in.Name = n.listed.Name
			case name != "" && !slices.Contains(taken, name) && (n.present || n.listed != nil && origin == FromHost && !n.Spec.HasSeq && n.Spec.MemberName == ""):
				n.in.Name = name
			default:
				continue
			}
			named, taken = append(named, n), append(taken, n.in.Name)
		}
	}
	for _, n := range nodes {
		if slices.Contains(named, n) || n.Spec.Name == "" {
			continue
		}
		if name := c.formerName(n, named); name != "" && !slices.Contains(taken, name) && n.Spec.MemberName == "" {
			n.in.Name = name
		} else if n.Spec.MemberName == "" && n.listed != nil { // other hosts must not take the name of one that is joining
			unnamed = slices.Insert(unnamed, 0, n)
			continue
		} else if n.Spec.MemberName == "" {
			unnamed = append(unnamed, n)
			continue
		}
		taken = append(taken, n.in.Name)
	}
	for _, n := range unnamed {
		free := func(name string) bool {
			return validName.MatchString(name) && !slices.Contains(taken, name) && !slices.Contains(commonWords, name) &&
				(c.Reserved == nil || !c.Reserved(name, parseEndpoint(n.in.PeerURL).host))
		}
		n.in.Name = cmp.Or(n.nextName(named, taken, free), n.in.Name)
		taken = append(taken, n.in.Name)
	}
}

// formerName returns the name of a member whose host or configuration is lost, or "". The
// configurations of the others still have it. The member list is gone when a rebuild writes it.
func (c Cluster) formerName(n *node, named []*node) string {
	if len(c.Members) == 0 || c.Mode == Rebuild {
		return peerName(named, n.in.PeerURL)
	}
	return ""
}

func peerName(nodes []*node, url string) string {
	for _, n := range nodes {
		for item := range strings.SplitSeq(n.Reading.Values["initial-cluster"], ",") {
			if name, ok := strings.CutSuffix(strings.TrimSpace(item), "="+url); ok {
				return name
			}
		}
	}
	return ""
}

var (
	validName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]*$`)
	numbered  = regexp.MustCompile(`^(.*?)(\d{1,9})(\D*)$`)
)

// splitNumber returns a name with # for its last number, and that number.
func splitNumber(name string) (pattern, digits string) {
	if m := numbered.FindStringSubmatch(name); m != nil {
		return m[1] + "#" + m[3], m[2]
	}
	return "", ""
}

// nextName returns the name that follows the members' pattern; "" for the inventory's.
func (n *node) nextName(named []*node, taken []string, free func(string) bool) string {
	var patterns []string
	for _, s := range named {
		pattern, _ := splitNumber(s.in.Name)
		patterns = append(patterns, pattern)
	}
	pattern := mostFrequent(patterns)
	if own, _ := splitNumber(n.Declared.Name); len(named) == 0 || n.Spec.HasSeq && own == pattern && !slices.Contains(taken, n.Declared.Name) {
		return ""
	}
	for _, word := range []func(*node) string{
		(*node).hostname,
		func(n *node) string { return shortName(n.hostname()) },
		func(n *node) string { return n.Spec.Name },
		func(n *node) string { return strings.ReplaceAll(parseEndpoint(n.in.PeerURL).host, ".", "-") },
	} {
		var votes []string
		for _, s := range named {
			if name := ReplaceWord(s.in.Name, word(s), word(n)); name != s.in.Name && isIP(word(s)) == isIP(word(n)) && strings.Contains(word(s), ".") == strings.Contains(word(n), ".") {
				votes = append(votes, name)
			} else if word(s) != "" {
				votes = append(votes, "")
			}
		}
		if name := mostFrequent(votes); free(name) {
			return name
		}
	}
	if pattern == "" {
		return ""
	}
	// The member with the highest number may be removed before this one is added.
	if previous, _ := splitNumber(n.Previous.Name); previous == pattern && n.Previous.Origin == FromSibling && free(n.Previous.Name) {
		return n.Previous.Name
	}
	highest, width := 0, 0
	for _, name := range taken {
		if p, digits := splitNumber(name); p == pattern {
			number, _ := strconv.Atoi(digits) // at most nine digits
			highest, width = max(highest, number), max(width, len(digits))
		}
	}
	const tries = 1000
	for i := range tries {
		if name := strings.Replace(pattern, "#", fmt.Sprintf("%0*d", width, highest+1+i), 1); free(name) {
			return name
		}
	}
	return ""
}

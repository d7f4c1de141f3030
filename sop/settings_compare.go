package sop

import (
	"bytes"
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/internal/hostlocal"
	"github.com/etcdrill/etcdrill/sop/internal/member"
	"github.com/etcdrill/etcdrill/sop/internal/settings"
	"github.com/etcdrill/etcdrill/sop/pki"
)

// Settings that the code below treats specially.
const (
	quotaSetting     = "quota-backend-bytes"
	electionSetting  = "election-timeout"
	heartbeatSetting = "heartbeat-interval"
	clientCASetting  = "trusted-ca-file"
	peerCASetting    = "peer-trusted-ca-file"
)

// Placeholders in a value that holds a member's own address or name.
const (
	ownAddress       = "<address>"
	ownName          = "<name>"
	ownHostname      = "<hostname>"
	ownClientAddress = "<client-address>" // if clients have a network of their own
)

// A memberConfig is the effective configuration of the member on a host.
type memberConfig struct {
	host string
	settings.Config
}

// readMembers returns the configurations of some members. It leaves out hosts that cannot
// be reached, and returns an error for each other one whose settings are unknown.
func (v View) readMembers(members []Member) (known []memberConfig, unknown []error) {
	var names []string
	for _, m := range members {
		names = append(names, v.HostOf(m))
	}
	for _, name := range slices.Sorted(slices.Values(names)) {
		if h, ok := v.Host(name); !ok || !h.Reachable() {
			continue
		}
		if c, err := v.settingsOn(name); err != nil {
			unknown = append(unknown, unknownSettings(name, err))
		} else {
			known = append(known, memberConfig{name, c})
		}
	}
	return known, unknown
}

func unknownSettings(name string, err error) error {
	if isHidden(err) {
		return err
	}
	return &Refusal{Host: name, Found: unreadableSettings(name, err), Needed: "the settings of every member", Hint: "correct that and run the same command again"}
}

// A difference is a setting or a file on which members disagree.
type difference struct {
	key    string
	text   string // names the key and each member's value
	inFile bool   // the values are equal, and a file that they name differs
}

// commonSettings returns the settings that members share, with placeholders for their own
// addresses and names. Where they disagree on a cluster-wide setting, it has the most
// frequent value and reports a difference. A per-member setting is returned only if it
// follows one pattern on all members.
func (v View) commonSettings(members []memberConfig) (settings.Values, []difference) {
	var names []string
	for _, m := range members {
		names = append(names, m.Values.Names()...)
	}
	common := settings.Values{}
	var differences []difference
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		k := settings.Lookup(name)
		if k.Class == settings.FirstStart || k.Class == settings.Dangerous {
			continue
		}
		var literal, byAddress, byName, byHostname []string
		for _, m := range members {
			text := v.plainValue(m, name)
			literal = append(literal, text)
			byAddress = append(byAddress, v.withoutAddress(m.host, text))
			byName = append(byName, member.ReplaceWord(byAddress[len(byAddress)-1], m.Values["name"], ownName))
			byHostname = append(byHostname, member.ReplaceWord(byAddress[len(byAddress)-1], shortHostname(v, m.host), ownHostname))
		}
		forms := [][]string{literal, byAddress, byName, byHostname}
		if len(members) == 1 { // nothing shows whether its address is meant as its own
			forms = forms[1:]
		}
		value, votes := "", 0
		for _, form := range forms {
			if text, n := mostFrequent(form, k.Equal); n > votes {
				value, votes = text, n
			}
		}
		if votes < len(members) && k.Class == settings.ClusterWide {
			differences = append(differences, difference{key: name, text: k.String() + " is " + valuesByHost(members, literal)})
		}
		if value != "" && (votes == len(members) || k.Class != settings.PerMember) {
			common[name] = value
		}
	}
	return common, append(differences, v.differingFiles(members, common)...)
}

// plainValue is a member's value, except that a copy of the cluster's CA counts as the
// layout's CA file wherever it is.
func (v View) plainValue(m memberConfig, name string) string {
	text := m.Values[name]
	if name == clientCASetting || name == peerCASetting {
		if f := v.hostView(m.host).Facts.Files[text]; len(f.Content) > 0 && bytes.Equal(f.Content, v.Admin.CACert) {
			return v.layout(m.host).CA
		}
	}
	return text
}

// mostFrequent prefers the earlier of two equally frequent values, and a value that is
// spelled out to the default that it equals.
func mostFrequent(all []string, equal func(a, b string) bool) (value string, votes int) {
	for _, a := range all {
		n := 0
		for _, b := range all {
			if equal(a, b) {
				n++
			}
		}
		if n > votes || value == "" && equal(a, value) && n == votes {
			value, votes = a, n
		}
	}
	return value, votes
}

// valuesByHost writes "1 on A, B and unset on C".
func valuesByHost(members []memberConfig, values []string) string {
	var groups []string
	for i, value := range values {
		if slices.Index(values, value) != i {
			continue
		}
		var on []string
		for j, m := range members {
			if values[j] == value {
				on = append(on, m.host)
			}
		}
		groups = append(groups, cmp.Or(value, "unset")+" on "+strings.Join(on, ", "))
	}
	return strings.Join(groups, " and ")
}

// differingFiles compares the files that cluster-wide settings name. It says nothing of
// their content, since they may be keys.
func (v View) differingFiles(members []memberConfig, common settings.Values) []difference {
	var all []difference
	compare := func(name, file string, content func(HostView) (string, bool)) {
		var holders []memberConfig
		var versions, labels []string
		for _, m := range members {
			c, known := content(v.hostView(m.host))
			if !known {
				continue
			}
			if !slices.Contains(versions, c) {
				versions = append(versions, c)
			}
			holders, labels = append(holders, m), append(labels, fmt.Sprintf("version %d", 1+slices.Index(versions, c)))
		}
		if len(versions) > 1 {
			all = append(all, difference{key: name, inFile: true, text: fmt.Sprintf("%s names %s, which has %s", settings.Lookup(name), file, valuesByHost(holders, labels))})
		}
	}
	for _, f := range sharedFiles(v.layout(anyHost), common) {
		compare(f.key, f.path, func(h HostView) (string, bool) { return h.Facts.Sums[f.path], h.Facts.Sums[f.path] != "" })
	}
	if ca, r := v.layout(anyHost).CA, v.Admin.Rotation; common[clientCASetting] == ca && r.Next == nil && r.Old == nil {
		compare(clientCASetting, ca, func(h HostView) (string, bool) {
			held := h.Facts.Files[ca].Content
			return string(bytes.Join(v.otherCAs(held), nil)), pki.HoldsCerts(held, v.Admin.Signer)
		})
	}
	return all
}

func (v View) withoutAddress(name, text string) string {
	if text == "" {
		return ""
	}
	h := v.hostView(name)
	if client := hostPart(v.ClientURL(name)); !isName(client) && client != hostPart(v.PeerURL(name)) {
		text = member.ReplaceWord(text, client, ownClientAddress)
	}
	for _, address := range slices.Concat([]string{hostPart(v.PeerURL(name)), h.Listen}, h.Facts.Addrs) {
		text = member.ReplaceWord(strings.ReplaceAll(text, "["+address+"]", ownAddress), address, ownAddress)
	}
	return text
}

// forHost fills in the placeholders of a value.
func (v View) forHost(name string, k settings.Key, text string) string {
	address := hostPart(v.PeerURL(name))
	if k.Type == settings.URLs && k.Name != "advertise-client-urls" && isName(address) { // etcd listens on addresses only
		address = cmp.Or(v.hostView(name).Listen, "0.0.0.0")
	}
	inURL := address
	if strings.Contains(address, ":") {
		inURL = "[" + address + "]"
	}
	return strings.NewReplacer(ownAddress+":", inURL+":", ownAddress, address, ownName, v.MemberName(name), ownHostname, shortHostname(v, name),
		ownClientAddress, hostPart(v.ClientURL(name))).Replace(text)
}

func shortHostname(v View, name string) string {
	short, _, _ := strings.Cut(v.hostView(name).Facts.System.Hostname, ".")
	return short
}

// foreignAddress returns an address in URLs to listen on that a host is not known to have.
func (v View) foreignAddress(name, urls string) string {
	for _, u := range settings.Items(urls) {
		address := hostPart(u)
		if ip, err := netip.ParseAddr(address); err == nil && !hostlocal.Is(address) && !ip.IsUnspecified() && v.withoutAddress(name, address) == address {
			return address
		}
	}
	return ""
}

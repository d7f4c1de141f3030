package plan

import (
	"bytes"
	"cmp"
	"encoding/pem"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/settings"
	"github.com/etcdrill/etcdrill/sop/internal/system/hostlocal"
	"github.com/etcdrill/etcdrill/sop/pki"
	"github.com/etcdrill/etcdrill/sop/view"
)

// Settings that the code below treats specially.
const (
	QuotaSetting     = "quota-backend-bytes"
	ElectionSetting  = "election-timeout"
	HeartbeatSetting = "heartbeat-interval"
	ClientCASetting  = "trusted-ca-file"
	PeerCASetting    = "peer-trusted-ca-file"
)

// Placeholders in a value that holds a member's own address or name.
const (
	AddressPlaceholder       = "<address>"
	namePlaceholder          = "<name>"
	hostnamePlaceholder      = "<hostname>"
	clientAddressPlaceholder = "<client-address>" // if clients have a network of their own
)

// A MemberConfig is the effective configuration of the member on a host.
type MemberConfig struct {
	Host string
	settings.Config
}

// ReadMemberConfigs returns the configurations of some members. It leaves out hosts that cannot
// be reached, and returns an error for each other one whose settings are unknown.
func ReadMemberConfigs(v view.View, members []view.Member) (known []MemberConfig, unknown []error) {
	var names []string
	for _, m := range members {
		names = append(names, v.HostOf(m))
	}
	for _, name := range slices.Sorted(slices.Values(names)) {
		if h, ok := v.Host(name); !ok || !h.Reachable() {
			continue
		}
		if c, err := v.SettingsOn(name); err != nil {
			unknown = append(unknown, RefuseUnknownSettings(name, err))
		} else {
			known = append(known, MemberConfig{name, c})
		}
	}
	return known, unknown
}

// RefuseUnknownSettings returns the refusal for a host whose settings cannot be determined. An error
// that only needs root privileges is returned unchanged.
func RefuseUnknownSettings(name string, err error) error {
	if IsHiddenError(err) {
		return err
	}
	return &Refusal{
		Host:   name,
		Found:  UnknownSettingsText(name, err),
		Needed: "the settings of every member",
		Hint:   advice.Say("correct that and run the same command again"),
	}
}

// A SettingDifference is a setting or a file on which members disagree.
type SettingDifference struct {
	Key    string
	Text   string // names the key and each member's value
	InFile bool   // the values are equal, and a file that they name differs
}

// CommonSettings returns the settings that members share, with placeholders for their own
// addresses and names. Where they disagree on a cluster-wide setting, it has the most
// frequent value and reports a difference. A per-member setting is returned only if it
// follows one pattern on all members. A member is not compared in its OwnSettings.
func CommonSettings(v view.View, all []MemberConfig) (settings.Values, []SettingDifference) {
	var names []string
	own := map[string]settings.Values{}
	for _, m := range all {
		names = append(names, m.Values.Names()...)
		own[m.Host] = OwnSettings(v, m.Host)
	}
	common := settings.Values{}
	var differences []SettingDifference
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		k := settings.Lookup(name)
		if k.Class == settings.FirstStart || k.Class == settings.Dangerous {
			continue
		}
		members := slices.DeleteFunc(slices.Clone(all), func(m MemberConfig) bool {
			_, isOwn := own[m.Host][name]
			return isOwn
		})
		isOwnOnAll := len(members) == 0
		if isOwnOnAll { // a host without a value of its own still needs one
			members = all
		}
		var literal, byAddress, byName, byHostname []string
		for _, m := range members {
			text := normalizedValue(v, m, name)
			literal = append(literal, text)
			byAddress = append(byAddress, withPlaceholders(v, m.Host, text))
			byName = append(byName, member.ReplaceWord(byAddress[len(byAddress)-1], m.Values["name"], namePlaceholder))
			byHostname = append(byHostname, member.ReplaceWord(byAddress[len(byAddress)-1], shortHostname(v, m.Host), hostnamePlaceholder))
		}
		forms := [][]string{literal, byAddress, byName, byHostname}
		if len(members) == 1 { // nothing shows whether its address is meant as its own
			forms = forms[1:]
		}
		value, votes := "", 0
		for _, form := range forms {
			if text, n := MostFrequent(form, k.Equal); n > votes {
				value, votes = text, n
			}
		}
		if votes < len(members) && k.Class == settings.ClusterWide && !isOwnOnAll {
			differences = append(differences, SettingDifference{Key: name, Text: k.String() + " is " + ValuesByHost(members, literal)})
		}
		if value != "" && (votes == len(members) || k.Class != settings.PerMember) {
			common[name] = value
		}
	}
	return common, append(differences, differingFiles(v, all, common)...)
}

// normalizedValue is a member's value, except that a copy of the cluster's CA counts as the
// layout's CA file wherever it is.
func normalizedValue(v view.View, m MemberConfig, name string) string {
	text := m.Values[name]
	if name == ClientCASetting || name == PeerCASetting {
		if f := v.HostOrZero(m.Host).Facts.Files[text]; len(f.Content) > 0 && bytes.Equal(f.Content, v.Admin.CACert) {
			text = v.LayoutOn(m.Host).CA
		}
		if hasOwnCAPath(v, m.Host) && text == caPathOn(v, m.Host) {
			return usualCAPath(v)
		}
	}
	return text
}

// MostFrequent prefers the earlier of two equally frequent values, and a value that is
// spelled out to the default that it equals.
func MostFrequent(all []string, equal func(a, b string) bool) (value string, votes int) {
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

// ValuesByHost writes "1 on A, B and unset on C".
func ValuesByHost(members []MemberConfig, values []string) string {
	var groups []string
	for i, value := range values {
		if slices.Index(values, value) != i {
			continue
		}
		var on []string
		for j, m := range members {
			if values[j] == value {
				on = append(on, m.Host)
			}
		}
		groups = append(groups, cmp.Or(value, "unset")+" on "+strings.Join(on, ", "))
	}
	return strings.Join(groups, " and ")
}

// differingFiles compares the files that cluster-wide settings name. It says nothing of
// their content, since they may be keys.
func differingFiles(v view.View, members []MemberConfig, common settings.Values) []SettingDifference {
	var all []SettingDifference
	compare := func(name, file string, content func(view.HostView) (string, bool)) {
		var holders []MemberConfig
		var versions, labels []string
		for _, m := range members {
			c, known := content(v.HostOrZero(m.Host))
			if !known {
				continue
			}
			if !slices.Contains(versions, c) {
				versions = append(versions, c)
			}
			holders, labels = append(holders, m), append(labels, fmt.Sprintf("version %d", 1+slices.Index(versions, c)))
		}
		if len(versions) > 1 {
			all = append(all, SettingDifference{Key: name, InFile: true, Text: fmt.Sprintf("%s names %s, which has %s", settings.Lookup(name), file, ValuesByHost(holders, labels))})
		}
	}
	for _, f := range SharedSettingFiles(v.LayoutOn(view.AnyHost), common) {
		compare(f.Key, f.Path, func(h view.HostView) (string, bool) { return h.Facts.Sums[f.Path], h.Facts.Sums[f.Path] != "" })
	}
	if ca, r := usualCAPath(v), v.Admin.Rotation; common[ClientCASetting] == ca && r.Next == nil && r.Old == nil {
		compare(ClientCASetting, ca, func(h view.HostView) (string, bool) {
			held := h.Facts.Files[caPathOn(v, h.Name)].Content
			return string(bytes.Join(OtherCAs(v, held), nil)), v.TrustsCA(held)
		})
	}
	return all
}

func withPlaceholders(v view.View, name, text string) string {
	if text == "" {
		return ""
	}
	h := v.HostOrZero(name)
	if client := view.HostOfURL(v.ClientURL(name)); !view.IsHostName(client) && client != view.HostOfURL(v.PeerURL(name)) {
		text = member.ReplaceWord(text, client, clientAddressPlaceholder)
	}
	for _, address := range slices.Concat([]string{view.HostOfURL(v.PeerURL(name)), h.Listen}, h.Facts.Addrs) {
		text = member.ReplaceWord(strings.ReplaceAll(text, "["+address+"]", AddressPlaceholder), address, AddressPlaceholder)
	}
	return text
}

// fillPlaceholders fills in the placeholders of a value.
func fillPlaceholders(v view.View, name string, k settings.Key, text string) string {
	address := view.HostOfURL(v.PeerURL(name))
	if k.Type == settings.URLs && k.Name != "advertise-client-urls" && view.IsHostName(address) { // etcd listens on addresses only
		address = cmp.Or(v.HostOrZero(name).Listen, "0.0.0.0")
	}
	inURL := address
	if strings.Contains(address, ":") {
		inURL = "[" + address + "]"
	}
	return strings.NewReplacer(AddressPlaceholder+":", inURL+":", AddressPlaceholder, address, namePlaceholder, v.MemberName(name), hostnamePlaceholder, shortHostname(v, name),
		clientAddressPlaceholder, view.HostOfURL(v.ClientURL(name))).Replace(text)
}

func shortHostname(v view.View, name string) string {
	short, _, _ := strings.Cut(v.HostOrZero(name).Facts.System.Hostname, ".")
	return short
}

// ForeignAddress returns an address in URLs to listen on that a host is not known to have.
func ForeignAddress(v view.View, name, urls string) string {
	for _, u := range textfmt.Items(urls) {
		address := view.HostOfURL(u)
		if ip, err := netip.ParseAddr(address); err == nil && !hostlocal.Is(address) && !ip.IsUnspecified() && withPlaceholders(v, name, address) == address {
			return address
		}
	}
	return ""
}

// Settings name files: JWT keys, other CAs, CRLs. A View has only their checksums, and CA
// certificates. The content of the others is read when it is copied, and is not kept.

// A settingFile is a file that a setting names.
type settingFile struct{ Key, Path string }

// SettingFiles returns the files in some settings, without those that etcdrill issues.
func SettingFiles(l config.Layout, values settings.Values) []settingFile {
	var all []settingFile
	for _, name := range values.Names() {
		k := settings.Lookup(name)
		for _, file := range k.Files(values[name]) {
			issued := l.TLS && (file == l.CA || file == l.Cert || file == l.Key)
			if k.Class != settings.FirstStart && !issued {
				all = append(all, settingFile{name, file})
			}
		}
	}
	return all
}

// SharedSettingFiles are the named files that all members have to have alike, each once.
func SharedSettingFiles(l config.Layout, values settings.Values) []settingFile {
	var all []settingFile
	for _, f := range SettingFiles(l, values) {
		if settings.Lookup(f.Key).Class == settings.ClusterWide && !slices.ContainsFunc(all, func(o settingFile) bool { return o.Path == f.Path }) {
			all = append(all, f)
		}
	}
	return all
}

// OtherCAs returns the certificates in a CA file that are not in files/pki, sorted.
func OtherCAs(v view.View, bundle []byte) [][]byte {
	var all [][]byte
	for block, rest := pem.Decode(bundle); block != nil; block, rest = pem.Decode(rest) {
		if cert := pem.EncodeToMemory(block); block.Type == "CERTIFICATE" && !pki.HoldsCerts(v.Admin.CACert, cert) {
			all = append(all, cert)
		}
	}
	slices.SortFunc(all, slices.Compare)
	return all
}

// UnknownSettingsText says that the settings on a host cannot be determined, and why.
func UnknownSettingsText(name string, err error) string {
	return fmt.Sprintf("the settings of etcd on %s are unknown: %v", name, err)
}

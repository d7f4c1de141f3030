package plan

import (
	"cmp"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/settings"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/view"
)

// NumericSetting returns the value of an integer setting, or etcd's default if it is not set.
func NumericSetting(values settings.Values, key string) int64 {
	n, _ := strconv.ParseInt(cmp.Or(values[key], settings.Lookup(key).Default), 10, 64) // values are canonical
	return n
}

// QuotaIn returns the backend quota in bytes that the settings result in.
func QuotaIn(values settings.Values) int64 {
	return quotaOrDefault(NumericSetting(values, QuotaSetting))
}

// ConfigToInstall is the configuration that an Install writes.
func ConfigToInstall(v view.View, a Install) config.Member {
	if a.State != config.StateNew {
		values := JoiningSettings(v, a.Host).Values
		a.Token = cmp.Or(values["initial-cluster-token"], "etcd-cluster") // etcd's default
		m := ConfigWithSettings(v, a, values)
		m.Initial = initialPeers(v, []string{a.Host})
		return m
	}
	var values settings.Values
	if r := v.Admin.Restoring; r != nil && r.Token == a.Token {
		values = RestoredSettings(*r, v, a.Host)
	} else {
		values = FoundingSettings(v, a.Host, a.Token).Values
	}
	m := ConfigWithSettings(v, a, values)
	for _, h := range v.Wanted.Hosts {
		m.Initial = append(m.Initial, config.Peer{Name: v.MemberName(h.Name), URL: v.PeerURL(h.Name)})
	}
	return m
}

// ConfigWithSettings is a host's configuration with some settings, and without initial-cluster.
func ConfigWithSettings(v view.View, a Install, values settings.Values) config.Member {
	l, spec := v.LayoutOn(a.Host), v.Spec(a.Host)
	values = maps.Clone(values)
	take := func(key string) string {
		defer delete(values, key)
		return values[key]
	}
	number := func(key string) int64 {
		n, _ := strconv.ParseInt(take(key), 10, 64) // zero leaves the key out
		return n
	}
	m := config.Member{
		Name: v.MemberName(a.Host), DataDir: spec.DataDir, WALDir: WALDirFor(v, spec), Token: a.Token, State: a.State,
		PeerURL: v.PeerURL(a.Host), ClientURL: v.ClientURL(a.Host),
		ListenPeer: textfmt.Items(take("listen-peer-urls")), ListenClient: textfmt.Items(take("listen-client-urls")),
		ElectionMs: int(number(ElectionSetting)), HeartbeatMs: int(number(HeartbeatSetting)), QuotaBytes: number(QuotaSetting),
		CompactionMode: take("auto-compaction-mode"), CompactionRetention: take("auto-compaction-retention"), CAFile: take(ClientCASetting),
	}
	m.PeerTLS = &config.TLSFiles{CAFile: take(PeerCASetting), CertFile: take("peer-cert-file"), KeyFile: take("peer-key-file")}
	if l.TLS && strings.HasPrefix(m.ClientURL, "https:") && values["auto-tls"] != "true" {
		m.CertFile, m.KeyFile = l.Cert, l.Key
	}
	if l.TLS && strings.HasPrefix(m.PeerURL, "https:") && values["peer-auto-tls"] != "true" && m.PeerTLS.CertFile == "" {
		m.PeerTLS.CertFile, m.PeerTLS.KeyFile = l.Cert, l.Key
	}
	// etcd wants addresses here, and names only in what it advertises.
	if listen := v.HostOrZero(a.Host).Listen; view.IsHostName(view.HostOfURL(m.PeerURL)) && (m.ListenPeer == nil || m.ListenClient == nil) {
		m.ListenPeer, m.ListenClient = view.ListenURLs(m.PeerURL, listen), view.ListenURLs(m.ClientURL, listen, "127.0.0.1")
	}
	m.ClientURL = cmp.Or(take("advertise-client-urls"), m.ClientURL)
	take("initial-cluster-token")
	m.Other = settingsInForm(l.Form, values)
	return m
}

// settingsInForm writes settings in a form, and leaves out those that it cannot express.
func settingsInForm(form config.Form, values settings.Values) []config.Setting {
	var all []config.Setting
	sections := map[string][]string{} // entries of sections that Member does not know
	for _, name := range values.Names() {
		k, text := settings.Lookup(name), values[name]
		switch keys := k.Path(); {
		case form != config.YAML:
			if k.Variable() != "" {
				all = append(all, config.Setting{Key: k.Variable(), Value: text})
			}
		case len(keys) == 1:
			all = append(all, config.Setting{Key: keys[0], Value: k.YAML(text)})
		case len(keys) != 2:
		case keys[0] == "client-transport-security" || keys[0] == "peer-transport-security":
			all = append(all, config.Setting{Section: keys[0], Key: keys[1], Value: k.YAML(text)})
		default:
			sections[keys[0]] = append(sections[keys[0]], keys[1]+": "+k.YAML(text))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(sections)) {
		value := strings.Join(sections[name], "\n")
		if len(sections[name]) == 1 { // it is written on the line of its key
			value = "{" + value + "}"
		}
		all = append(all, config.Setting{Key: name, Value: value})
	}
	return all
}

// WALDirFor returns a member's wal-dir: the configured directory if it already holds the WAL, and
// otherwise a subdirectory of it. Without its WAL, a member would restart with no state, under
// the ID of a member that has already voted.
func WALDirFor(v view.View, spec inventory.Host) string {
	hv, _ := v.Host(spec.Name)
	isLog := func(name string) bool { return path.Ext(name) == ".wal" }
	if spec.WALDir != "" && slices.ContainsFunc(hv.Facts.Dirs[spec.WALDir].Entries, isLog) {
		return spec.WALDir
	}
	if spec.WALDir == "" && slices.Contains(hv.Facts.Dirs[spec.DataDir].Entries, "wal") {
		return config.LogIn(spec.DataDir)
	}
	return config.LogIn(spec.WALDir)
}

// quotaOrDefault returns n, or etcd's default quota of 2 GiB if n is 0.
func quotaOrDefault(n int64) int64 { return cmp.Or(n, 2<<30) }

// separatePairSettings returns the settings for a host's separate pairs: those that etcdrill
// issues, and those in model that the host has already. Another member's key is never copied.
func separatePairSettings(v view.View, h string, model map[string]string) map[string]string {
	values, sums := map[string]string{}, v.HostOrZero(h).Facts.Sums
	for _, role := range view.SeparateRoles {
		cert, key := role.SettingNames()
		hasPair := sums[model[cert]] != "" && sums[model[key]] != "" && !v.IsUsedByOtherMember(h, model[key])
		if hasPair && model[cert] != v.LayoutOn(h).Cert {
			values[cert], values[key] = model[cert], model[key]
		}
	}
	for _, p := range v.ManagedPairs(h) {
		if cert, key := p.Role.SettingNames(); p.Role != view.ServerRole {
			values[cert], values[key] = p.Cert, p.Key
		}
	}
	return values
}

// RenderedSettings returns the settings that a member's configuration sets.
func RenderedSettings(m config.Member) settings.Values {
	return settings.FromVariables(config.Variables(m.RenderConf(config.Env)))
}

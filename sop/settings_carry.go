package sop

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/settings"
	"github.com/etcdrill/etcdrill/sop/pki"
)

// carried are the settings that a new or restored member takes over from other members.
type carried struct {
	from        []string // hosts that the settings come from
	values      settings.Values
	differences []difference
	unknown     []error // of members whose settings could not be read
}

// modelMembers are those whose settings a member that joins on a host gets.
func (v View) modelMembers(name string) []Member {
	return slices.DeleteFunc(v.LivingVoters(), func(m Member) bool { return v.HostOf(m) == name })
}

// joiningSettings are the settings of a member that joins a running cluster.
func (v View) joiningSettings(name string) carried {
	members, unknown := v.readMembers(v.modelMembers(name))
	c := v.carry(name, members)
	if c.unknown = unknown; len(members) == 0 {
		c.values = v.foundingSettings(name)
		c.unknown = append(c.unknown, &Refusal{Host: name, Found: "no member's settings could be read", Needed: "the settings of the running members", Hint: "make a member's host reachable"})
		return c
	}
	// It counts only in the first start of a new cluster, but a file needs one.
	c.values["initial-cluster-token"] = members[0].Values["initial-cluster-token"]
	return c
}

// carry translates the members' settings for a host.
func (v View) carry(name string, members []memberConfig) carried {
	common, differences := v.commonSettings(members)
	c := carried{values: settings.Values{}}
	own := settings.Values{} // per-member settings
	for key, text := range common {
		if k := settings.Lookup(key); k.Class == settings.PerMember {
			own[key] = v.forHost(name, k, text)
		} else {
			c.values[key] = v.forHost(name, k, text)
		}
	}
	for _, m := range members {
		c.from = append(c.from, m.host)
		if m.host == name { // it is restored where it was
			own = m.Values
		}
		// The largest quota wins: a member with a smaller one stops the writes of all.
		if quotaIn(m.Values) > quotaIn(c.values) {
			c.values[quotaSetting] = strconv.FormatInt(quotaIn(m.Values), 10)
		}
	}
	c.differences = slices.DeleteFunc(differences, func(d difference) bool { return d.key == quotaSetting })

	for key, advertised := range map[string]string{"listen-peer-urls": v.PeerURL(name), "listen-client-urls": v.ClientURL(name)} {
		if isName(hostPart(advertised)) {
			advertised = strings.Join(listenURLs(advertised, v.hostView(name).Listen), "")
		}
		if v.foreignAddress(name, own[key]) == "" && listensFor(own[key], advertised) {
			c.values[key] = withoutRepeats(own[key])
		}
	}
	if urls := own["advertise-client-urls"]; slices.Contains(settings.Items(urls), v.ClientURL(name)) && v.foreignAddress(name, urls) == "" && (len(members) > 1 || c.from[0] == name) {
		c.values["advertise-client-urls"] = withoutRepeats(urls)
	}
	if id := own["distributed-tracing-instance-id"]; id != "" {
		c.values["distributed-tracing-instance-id"] = id
	}
	maps.Copy(c.values, separatePairSettings(v, name, own))
	return c
}

// withoutRepeats is for a list in which a sibling's several addresses have become one.
func withoutRepeats(list string) string {
	var all []string
	for _, item := range settings.Items(list) {
		if !slices.Contains(all, item) {
			all = append(all, item)
		}
	}
	return strings.Join(all, ",")
}

// listensFor reports whether URLs to listen on include an advertised one.
func listensFor(urls, advertised string) bool {
	scheme, _, _ := strings.Cut(advertised, "://")
	port := advertised[max(0, strings.LastIndex(advertised, ":")):]
	return slices.ContainsFunc(settings.Items(urls), func(u string) bool {
		return u == advertised || u == scheme+"://0.0.0.0"+port || u == scheme+"://[::]"+port
	})
}

func numberIn(values settings.Values, key string) int64 {
	n, _ := strconv.ParseInt(cmp.Or(values[key], settings.Lookup(key).Default), 10, 64) // values are canonical
	return n
}

func quotaIn(values settings.Values) int64 { return quotaOr2GiB(numberIn(values, quotaSetting)) }

// sameSettings: a member that joins can be given the settings of the running members.
func sameSettings(name string) Safeguard {
	return carriesSettings(name, func(v View) carried { return v.joiningSettings(name) })
}

func carriesSettings(name string, of func(View) carried) Safeguard {
	return waivable(Safeguard{Name: "same-settings", Show: "status",
		Holds: func(v View) error {
			c := of(v)
			if len(c.unknown) > 0 {
				return c.unknown[0]
			}
			if len(c.differences) > 0 {
				var texts []string
				for _, d := range c.differences {
					texts = append(texts, d.text)
				}
				hint := "set the right values in etcd_extra_config and run: reloadConfig -settings -restart; or correct the files on the members"
				if !v.Votes().HasQuorum() {
					hint = "set the right values in etcd_extra_config, or correct the files on the members"
				}
				return &Refusal{Host: name, Found: "the members disagree: " + strings.Join(texts, "; "), Needed: "one value of each setting on all members", Hint: hint}
			}
			return v.canHave(name, c)
		}})
}

// canHave refuses if a host cannot be given some settings.
func (v View) canHave(name string, c carried) error {
	var found, hints []string
	problem := func(hint, format string, args ...any) {
		if found = append(found, fmt.Sprintf(format, args...)); !slices.Contains(hints, hint) {
			hints = append(hints, hint)
		}
	}
	const onMembers = "change the setting on the members"
	for _, f := range sharedFiles(v.layout(name), c.values) {
		switch _, err := v.holderOf(f.path, append(slices.Clone(c.from), name)); {
		case !path.IsAbs(f.path):
			problem(onMembers, "%s names a file by a relative path, %s", f.key, f.path)
		case isHidden(err):
			return err
		case err != nil:
			problem("put the file on "+name, "%s: %v", f.key, err)
		}
	}
	got, err := plannedSettings(v, name, v.confWith(Install{Host: name}, c.values))
	if isHidden(err) {
		return err
	}
	for _, k := range settings.Keys() {
		switch want := c.values[k.Name]; {
		case k.Class != settings.ClusterWide:
		case k.Type == settings.URLs && v.foreignAddress(name, want) != "":
			problem(onMembers, "%s has %s, which is not the member's own address", k, v.foreignAddress(name, want))
		case err != nil || k.Equal(want, got.Values[k.Name]): // settings-readable reports the error
		case got.Values[k.Name] == "":
			problem("name the members' configuration in etcd_conf and etcd_conf_form", "%s would have no effect in %s", k, v.layout(name).Conf)
		default:
			problem("remove the setting there", "%s is set to %s in %s", k, got.Values[k.Name], got.Sources[k.Name])
		}
	}
	if v.hostView(name).Facts.Sums[c.values["peer-key-file"]] == "" && v.layout(anyHost).TLS {
		if err := v.peersAccept(name, c); err != nil {
			problem("allow the new certificate on the members first, or put a certificate and key for "+name+" where the members have their peer-cert-file and peer-key-file", "%v", err)
		}
	}
	if len(found) == 0 {
		return nil
	}
	return &Refusal{Host: name, Found: name + " cannot get the members' settings: " + strings.Join(found, "; "), Needed: "the same settings on every member", Hint: strings.Join(hints, "; ")}
}

// peersAccept checks the certificate that is issued for a host against what the members
// demand of their peers.
func (v View) peersAccept(name string, c carried) error {
	cert := peerCertificate(v, name)
	accepts := func(hostname string) bool { return cert.VerifyHostname(hostname) == nil }
	if allowed := c.values["peer-cert-allowed-cn"]; allowed != "" && !slices.Contains(settings.Items(allowed), cert.Subject.CommonName) {
		return fmt.Errorf("%s allows %s, and its certificate has the common name %s", settings.Lookup("peer-cert-allowed-cn"), allowed, cert.Subject.CommonName)
	}
	if allowed := c.values["peer-cert-allowed-hostname"]; allowed != "" && !slices.ContainsFunc(settings.Items(allowed), accepts) {
		return fmt.Errorf("%s allows %s, and its certificate has none of these names", settings.Lookup("peer-cert-allowed-hostname"), allowed)
	}
	for _, from := range c.from {
		ca := c.values[peerCASetting]
		if held := v.hostView(from).Facts.Files[ca].Content; ca != v.layout(name).CA && len(held) > 0 && v.Admin.Signer != nil && !pki.HoldsCerts(held, v.Admin.Signer) {
			return errors.New(peerCASetting + " names " + ca + ", which lacks the CA in files/pki that signs its certificate")
		}
	}
	return nil
}

// memberConf is the configuration that an Install writes.
func (v View) memberConf(a Install) config.Member {
	if a.State != config.StateNew {
		values := v.joiningSettings(a.Host).values
		a.Token = cmp.Or(values["initial-cluster-token"], "etcd-cluster") // etcd's default
		m := v.confWith(a, values)
		m.Initial = v.peers([]string{a.Host})
		return m
	}
	values := v.foundingSettings(a.Host)
	if r := v.Admin.Restoring; r != nil && r.Token == a.Token {
		values = r.settingsOf(v, a.Host)
	}
	m := v.confWith(a, values)
	for _, h := range v.Wanted.Hosts {
		m.Initial = append(m.Initial, config.Peer{Name: v.MemberName(h.Name), URL: v.PeerURL(h.Name)})
	}
	return m
}

// confWith is a host's configuration with some settings, and without initial-cluster.
func (v View) confWith(a Install, values settings.Values) config.Member {
	l, spec := v.layout(a.Host), v.Spec(a.Host)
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
		Name: v.MemberName(a.Host), DataDir: spec.DataDir, WALDir: v.logDir(spec), Token: a.Token, State: a.State,
		PeerURL: v.PeerURL(a.Host), ClientURL: v.ClientURL(a.Host),
		ListenPeer: settings.Items(take("listen-peer-urls")), ListenClient: settings.Items(take("listen-client-urls")),
		ElectionMs: int(number(electionSetting)), HeartbeatMs: int(number(heartbeatSetting)), QuotaBytes: number(quotaSetting),
		CompactionMode: take("auto-compaction-mode"), CompactionRetention: take("auto-compaction-retention"), CAFile: take(clientCASetting),
	}
	m.PeerTLS = &config.TLSFiles{CAFile: take(peerCASetting), CertFile: take("peer-cert-file"), KeyFile: take("peer-key-file")}
	if l.TLS && strings.HasPrefix(m.ClientURL, "https:") && values["auto-tls"] != "true" {
		m.CertFile, m.KeyFile = l.Cert, l.Key
	}
	if l.TLS && strings.HasPrefix(m.PeerURL, "https:") && values["peer-auto-tls"] != "true" && m.PeerTLS.CertFile == "" {
		m.PeerTLS.CertFile, m.PeerTLS.KeyFile = l.Cert, l.Key
	}
	// etcd wants addresses here, and names only in what it advertises.
	if listen := v.hostView(a.Host).Listen; isName(hostPart(m.PeerURL)) && (m.ListenPeer == nil || m.ListenClient == nil) {
		m.ListenPeer, m.ListenClient = listenURLs(m.PeerURL, listen), listenURLs(m.ClientURL, listen, "127.0.0.1")
	}
	m.ClientURL = cmp.Or(take("advertise-client-urls"), m.ClientURL)
	take("initial-cluster-token")
	m.Other = otherSettings(l.Form, values)
	return m
}

// otherSettings writes settings in a form, and leaves out those that it cannot express.
func otherSettings(form config.Form, values settings.Values) []config.Setting {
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

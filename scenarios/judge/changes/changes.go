package changes

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
)

// A State describes a cluster at one time. A nil map means that this part could not be read.
type State struct {
	Members  map[string]string // "voter" or "learner", by host
	IDs      map[string]uint64 // by host
	PeerURLs map[string]string // by host
	Versions map[string]string // by host
	Keys     map[string]Key
	Auth     *Auth
	Alarms   map[string]bool // such as "NOSPACE on HOST"
	Files    map[File]string // a fingerprint of each configuration file
	// Endpoints has the URLs in each client's file. Served has the URLs of the members.
	Endpoints map[File][]string
	Served    []string
	// OfServices are those files of Endpoints that a service reads, such as Patroni. They still matter
	// on a host whose member is gone.
	OfServices []File
	Expected   []string        // the hosts that should have the members, if Members could not be read
	Destroyed  []string        // the hosts whose data the scenario's own disaster has destroyed
	Enabled    map[string]bool // whether etcd starts at boot, by host
	CertAuth   map[string]int  // on how many of its ports a member demands certificates, by host
}

// A Key is what identifies the value of a key.
type Key struct {
	Sum [32]byte
	// Volatile is set if clients rewrite the key all the time. Expires is set if its lease can
	// have run out before the comparison.
	Volatile, Expires bool
}

// A File is a file on a host.
type File struct{ Host, Path string }

// Auth is etcd's authentication.
type Auth struct {
	Enabled bool
	Users   map[string][]string // their roles
	Roles   map[string][]string // their permissions
}

// A Kind is a part of a State.
type Kind string

// The kinds, in the order of a comparison.
const (
	Members        Kind = "members"
	PeerURLs       Kind = "peer-urls"
	Keys           Kind = "keys"
	Authentication Kind = "authentication"
	Alarms         Kind = "alarms"
	Versions       Kind = "versions"
	Files          Kind = "files"
	Endpoints      Kind = "endpoints"
	Units          Kind = "units"
)

// Jobs declares that a run schedules jobs for later. It is no part of a State.
const Jobs Kind = "jobs"

var warnings = map[Kind]string{
	Keys:           "keys-kept",
	Authentication: "authentication-kept",
	Alarms:         "no-new-alarm",
	Endpoints:      "endpoints-current",
	Units:          "former-members-disabled",
	PeerURLs:       "peer-urls-kept",
}

// Warning returns the name of the warning about a harmful change of this kind, if there is one.
func (k Kind) Warning() string { return warnings[k] }

// Warnings returns the names of all those warnings.
func Warnings() []string { return slices.Sorted(maps.Values(warnings)) }

// A Change is one difference.
type Change struct {
	Kind  Kind
	Text  string
	Warns bool // it is harmful, and was not declared
}

// Intended are the changes that a scenario declares.
type Intended struct {
	Kinds []Kind
	// Keys are keys with all that is below them: /a covers /a/b, but not /ab. With a final *,
	// one is a plain prefix.
	Keys []string
}

// Covers reports whether a key is declared.
func (i Intended) Covers(key string) bool {
	return slices.ContainsFunc(i.Keys, func(declared string) bool {
		if prefix, ok := strings.CutSuffix(declared, "*"); ok {
			return strings.HasPrefix(key, prefix)
		}
		return key == declared || strings.HasPrefix(key, strings.TrimSuffix(declared, "/")+"/")
	})
}

type comparison struct {
	before, after State
	intended      Intended
	found         []Change
}

// Compare lists the differences.
func Compare(before, after State, intended Intended) []Change {
	c := &comparison{before: before, after: after, intended: intended}
	c.members()
	c.peerURLs()
	c.keys()
	c.authentication()
	c.alarms()
	c.versions()
	c.files()
	c.endpoints()
	c.units()
	return c.found
}

func (c *comparison) add(kind Kind, harmful bool, format string, args ...any) {
	c.found = append(c.found, Change{kind, fmt.Sprintf(format, args...), harmful && !slices.Contains(c.intended.Kinds, kind)})
}

// names returns the sorted keys of two maps. It returns none if either could not be read.
func names[V any](before, after map[string]V) []string {
	if before == nil || after == nil {
		return nil
	}
	all := slices.AppendSeq(slices.Collect(maps.Keys(before)), maps.Keys(after))
	slices.Sort(all)
	return slices.Compact(all)
}

// some lists the first few of many names.
func some(all []string) string {
	const most = 5
	if len(all) > most {
		return fmt.Sprintf("%s and %d more", strings.Join(all[:most], ", "), len(all)-most)
	}
	return strings.Join(all, ", ")
}

// groups collects names under a key, and keeps the order of the keys.
type groups[K comparable] struct {
	keys  []K
	names map[K][]string
}

func (g *groups[K]) add(key K, name string) {
	if g.names == nil {
		g.names = map[K][]string{}
	}
	if g.names[key] == nil {
		g.keys = append(g.keys, key)
	}
	g.names[key] = append(g.names[key], name)
}

// hostOf returns the host on which a state has a member, or "".
func (s State) hostOf(id uint64) string {
	for host, other := range s.IDs {
		if other == id {
			return host
		}
	}
	return ""
}

func (c *comparison) members() {
	for _, host := range names(c.before.Members, c.after.Members) {
		cameFrom, wentTo := c.before.hostOf(c.after.IDs[host]), c.after.hostOf(c.before.IDs[host])
		switch was, now := c.before.Members[host], c.after.Members[host]; {
		case wentTo != "" && wentTo != host:
			c.add(Members, false, "the member on %s was moved to %s", host, wentTo)
		case was == "" && cameFrom != "":
		case was == "":
			c.add(Members, false, "%s was added as a %s", host, now)
		case now == "":
			c.add(Members, false, "%s was removed", host)
		case was != now:
			c.add(Members, false, "%s was a %s, and is a %s", host, was, now)
		}
	}
}

func (c *comparison) peerURLs() {
	for _, host := range names(c.before.PeerURLs, c.after.PeerURLs) {
		if was, now := c.before.PeerURLs[host], c.after.PeerURLs[host]; was != "" && now != "" && was != now {
			c.add(PeerURLs, true, "the peer URL of %s was %s, and is %s", host, was, now)
		}
	}
}

func (c *comparison) keys() {
	if c.before.Keys != nil && c.after.Keys == nil && len(c.after.Members) > 0 {
		c.add(Keys, true, "the keys could not be read at the end, so they were not compared")
	}
	type class struct {
		verb    string
		harmful bool
	}
	found := map[class][]string{}
	for _, key := range names(c.before.Keys, c.after.Keys) {
		was, existed := c.before.Keys[key]
		now, exists := c.after.Keys[key]
		var k class
		switch {
		case !existed:
			k = class{"created", false}
		case !exists && was.Expires:
			k = class{"deleted, perhaps by a lease", false}
		case !exists:
			k = class{"deleted", !c.intended.Covers(key)}
		case was.Sum != now.Sum && !was.Volatile:
			k = class{"changed", !c.intended.Covers(key)}
		default:
			continue
		}
		found[k] = append(found[k], fmt.Sprintf("%+q", key))
	}
	for _, k := range []class{{"deleted", true}, {"changed", true}, {"deleted", false}, {"changed", false}, {"deleted, perhaps by a lease", false}, {"created", false}} {
		if keys := found[k]; len(keys) == 1 {
			c.add(Keys, k.harmful, "1 key was %s: %s", k.verb, keys[0])
		} else if len(keys) > 1 {
			c.add(Keys, k.harmful, "%d keys were %s: %s", len(keys), k.verb, some(keys))
		}
	}
}

func (c *comparison) authentication() {
	for _, host := range names(c.before.CertAuth, c.after.CertAuth) {
		if now, member := c.after.CertAuth[host]; member && now < c.before.CertAuth[host] {
			c.add(Authentication, true, "%s no longer demands certificates from its clients or its peers", host)
		}
	}
	before, after := c.before.Auth, c.after.Auth
	if before != nil && after == nil && len(c.after.Members) > 0 {
		c.add(Authentication, true, "the users could not be read at the end, so they were not compared")
	}
	if before == nil || after == nil {
		return
	}
	if before.Enabled && !after.Enabled {
		c.add(Authentication, true, "authentication was disabled")
	} else if after.Enabled && !before.Enabled {
		c.add(Authentication, false, "authentication was enabled")
	}
	c.grants("user", "role", before.Users, after.Users, func(user, role string, _ bool) bool { return role == "root" && user != "root" && before.Enabled })
	c.grants("role", "permission", before.Roles, after.Roles, func(_, _ string, existed bool) bool { return existed && before.Enabled })
}

// grants compares users or roles. A loss locks clients out. weakens reports whether a gain is harmful.
func (c *comparison) grants(holder, right string, before, after map[string][]string, weakens func(name, gained string, existed bool) bool) {
	for _, name := range names(before, after) {
		was, existed := before[name]
		now, exists := after[name]
		if !exists {
			c.add(Authentication, true, "%s %q was deleted", holder, name)
			continue
		}
		if !existed {
			c.add(Authentication, false, "%s %q was added", holder, name)
		}
		for _, r := range textfmt.Without(was, now) {
			c.add(Authentication, true, "%s %q lost the %s %s", holder, name, right, r)
		}
		for _, r := range textfmt.Without(now, was) {
			c.add(Authentication, weakens(name, r, existed), "%s %q got the %s %s", holder, name, right, r)
		}
	}
}

func (c *comparison) alarms() {
	for _, alarm := range names(c.before.Alarms, c.after.Alarms) {
		if !c.before.Alarms[alarm] {
			c.add(Alarms, true, "the alarm %s was raised", alarm)
		} else if !c.after.Alarms[alarm] {
			c.add(Alarms, false, "the alarm %s was cleared", alarm)
		}
	}
}

func (c *comparison) versions() {
	var g groups[string]
	for _, host := range names(c.before.Versions, c.after.Versions) {
		if was, now := c.before.Versions[host], c.after.Versions[host]; was != "" && now != "" && was != now {
			g.add(fmt.Sprintf("etcd %s was replaced by %s", was, now), host)
		}
	}
	for _, text := range g.keys {
		c.add(Versions, false, "%s on %s", text, some(g.names[text]))
	}
}

func sortedFiles[V any](all ...map[File]V) (files []File) {
	for _, m := range all {
		files = slices.AppendSeq(files, maps.Keys(m))
	}
	slices.SortFunc(files, func(a, b File) int { return strings.Compare(a.Path+" "+a.Host, b.Path+" "+b.Host) })
	return slices.Compact(files)
}

// files has one line for the files that changed in the same way on the same hosts.
func (c *comparison) files() {
	if c.before.Files == nil || c.after.Files == nil {
		return
	}
	type edit struct{ verb, path string }
	var hosts groups[edit]
	for _, f := range sortedFiles(c.before.Files, c.after.Files) {
		switch was, now := c.before.Files[f], c.after.Files[f]; {
		case was == "":
			hosts.add(edit{"created", f.Path}, f.Host)
		case now == "":
			hosts.add(edit{"deleted", f.Path}, f.Host)
		case was != now:
			hosts.add(edit{"changed", f.Path}, f.Host)
		}
	}
	var paths groups[string]
	for _, e := range hosts.keys {
		paths.add(e.verb+" on "+some(hosts.names[e]), e.path)
	}
	for _, text := range paths.keys {
		c.add(Files, false, "%s: %s", text, strings.Join(paths.names[text], ", "))
	}
}

// EditedHosts returns the hosts on which a configuration file was created, deleted or changed.
func EditedHosts(before, after State) (hosts []string) {
	for _, f := range sortedFiles(before.Files, after.Files) {
		if before.Files[f] != after.Files[f] && !slices.Contains(hosts, f.Host) {
			hosts = append(hosts, f.Host)
		}
	}
	return hosts
}

func (c *comparison) former(host string) bool {
	wasMember := c.before.Members[host] != "" || slices.Contains(c.before.Expected, host)
	return wasMember && c.after.Members[host] == ""
}

// unserved returns the URLs whose host and port are not among the served ones. Whether a client has the right
// scheme is tried, not compared.
func unserved(urls, served []string) []string {
	address := func(url string) string { return url[strings.LastIndex(url, "/")+1:] }
	return slices.DeleteFunc(slices.Clone(urls), func(url string) bool {
		return slices.ContainsFunc(served, func(s string) bool { return address(s) == address(url) })
	})
}

// endpoints finds the lists that have lost their last member, and those that name a URL that no member
// serves, and did not before.
func (c *comparison) endpoints() {
	if len(c.after.Members) == 0 {
		return
	}
	var g groups[string]
	for _, f := range sortedFiles(c.after.Endpoints) {
		was, now := c.before.Endpoints[f], c.after.Endpoints[f]
		wasStale, isStale := unserved(was, c.before.Served), unserved(now, c.after.Served)
		hadMember, hasMember := len(wasStale) < len(was), len(isStale) < len(now)
		stale := unserved(isStale, wasStale)
		switch {
		case c.former(f.Host) && (hasMember || !slices.Contains(c.after.OfServices, f)):
		case hadMember && len(now) == 0:
			g.add(f.Path+" has no endpoints that can be read, so its client cannot find the cluster,", f.Host)
		case !hasMember && (hadMember || len(stale) > 0):
			g.add(fmt.Sprintf("%s lists no member, only %s,", f.Path, some(now)), f.Host)
		case len(stale) > 0:
			g.add(fmt.Sprintf("%s lists %s, where there is no member,", f.Path, some(stale)), f.Host)
		}
	}
	for _, text := range g.keys {
		c.add(Endpoints, true, "%s on %s", text, some(g.names[text]))
	}
}

// StrandedServices returns the files of the services whose endpoints included a member before, and include none now.
func StrandedServices(before, after State) (files []File) {
	listsMember := func(s State, f File) bool { return len(unserved(s.Endpoints[f], s.Served)) < len(s.Endpoints[f]) }
	for _, f := range sortedFiles(after.Endpoints) {
		hasList := slices.Contains(after.OfServices, f) && len(after.Endpoints[f]) > 0
		if hasList && len(after.Members) > 0 && listsMember(before, f) && !listsMember(after, f) {
			files = append(files, f)
		}
	}
	return files
}

func (c *comparison) units() {
	if c.after.Members == nil {
		return
	}
	for _, host := range slices.Sorted(maps.Keys(c.after.Enabled)) {
		if c.former(host) && c.after.Enabled[host] && !slices.Contains(c.after.Destroyed, host) {
			c.add(Units, true, "etcd is still enabled on %s, which is no longer a member", host)
		}
	}
}

package member

import (
	"path"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
)

// unitPatterns find units with other names, also after their files were removed.
var unitPatterns = []string{"/etc/systemd/system/*etcd*.service*", enabledUnits, "/usr/lib/systemd/system/*etcd*.service*"}

const enabledUnits = "/etc/systemd/system/*.wants/*etcd*.service"

// UnitPatterns returns the patterns whose matches Read needs.
func UnitPatterns() []string { return slices.Clone(unitPatterns) }

// Program is the name under which etcd's processes are requested from a host.
const Program = "etcd"

// UseQuestion asks for what ShowsUse needs.
func UseQuestion() host.Question {
	return host.Question{Processes: []string{Program}, Globs: []string{enabledUnits}}
}

// ShowsUse reports whether an etcd runs on a host, or may start at boot.
func ShowsUse(facts host.Facts) bool {
	return len(facts.Processes[Program]) > 0 || len(facts.Globs[enabledUnits]) > 0
}

// Read finds the installation on a host. expected decides what the facts leave open. With
// fixedUnit, no other unit than the expected one is chosen.
//
// A host can have members of several clusters. So a unit with another name is chosen only
// if it is the only one with the expected peer port. peerURLs are those of the cluster's members,
// for a host whose port the inventory does not know: the only unit that names one of them wins.
func Read(name string, facts host.Facts, expected Installation, fixedUnit bool, peerURLs ...string) Reading {
	c := unitChoice{facts: facts, expected: expected, usual: readUnit(name, facts, expected)}
	others, needed := c.readOthers(name)
	chosen := c.usual
	if !fixedUnit {
		chosen = c.choose(others, peerURLs)
	}
	chosen.Needed = needed
	for _, r := range others {
		if r.Origin == FromHost && r.Unit != chosen.Unit {
			chosen.Others = append(chosen.Others, r.Unit)
		}
	}
	for _, r := range append(others, c.usual) {
		if c.isOtherMember(r, chosen) {
			chosen.OtherMembers = append(chosen.OtherMembers, r.Installation)
		}
	}
	return chosen
}

func (c unitChoice) choose(others []Reading, peerURLs []string) Reading {
	isStranger := func(r Reading) bool { return !r.NamesAnyPeer(peerURLs) }
	related := slices.DeleteFunc(slices.Clone(others), isStranger)
	if c.usual.Origin == FromHost && isStranger(c.usual) && len(related) == 1 {
		return related[0]
	}
	if c.fits(c.usual) && c.runs(c.usual) {
		return c.usual
	}
	if better := c.betterThanUsual(others); len(better) == 1 {
		return better[0]
	}
	return c.usual
}

// NamesAnyPeer reports whether the member's initial-cluster has the address and port of one of some URLs.
func (in Reading) NamesAnyPeer(urls []string) bool {
	return slices.ContainsFunc(textfmt.Items(in.Values["initial-cluster"]), func(item string) bool {
		_, url, _ := strings.Cut(item, "=")
		named := parseEndpoint(url)
		return named.host != "" && slices.ContainsFunc(urls, func(url string) bool {
			return parseEndpoint(url).host == named.host && parseEndpoint(url).port == named.port
		})
	})
}

// isOtherMember leaves out a unit that is out of use, and a second unit for the chosen member's own files.
func (c unitChoice) isOtherMember(r, chosen Reading) bool {
	isInUse := c.runs(r) || c.facts.Units[r.Unit].Enabled == "enabled"
	isSameMember := r.PeerURL == chosen.PeerURL && !chosen.assumed
	return r.Unit != chosen.Unit && r.Origin == FromHost && !r.assumed && isInUse && !isSameMember
}

// A unitChoice compares the units of a host with the usual one, which has the expected name.
type unitChoice struct {
	facts    host.Facts
	expected Installation
	usual    Reading
}

func (c unitChoice) runs(r Reading) bool       { return c.facts.Units[r.Unit].Runs() }
func (c unitChoice) hasProcess(r Reading) bool { return slices.Contains(processUnits(c.facts), r.Unit) }

// fits reports whether a unit may be that of this cluster's member.
func (c unitChoice) fits(r Reading) bool {
	if r.Values != nil {
		return r.PeerURL == "" || PortOf(r.PeerURL) == PortOf(c.expected.PeerURL)
	}
	isUsualUnused := c.usual.Values == nil && !c.runs(c.usual)
	isOnlyCandidate := isUsualUnused && c.hasProcess(r)
	return r.Opaque && c.runs(r) && (r.Unit == c.usual.Unit || isOnlyCandidate)
}

// readOthers returns the other units that start etcd, and the facts that all units need.
func (c unitChoice) readOthers(name string) (all []Reading, needed host.Question) {
	needed = c.usual.Needed
	for _, unit := range otherUnits(c.facts, c.usual.Unit) {
		file := c.facts.Units[unit].Path
		isAlias := file != "" && path.Base(file) != unit && !sharedByInstances(file)
		if isAlias {
			continue
		}
		expected := c.expected
		expected.Unit = unit
		r := readUnit(name, c.facts, expected)
		Extend(&needed, r.Needed)
		if r.Binary != "" || c.hasProcess(r) { // unlike a backup job
			all = append(all, r)
		}
	}
	return all, needed
}

// betterThanUsual returns the units that are more likely the member's; only the running ones, if any runs.
func (c unitChoice) betterThanUsual(others []Reading) []Reading {
	var running, stopped []Reading
	for _, r := range others {
		switch {
		case !c.fits(r):
		case c.runs(r):
			running = append(running, r)
		case !c.fits(c.usual) || c.usual.assumed || r.Origin > c.usual.Origin:
			stopped = append(stopped, r)
		}
	}
	if len(running) > 0 {
		return running
	}
	return stopped
}

// processUnits returns the units that run an etcd process. One that was started by hand
// belongs to the unit of a login, and is not its main process or that of a wrapper.
func processUnits(facts host.Facts) []string {
	var all []string
	for _, p := range facts.Processes[Program] {
		u, isKnown := facts.Units[p.Unit]
		namesEtcd := strings.Contains(p.Unit+strings.Join(u.Args, " "), Program)
		isLogin := isKnown && u.PID != p.PID && !namesEtcd
		if p.Unit != "" && !isLogin {
			all = append(all, p.Unit)
		}
	}
	return all
}

func otherUnits(facts host.Facts, except string) []string {
	all := processUnits(facts)
	for _, pattern := range unitPatterns {
		for _, file := range facts.Globs[pattern] {
			all = append(all, strings.TrimSuffix(path.Base(file), config.KeptPath("")))
		}
	}
	slices.Sort(all)
	return slices.DeleteFunc(slices.Compact(all), func(unit string) bool {
		return unit == except || path.Ext(unit) != ".service" || sharedByInstances(unit)
	})
}

package view

import (
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
)

// A Focus limits the Views of a lane to its own PostgreSQL cluster, so that their cost does not depend on
// the size of the site. Their Hosts are those of the lane and of the members. View.Host finds any other
// host in Site. The keys of other scopes count as unread.
type Focus struct {
	Site     *View    // the whole site, as it was last seen before the lane began
	Prefixes []string // of the scopes whose keys are read
}

// Focused returns a part of f.Site.
func Focused(f *Focus, hosts []string) View {
	v := *f.Site
	v.Focus = f
	v.Derived = new(Derivations)
	v.HostIndex = map[string]int{}
	v.Hosts = nil
	for _, name := range hosts {
		h, isKnown := f.Site.Host(name)
		if _, isListed := v.HostIndex[name]; isKnown && !isListed {
			v.HostIndex[name] = len(v.Hosts)
			v.Hosts = append(v.Hosts, h)
		}
	}
	v.recovery.paused, v.recovery.live = nil, nil
	for _, prefix := range f.Prefixes {
		if scope, exists := PausedScopeOf(*f.Site, prefix); exists {
			v.recovery.paused = append(v.recovery.paused, scope)
		}
		if scope, exists := LiveScopeOf(*f.Site, prefix); exists {
			v.recovery.live = append(v.recovery.live, scope)
		}
	}
	return v
}

// Widened returns a View of the whole site with what some focused Views have seen since. It has the
// members' answers of newest.
func Widened(site, newest View, parts []View) View {
	v := newest
	v.Focus = nil
	v.Derived = new(Derivations)
	v.HostIndex = site.HostIndex
	v.Hosts = slices.Clone(site.Hosts)
	v.Wanted = site.Wanted
	v.Admin.LastSeed = site.Admin.LastSeed
	v.clientProbes = nil
	for _, part := range parts {
		if part.Taken.After(v.Taken) {
			v.Taken = part.Taken
		}
		for _, h := range part.Hosts {
			at, isKnown := v.HostIndex[h.Name]
			if isKnown && h.LastObserved().After(v.Hosts[at].LastObserved()) {
				v.Hosts[at] = h
			}
		}
	}
	v.recovery = widenedKeys(site.recovery, parts)
	return WithInstallations(v, member.AsFound)
}

// widenedKeys counts the keys as read only if those of every scope were.
func widenedKeys(all recoveryState, parts []View) recoveryState {
	isReplaced := map[string]bool{}
	var paused []PausedScope
	var live []ScopeKeys
	for _, part := range parts {
		for _, prefix := range part.Focus.Prefixes {
			if isReplaced[prefix] { // the lanes of a scope's hosts change no keys
				continue
			}
			isReplaced[prefix] = true
			all.keysRead = all.keysRead && part.recovery.keysRead
			all.liveRead = all.liveRead && part.recovery.liveRead
			if scope, exists := PausedScopeOf(part, prefix); exists {
				paused = append(paused, scope)
			}
			if scope, exists := LiveScopeOf(part, prefix); exists {
				live = append(live, scope)
			}
		}
	}
	all.paused = replaceScopes(all.paused, paused, isReplaced, func(s PausedScope) string { return s.Prefix })
	all.live = replaceScopes(all.live, live, isReplaced, func(s ScopeKeys) string { return s.Prefix })
	return all
}

func replaceScopes[S PausedScope | ScopeKeys](old, newer []S, isReplaced map[string]bool, prefixOf func(S) string) []S {
	all := slices.DeleteFunc(slices.Clone(old), func(s S) bool { return isReplaced[prefixOf(s)] })
	all = append(all, newer...)
	slices.SortFunc(all, func(a, b S) int { return strings.Compare(prefixOf(a), prefixOf(b)) })
	return all
}

// isInFocus reports whether an observation asks for the keys of a scope.
func isInFocus(v View, prefix string) bool {
	return v.Focus == nil || slices.Contains(v.Focus.Prefixes, prefix)
}

// HasReadPauseOf reports whether a View shows if a scope has a Pause.
func (v View) HasReadPauseOf(prefix string) bool { return v.recovery.keysRead && isInFocus(v, prefix) }

// HasReadKeysOf reports whether a View shows if a scope is among the LiveScopes.
func (v View) HasReadKeysOf(prefix string) bool { return v.recovery.liveRead && isInFocus(v, prefix) }

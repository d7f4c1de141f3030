package rules

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/sop/capture"
)

// An EndpointList is the list of members in a client's file.
type EndpointList struct {
	Host, Path string
	URLs       []string
	Single     bool // the client is meant to know only one member
}

// A MemberURL is the client URL of the member on a host.
type MemberURL struct {
	Host, URL     string
	IsUnreachable bool // because of a fault
}

// ListMembers requires that each list has all reachable members, and no host that is not a member.
func ListMembers(lists []EndpointList, members []MemberURL) error {
	for _, list := range lists {
		var hosts []string
		named := 0
		for _, m := range members {
			hosts = append(hosts, m.Host)
			switch {
			case slices.Contains(list.URLs, m.URL):
				named++
			case !list.Single && !m.IsUnreachable:
				return fmt.Errorf("%s on %s lists %v, which lacks the member on %s", list.Path, list.Host, list.URLs, m.Host)
			}
		}
		if named == 0 || named != len(list.URLs) {
			return fmt.Errorf("%s on %s lists %v, but the members are on %v", list.Path, list.Host, list.URLs, hosts)
		}
	}
	return nil
}

// NotListed requires that no list has a URL.
func NotListed(lists []EndpointList, url string) error {
	for _, list := range lists {
		if slices.Contains(list.URLs, url) {
			return fmt.Errorf("clients on %s are configured with %s", list.Host, url)
		}
	}
	return nil
}

// LiveMembers are the client URLs of the members that answer.
type LiveMembers struct {
	Voters, Learners []string
	Expected         int      // the number of members before the change
	FormerHosts      []string // of the members that an earlier command has removed
}

// ListVoters requires that each list has no learner, and at least two voters that answer, or all if there are fewer.
func ListVoters(lists []EndpointList, live LiveMembers) error {
	least := min(2, len(live.Voters), live.Expected)
	for _, list := range lists {
		living := 0
		for _, u := range list.URLs {
			if slices.Contains(live.Learners, u) {
				return fmt.Errorf("clients on %s are configured with %s, which is not a voter", list.Host, u)
			}
			if slices.Contains(live.Voters, u) {
				living++
			}
		}
		hasEnough := living >= least || (list.Single && living > 0)
		if !hasEnough && !slices.Contains(live.FormerHosts, list.Host) {
			return fmt.Errorf("clients on %s are configured with %v, of which only %d are live voters", list.Host, list.URLs, living)
		}
	}
	return nil
}

// StaleClients judges the clients that know only the initial endpoints. If served is true, the members must
// serve them. Otherwise none of their endpoints may be a member's, and their calls must fail.
func StaleClients(clients []workload.Standing, members []MemberURL, served bool) error {
	if len(clients) == 0 {
		return errors.New("the load has no stale clients")
	}
	for _, c := range clients {
		known := slices.ContainsFunc(members, func(m MemberURL) bool { return slices.Contains(c.Knows, m.URL) })
		if c.Served != served || known != served {
			return fmt.Errorf("a client with the endpoints %v: served %v, by %s; one of its endpoints is a member: %v",
				c.Knows, c.Served, c.Endpoint, known)
		}
	}
	return nil
}

// An AdvertisedURL is a client URL in the member list.
type AdvertisedURL struct {
	URL     string
	LabHost string // the host of the lab that it names; empty for none
	Err     error  // of a connection to it, which is tried only on the member's own host
}

// UsableClientURL requires that one of the URLs that a member advertises is on its host, and works.
func UsableClientURL(name string, urls []AdvertisedURL) error {
	var problems []error
	var outside []string
	for _, u := range urls {
		switch {
		case u.LabHost == name && u.Err == nil:
			return nil
		case u.LabHost == name:
			problems = append(problems, u.Err)
		case u.LabHost != "":
			problems = append(problems, fmt.Errorf("%s is on another host", u.URL))
		case isLocalOnly(capture.HostIn(u.URL)):
			problems = append(problems, fmt.Errorf("%s leads each client to its own host", u.URL))
		default:
			outside = append(outside, u.URL)
		}
	}
	if len(outside) > 0 {
		return Undecided("the member on %s advertises %s, which the lab cannot try", name, strings.Join(outside, ", "))
	}
	return fmt.Errorf("the member on %s advertises no client URL that other hosts can use: %w", name, errors.Join(problems...))
}

// isLocalOnly reports whether the host part of a URL means the client's own host.
func isLocalOnly(name string) bool {
	address, err := netip.ParseAddr(name)
	return name == "" || name == "localhost" || err == nil && (address.IsLoopback() || address.IsUnspecified())
}

// SameURLs fails if a member has lost all the client URLs that it had before an event.
func SameURLs(name, event string, before, after []string) error {
	isKept := func(url string) bool { return slices.Contains(after, url) }
	if len(before) == 0 || slices.ContainsFunc(before, isKept) {
		return nil
	}
	return fmt.Errorf("after %s, etcd on %s serves %s, but its clients use %s",
		event, name, cmp.Or(strings.Join(after, ", "), "only its own host"), strings.Join(before, ", "))
}

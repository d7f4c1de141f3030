package procedure

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/internal/fact"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/member"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/safeguard"
	"github.com/etcdrill/etcdrill/sop/internal/settings"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/internal/view"
	"github.com/etcdrill/etcdrill/sop/pki"
)

// A side is the peer side or the client side of a member.
type side struct {
	listenKey, advertiseKey string
	present, wanted         int   // ports
	ports                   []int // all that take part in the change
}

func (c memberChange) sides(v view.View) []side {
	return []side{
		{
			listenKey:    "listen-peer-urls",
			advertiseKey: "initial-advertise-peer-urls",
			present:      member.PortOf(v.PeerURL(c.host)),
			wanted:       member.PortOf(c.wanted.PeerURL),
			ports:        c.record.PeerPorts,
		},
		{
			listenKey:    "listen-client-urls",
			advertiseKey: "advertise-client-urls",
			present:      member.PortOf(v.ClientURL(c.host)),
			wanted:       member.PortOf(c.wanted.ClientURL),
			ports:        c.record.ClientPorts,
		},
	}
}

// atPort returns a list of URLs in which those that take part in the change have another port.
func (s side) atPort(list string, port int) (urls []string) {
	for _, url := range settings.Items(list) {
		if slices.Contains(s.ports, member.PortOf(url)) {
			url = member.WithPort(url, port)
		}
		urls = withNew(urls, url)
	}
	return urls
}

// portSettings returns the URLs of a member while it has both ports, and afterwards.
func (c memberChange) portSettings(v view.View) (opened, closed settings.Values) {
	values := view.InstallationOn(v, c.host).Next.Values
	opened, closed = settings.Values{}, settings.Values{}
	for _, s := range c.sides(v) {
		if len(s.ports) == 0 {
			continue
		}
		listen := values[s.listenKey]
		both := withNew(settings.Items(listen), slices.Concat(s.atPort(listen, s.present), s.atPort(listen, s.wanted))...)
		opened[s.listenKey] = strings.Join(both, ",")
		opened[s.advertiseKey] = strings.Join(s.atPort(values[s.advertiseKey], s.wanted), ",")
		closed[s.listenKey] = strings.Join(s.atPort(listen, s.wanted), ",")
	}
	return opened, closed
}

// portSafeguards check that the member can open its new ports.
func (c memberChange) portSafeguards(v view.View) (needs []plan.Safeguard) {
	for _, s := range c.sides(v) {
		if s.present != s.wanted {
			needs = append(needs, listensItself(c.host, s), newPortFree(c.host, s))
		}
	}
	return needs
}

// listensItself refuses a port that belongs to a proxy, or is etcd's default.
func listensItself(h string, s side) plan.Safeguard {
	return plan.Safeguard{
		Name: safeguard.SettingsEditable,
		Show: "ss -ltnp",
		Holds: func(v view.View) error {
			c, err := view.SettingsOn(v, h)
			if err != nil {
				return plan.RefuseUnknownSettings(h, err)
			}
			takesPart := func(port int) bool { return slices.Contains(s.ports, port) }
			if slices.ContainsFunc(view.PortsIn(c.Values[s.listenKey]), takesPart) {
				return nil
			}
			return &plan.Refusal{
				Host: h,
				Found: fmt.Sprintf("%s does not have the member's port %d, so a proxy may serve it",
					s.listenKey, s.present),
				Needed: "a member that listens on its own port",
				Hint:   "change the port by hand, or take the change back in " + v.Inventory.Path,
			}
		},
	}
}

func newPortFree(h string, s side) plan.Safeguard {
	return plan.Safeguard{
		Name: safeguard.PortsFree,
		Show: "ss -ltnp",
		Holds: func(v view.View) error {
			by, isTaken := view.HostOrZero(v, h).Facts.Ports[s.wanted]
			isOwn := slices.Contains(view.PortsIn(view.InstallationOn(v, h).Next.Values[s.listenKey]), s.wanted)
			if !isTaken || isOwn {
				return nil
			}
			return &plan.Refusal{
				Host:   h,
				Found:  fmt.Sprintf("port %d is in use by %s", s.wanted, by),
				Needed: "a free port",
				Hint:   "choose another port in " + v.Inventory.Path + ", or stop the process that listens on it",
			}
		},
	}
}

// peerURLSteps put the new peer URL into the member list, once the member listens there.
func (c memberChange) peerURLSteps(v view.View, hosts []string) []plan.Step {
	if v.PeerURL(c.host) == c.wanted.PeerURL {
		return nil
	}
	a := plan.UpdatePeerURL{ID: c.id, Host: c.host, URL: c.wanted.PeerURL}
	update := updatePeerURL(a, guard.QuorumHolds(), peerURLMayChange(c.host), newPeerPortReached(c))
	return []plan.Step{plan.Reading(update, fact.OtherHosts(hosts...), fact.PeerLinks)}
}

func updatePeerURL(a plan.UpdatePeerURL, needs ...plan.Safeguard) plan.Step {
	return plan.Step{
		ID:    plan.StepUpdatePeerURL,
		Title: "update the peer URL",
		Needs: needs,
		Act:   a,
		Until: func(v view.View) error {
			if m, _ := v.ByID(a.ID); !slices.Contains(m.PeerURLs, a.URL) {
				return fmt.Errorf("the member list does not have %s", a.URL)
			}
			return nil
		},
		Patience: plan.Electing,
		Etcd:     true,
	}
}

func newPeerPortReached(c memberChange) plan.Safeguard {
	address := view.WithoutScheme(c.wanted.PeerURL)
	return plan.Safeguard{
		Name: safeguard.PeersReach,
		Show: "nc -z HOST PEER_PORT",
		Holds: func(v view.View) error {
			for _, m := range v.Voters() {
				from := v.HostOf(m)
				problem, tried := view.HostOrZero(v, from).Facts.Dials[address]
				if !tried {
					problem = "it could not be tested"
				}
				if from != c.host && problem != "" {
					return &plan.Refusal{
						Host: from,
						Found: fmt.Sprintf("the host cannot reach %s: %s. The members still use the old port",
							address, problem),
						Needed: "a new peer port that is open to all voters",
						Hint:   "open the port in the firewall, then run the same command again",
					}
				}
			}
			return nil
		},
	}
}

// closeSafeguards come before the edit, because any restart after it closes the ports.
func (c memberChange) closeSafeguards(hosts []string, isLast bool) []plan.Safeguard {
	needs := []plan.Safeguard{guard.QuorumHolds(), listedAsWanted(c)}
	if _, closesClientPort := c.close.Values["listen-client-urls"]; !closesClientPort {
		return needs
	}
	old := slices.DeleteFunc(slices.Clone(c.record.ClientPorts), func(port int) bool {
		return port == member.PortOf(c.wanted.ClientURL)
	})
	needs = append(needs, step.NoClientLists(c.host, old), step.ClientListsKnown(), step.OldPortsIdle(hosts))
	if isLast {
		needs = append(needs, step.PatroniKnowsNewPort(c.host, hosts))
	}
	return needs
}

func listedAsWanted(c memberChange) plan.Safeguard {
	return plan.Safeguard{
		Name:    safeguard.SameList,
		Show:    "etcdctl member list",
		Passing: plan.Electing,
		Holds:   c.isListedAsWanted(),
	}
}

// nameFree requires that no other member has the new name, and that files/pki has no certificate of
// another host under it.
func nameFree(c memberChange) plan.Safeguard {
	return plan.Safeguard{
		Name: safeguard.InventorySettings,
		Show: "etcdctl member list",
		Holds: func(v view.View) error {
			r := &plan.Refusal{
				Host:   c.host,
				Needed: "a name that is not in use",
				Hint:   "choose another etcd_member_name",
			}
			for _, m := range v.Members {
				if m.Name == c.wanted.Name && m.ID != c.id {
					r.Found = fmt.Sprintf("the member on %s has the name %s", v.HostOf(m), m.Name)
					return r
				}
			}
			cert, isIssued := v.Admin.Issued[c.wanted.Name]
			if isIssued && !pki.IssuedTo(cert, view.HostOfURL(c.wanted.PeerURL)) {
				r.Found = fmt.Sprintf("files/pki/etcd/%s.crt is the certificate of another host", c.wanted.Name)
				return r
			}
			return nil
		},
	}
}

func recordReadable(c memberChange) plan.Safeguard {
	return plan.Safeguard{
		Name: safeguard.SettingsEditable,
		Show: "cat FILE",
		Holds: func(v view.View) error {
			return &plan.Refusal{
				Host:   c.host,
				Found:  fmt.Sprintf("%s is damaged: %v", c.recordPath(v), c.record.Damage),
				Needed: "the record of the change that has begun",
				Hint:   "remove the file, and the old ports and directories of this member by hand",
			}
		},
	}
}

// checkScheme refuses an inventory that has another scheme than the members.
func checkScheme(v view.View) error {
	for _, h := range v.Wanted.Hosts {
		if present, differs := view.OtherScheme(v, h.Name); differs {
			return plan.Refuse(safeguard.InventorySettings, h.Name, "set etcd_scheme: "+present+" in "+v.Inventory.Path,
				"the member uses %s, and the inventory does not. %s", present, SchemeIsKept)
		}
	}
	return nil
}

// SchemeIsKept says why a change of etcd_scheme is not rolled out.
const SchemeIsKept = "etcdrill does not convert a cluster between HTTP and TLS: " +
	"it updates the endpoints of the clients, and not their certificates or TLS settings"

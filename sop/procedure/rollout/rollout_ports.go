package rollout

import (
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/settings"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/varname"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/internal/system/shell"
	"github.com/etcdrill/etcdrill/sop/pki"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/fact"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/plan/show"
	"github.com/etcdrill/etcdrill/sop/procedure"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A side is the peer side or the client side of a member.
type side struct {
	listenKey, advertiseKey string
	present, wanted         int   // ports
	ports                   []int // all that take part in the change
	// isPublished is set if a restart puts the advertised URLs into the member list.
	isPublished bool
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
			isPublished:  true,
		},
	}
}

// portSettings returns the URLs of a member after the second, the third and the fourth round.
func (c memberChange) portSettings(v view.View) (opened, advertised, closed settings.Values) {
	values := view.InstallationOn(v, c.host).Next.Values
	opened, advertised, closed = settings.Values{}, settings.Values{}, settings.Values{}
	for _, s := range c.sides(v) {
		if len(s.ports) == 0 {
			continue
		}
		listen, advertise := values[s.listenKey], values[s.advertiseKey]
		both := procedure.WithNew(textfmt.Items(listen), textfmt.Items(member.WithPorts(listen, s.ports, s.present, s.wanted))...)
		opened[s.listenKey] = strings.Join(both, ",")
		advertised[s.advertiseKey] = member.WithPorts(advertise, s.ports, s.wanted)
		closed[s.listenKey] = member.WithPorts(listen, s.ports, s.wanted)

		opened[s.advertiseKey] = advertised[s.advertiseKey]
		lacksOnlyRestart := len(both) == len(textfmt.Items(listen)) && advertise == advertised[s.advertiseKey]
		if s.isPublished && !lacksOnlyRestart {
			opened[s.advertiseKey] = member.WithPorts(advertise, s.ports, s.present)
		}
	}
	return opened, advertised, closed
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
		Show: show.OnHost("ss -ltnp"),
		Holds: func(v view.View) error {
			c, err := v.SettingsOn(h)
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
				Hint: advice.Say("change the port by hand, or take the change back in " +
					view.FilesWithVariables(v, varname.Port, varname.PeerPort)),
			}
		},
	}
}

func newPortFree(h string, s side) plan.Safeguard {
	return plan.Check(safeguard.PortsFree, func(v view.View) error {
		by, isTaken := v.HostOrZero(h).Facts.Ports[s.wanted]
		in := view.InstallationOn(v, h)
		isOwn := slices.Contains(view.PortsIn(in.Next.Values[s.listenKey]), s.wanted)
		isRecorded := slices.Contains(slices.Concat(in.Rollout.ClientPorts, in.Rollout.PeerPorts), s.wanted)
		closesAtRestart := isRecorded && strings.HasPrefix(by, member.Program) && v.IsNewerThanProcess(h, in.Conf)
		if !isTaken || isOwn || closesAtRestart {
			return nil
		}
		return &plan.Refusal{
			Host:   h,
			Found:  fmt.Sprintf("port %d is in use by %s", s.wanted, by),
			Needed: "a free port",
			Hint: advice.Say("choose another port in " +
				view.FilesWithVariables(v, varname.Port, varname.PeerPort) + ", or stop the process that listens on it"),
		}
	})
}

// peerURLSteps put the new peer URL into the member list, once the member listens there.
func (c memberChange) peerURLSteps(v view.View, hosts []string) []plan.Step {
	if v.PeerURL(c.host) == c.wanted.PeerURL {
		return nil
	}
	a := plan.UpdatePeerURL{ID: c.id, Host: c.host, URL: c.wanted.PeerURL}
	update := procedure.UpdatePeerURL(a, guard.QuorumHolds(), procedure.PeerURLMayChange(c.host), newPeerPortReached(c))
	return []plan.Step{update.Reading(fact.OtherHosts(hosts...), fact.PeerLinks)}
}

func newPeerPortReached(c memberChange) plan.Safeguard {
	address := view.WithoutScheme(c.wanted.PeerURL)
	return plan.Check(safeguard.PeersReach, func(v view.View) error {
		for _, m := range v.Voters() {
			from := v.HostOf(m)
			problem, tried := v.HostOrZero(from).Facts.Dials[address]
			if !tried {
				problem = "it could not be tested"
			}
			if from != c.host && problem != "" {
				return &plan.Refusal{
					Host: from,
					Found: fmt.Sprintf("the host cannot reach %s: %s. The member on %s still uses its old port",
						address, problem, c.host),
					Needed: "a new peer port that is open to all voters",
					Show:   dialByHand(from, c.wanted.PeerURL),
					Hint:   advice.Say("open the port in the firewall, then run the same command again"),
				}
			}
		}
		return nil
	})
}

// dialByHand returns the command that connects from a host to the port of a URL.
func dialByHand(from, url string) advice.Command {
	port := strconv.Itoa(member.PortOf(url))
	return advice.RunOnHost(from, shell.Join("nc", "-zv", "-w", "3", view.HostOfURL(url), port))
}

// newClientPortsReached requires that the hosts of the clients reach the new ports of all members. A client
// that follows the member list, as Patroni does, uses a port as soon as it is advertised.
func newClientPortsReached(members []string) plan.Safeguard {
	return plan.Waivable(plan.Check(safeguard.ClientReaches, func(v view.View) error {
		for _, from := range plan.EndpointListHosts(v) {
			for _, h := range members {
				url := view.InstallationOn(v, h).Wanted.ClientURL
				if problem := whyNewPortIsBlocked(v, from, h); problem != "" {
					return &plan.Refusal{
						Host: from,
						Found: fmt.Sprintf("the host cannot reach %s: %s. The member still advertises the old port",
							view.WithoutScheme(url), problem),
						Needed: "a new client port that is open to all clients",
						Show:   dialByHand(from, url),
						Hint:   advice.Say("open the port in the firewall, then run the same command again"),
					}
				}
			}
		}
		return nil
	}))
}

// whyNewPortIsBlocked returns "" also for a host that does not reach the old port: it is no client.
func whyNewPortIsBlocked(v view.View, from, to string) string {
	in, dials := view.InstallationOn(v, to), v.HostOrZero(from).Facts.Dials
	problem, tried := dials[view.WithoutScheme(in.Wanted.ClientURL)]
	switch {
	case in.ClientURL == in.Wanted.ClientURL || dials[view.WithoutScheme(in.ClientURL)] != "":
		return ""
	case !tried && slices.Contains(plan.PostgresHosts(v), from):
		return "it could not be tested"
	}
	return problem
}

// listensOnBothPorts holds when the configuration has the client ports of the second round.
func (c memberChange) listensOnBothPorts() plan.Condition {
	listen := plan.EditSettings{Host: c.host, Values: settings.Values{}}
	if urls, opens := c.open.Values["listen-client-urls"]; opens {
		listen.Values["listen-client-urls"] = urls
	}
	return guard.Edited(listen)
}

func (c memberChange) closesClientPort() bool { return c.close.Values["listen-client-urls"] != "" }

// reloadPatroni makes sure that each Patroni knows a new port before the last old one closes. A Patroni
// reloads the member list when its member stops and another old port is open; see step.ForcePatroniDiscovery.
// So it is enough that the last member restarts after the first one has advertised its new port, which it
// does anyway unless the third round was interrupted.
func (r rollout) reloadPatroni(v view.View, closing []memberChange) []plan.Stage {
	if len(closing) < 2 || len(step.PatroniHosts(v)) == 0 {
		return nil
	}
	first, last := closing[0], closing[len(closing)-1]
	if len(last.advertise.Values) > 0 {
		return nil
	}
	restarted := plan.All(first.isListedAsWanted(), func(v view.View) error {
		uptime, runs := plan.EtcdUptime(v, last.host)
		if uptimeOfFirst, _ := plan.EtcdUptime(v, first.host); !runs || uptime >= uptimeOfFirst {
			return fmt.Errorf("etcd on %s has not been restarted since %s has its new port", last.host, first.host)
		}
		return nil
	})
	steps := procedure.RestartStage(v, last.host, restarted, r.soak).Steps
	for i, s := range steps {
		steps[i] = s.Reading(fact.OtherHosts(first.host))
	}
	return []plan.Stage{procedure.Stage("make Patroni reload the member list", steps...)}
}

// oldPortWarnings name the files that have an old client port, and that a plan does not update.
func oldPortWarnings(v view.View, pl plan.Plan) (all []advice.Note) {
	updated := map[[2]string]bool{}
	for _, s := range pl.Steps() {
		for _, e := range plan.EffectsOf[plan.WritesFile](s.Act, v) {
			hasPort := e.Role == plan.EndpointFile || e.Role == plan.MemberFile
			if hasPort && (e.Path == v.LayoutOn(e.Host).Conf || s.Until(v) != nil) {
				updated[[2]string{e.Host, e.Path}] = true
			}
		}
	}
	for _, h := range v.Hosts {
		for file, f := range h.Facts.Files {
			if updated[[2]string{h.Name, file}] {
				updated[[2]string{h.Name, f.Real}] = true
			}
		}
		files := slices.DeleteFunc(slices.Clone(h.Facts.Mentions), func(file string) bool {
			isBackup := strings.Contains(path.Base(file), ".etcdrill")
			isTarget := slices.ContainsFunc(v.Wanted.TargetDirs, func(dir string) bool { return view.IsWithin(file, dir) })
			return updated[[2]string{h.Name, file}] || isBackup || isTarget
		})
		if len(files) > 0 {
			all = append(all, advice.NoteOn(h.Name, "on %s, change the old client port by hand in %s",
				h.Name, strings.Join(files, ", ")))
		}
	}
	return all
}

// closeSafeguards come before the edit, because any restart after it closes the ports.
func (c memberChange) closeSafeguards(hosts []string, isOnlyOldPort bool) []plan.Safeguard {
	needs := []plan.Safeguard{guard.QuorumHolds(), listedAsWanted(c)}
	if !c.closesClientPort() {
		return needs
	}
	old := slices.DeleteFunc(slices.Clone(c.record.ClientPorts), func(port int) bool {
		return port == member.PortOf(c.wanted.ClientURL)
	})
	needs = append(needs, step.NoClientLists(c.host, old), step.ClientListsKnown(), step.OldPortsIdle(hosts))
	if isOnlyOldPort { // see reloadPatroni
		needs = append(needs, step.PatroniKnowsNewPort(c.host, hosts))
	}
	return needs
}

func listedAsWanted(c memberChange) plan.Safeguard {
	return plan.Safeguard{
		Name:      safeguard.SameList,
		Show:      show.Shell("etcdctl member list"),
		WaitsUpTo: plan.Electing,
		Holds:     c.isListedAsWanted(),
	}
}

// nameFree requires that no other member has the new name, and that files/pki has no certificate of
// another host under it.
func nameFree(c memberChange) plan.Safeguard {
	return plan.Check(safeguard.InventorySettings, func(v view.View) error {
		r := &plan.Refusal{
			Host:   c.host,
			Needed: "a name that is not in use",
			Hint:   advice.Say("choose another etcd_member_name"),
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
	})
}

func recordReadable(c memberChange) plan.Safeguard {
	return plan.Safeguard{
		Name: safeguard.SettingsEditable,
		Show: show.OnHost("cat %s", show.Computed("FILE", func(v view.View, _ string) string { return c.recordPath(v) })),
		Holds: func(v view.View) error {
			return &plan.Refusal{
				Host:   c.host,
				Found:  fmt.Sprintf("%s is damaged: %v", c.recordPath(v), c.record.Damage),
				Needed: "the record of the change that has begun",
				Hint:   advice.Say("remove the file, and the old ports and directories of this member by hand"),
			}
		},
	}
}

// checkScheme refuses an inventory that has another scheme than the members.
func checkScheme(v view.View) error {
	for _, h := range v.Wanted.Hosts {
		present, differs := view.OtherScheme(v, h.Name)
		if !differs {
			continue
		}
		refusal := plan.Refusal{
			Safeguard: safeguard.InventorySettings, Host: h.Name,
			Found: fmt.Sprintf("the member uses %s, and the inventory does not. %s", present, SchemeIsKept),
			Hint:  advice.Say("set etcd_scheme: " + present + " in " + view.FilesWithVariables(v, varname.Scheme)),
		}
		if m, _ := v.At(h.Name); slices.Contains(m.ClientURLs, v.ClientURL(h.Name)) {
			refusal.Found = fmt.Sprintf("the member's configuration has %s, but it advertises %s", present, v.ClientURL(h.Name))
			refusal.Hint = advice.Say("correct the URLs and TLS settings of etcd on " + h.Name +
				" before it restarts, and also those in your installer's templates")
		}
		return &refusal
	}
	return nil
}

// SchemeIsKept says why a change of etcd_scheme is not rolled out.
const SchemeIsKept = "etcdrill does not convert a cluster between HTTP and TLS: " +
	"it updates the endpoints of the clients, and not their certificates or TLS settings. " +
	"To turn TLS on, use the script in docs/tasks/turn-on-tls.md"

package step

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/health/census"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/probe"
	"github.com/etcdrill/etcdrill/sop/internal/system/shell"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/plan/show"
	"github.com/etcdrill/etcdrill/sop/view"
)

// --- safeguards ---

// EndpointHostsReachable checks that the hosts with endpoint lists are reachable, because the lists
// have to be updated. It returns one safeguard for each host, so that each can be waived
// separately.
func EndpointHostsReachable(v view.View, except ...string) []plan.Safeguard {
	return HostsReachable(slices.DeleteFunc(plan.EndpointListHosts(v), func(h string) bool { return slices.Contains(except, h) }))
}

// HostsReachable returns a waivable safeguard for each host, which requires SSH access to it.
func HostsReachable(names []string) []plan.Safeguard {
	var all []plan.Safeguard
	for _, name := range names {
		all = append(all, plan.Waivable(plan.Safeguard{Name: safeguard.ReferencesReachable, Show: show.AsLogin("true"),
			Holds: func(v view.View) error {
				h, ok := v.Host(name)
				if ok && h.Reachable() {
					return nil
				}
				found, remedy := WhyUnreachable(v, name)
				return &plan.Refusal{
					Host:   name,
					Found:  found,
					Needed: "SSH access to every host that has an endpoint list",
					Hint:   advice.Say(remedy + ", or add -waive=references-reachable:" + name),
				}
			}}))
	}
	return all
}

// WhyUnreachable returns the reason why a host cannot be used, and the remedy. A host that is only
// in the member list was never contacted.
func WhyUnreachable(v view.View, name string) (found, remedy string) {
	if h, tried := v.Host(name); h.LacksSudo {
		return h.Problem, view.SudoHint
	} else if tried {
		return name + " cannot be reached: " + h.Problem, view.AccessAdvice(h, "bring the host back")
	}
	if slices.Contains(census.FormerAddresses(v), name) {
		return "the member list has the outdated address " + name, "correct that peer URL as status advises"
	}
	return name + " is not in the inventory", "add it to the inventory"
}

// clientFileEditable checks that a client's file can be read, and that its endpoints can be
// edited automatically.
func clientFileEditable(a plan.Refresh) plan.Safeguard {
	return plan.Waivable(plan.Safeguard{Name: safeguard.ReferencesEditable, Show: show.OnHost("less %s", show.Word(plan.RefreshPath(a))),
		Holds: func(v view.View) error {
			s, why := plan.ListStatusOf(v, a)
			switch {
			case s != plan.ListNotEditable:
				return nil
			case plan.IsHiddenError(why):
				return why
			}
			r := plan.Refusal{
				Host:   a.Host,
				Found:  why.Error(),
				Needed: "a list of endpoints that can be edited in place",
				Hint:   advice.Say(editByHandHint(v, a)),
			}
			if o, found := plan.FindOverride(v.HostOrZero(a.Host), plan.RefreshPath(a)); found {
				r.Needed = "an endpoint list that still has available voters after the change"
				r.Hint = advice.Say(overrideHint(o, v, a))
				r.Show = advice.RunOnHost(a.Host, shell.Join("systemctl", "cat", plan.ClientUnit(v, a)))
			}
			r.Hint = r.Hint.Add(", or add -waive=references-editable:" + a.Host)
			return &r
		}})
}

// editByHandHint has the new list, and all files of the same kind on the host that need it.
func editByHandHint(v view.View, a plan.Refresh) string {
	files := []string{plan.RefreshPath(a)}
	h := v.HostOrZero(a.Host)
	for _, c := range h.FoundClients {
		other := a
		other.At = c.Path
		status, _ := plan.ListStatusOf(v, other)
		if plan.ClientFileKinds[c.Kind] == a.File && status == plan.ListNotEditable {
			files = textfmt.AppendNew(files, c.Path)
		}
	}
	list := slices.Clone(plan.WantedEndpoints(a, v))
	hint := "edit the endpoints by hand in " + strings.Join(files, " and ")
	if a.File != view.PatroniConf {
		return hint + ": they should be " + strings.Join(list, ",")
	}
	for i, url := range list {
		list[i] = view.WithoutScheme(url)
	}
	return hint + `: in the section etcd3, replace them by "hosts: ` + strings.Join(list, ",") + `"`
}

// ownFileEditable checks that a member's or etcdctl's file can be edited in place. After the
// membership change it would be too late to find out.
func ownFileEditable(a plan.Refresh) plan.Safeguard {
	return plan.Safeguard{Name: safeguard.OwnReferences, Show: show.OnHost("less %s", show.Word(plan.RefreshPath(a))),
		Holds: func(v view.View) error {
			h, _ := v.Host(a.Host)
			f := h.Facts.Files[plan.RefreshPath(a)]
			if !f.Exists || f.Problem != "" {
				return nil
			}
			if _, err := plan.RefreshedContent(v, f.Content, a); err != nil && !errors.Is(err, config.ErrNoEndpoints) { // a file without endpoints is not changed
				return &plan.Refusal{
					Host:   a.Host,
					Found:  fmt.Sprintf("%s: %v", plan.RefreshPath(a), err),
					Needed: "a file that can be edited in place",
					Hint:   advice.Say("correct the file by hand, then run the same command again"),
				}
			}
			return nil
		}}
}

// enoughLiveEndpoints checks that a new endpoint list has two live voters, or one if it lists only
// one voter.
func enoughLiveEndpoints(a plan.Refresh) plan.Safeguard {
	return plan.Safeguard{
		Name:      safeguard.LivingEndpoints,
		Show:      show.Shell("etcdctl endpoint status --cluster"),
		WaitsUpTo: plan.Electing,
		Holds: func(v view.View) error {
			want := plan.WantedEndpoints(a, v)
			if n, least := plan.CountLiveVotersIn(v, want, a.Without), min(2, view.CountMembersIn(v, want)); n < least || least == 0 {
				return &plan.Refusal{
					Host:   a.Host,
					Found:  fmt.Sprintf("of the endpoints %s, only %d answer", strings.Join(want, ", "), n),
					Needed: fmt.Sprintf("%d available voters in every endpoint list", max(least, 1)),
					Hint:   advice.Say("bring the members back first: a client whose endpoints are all down loses access to etcd"),
				}
			}
			return nil
		},
	}
}

// ClientCanConnect checks the probes of a client against the live voters in its new list. If strict is set,
// the client is about to be restarted: a probe without a result fails too, and so does a request that no
// voter serves. Otherwise such a client loses nothing by the new list.
func ClientCanConnect(a plan.Refresh, strict bool) plan.Safeguard {
	return plan.Waivable(plan.Safeguard{
		Name: safeguard.ClientReaches,
		Show: show.Call(advice.StatusAsRoot()),
		Holds: func(v view.View) error {
			h, file := v.HostOrZero(a.Host), plan.RefreshPath(a)
			if !h.Facts.Files[file].Exists {
				return nil
			}
			probes, someServe := map[string]view.ClientProbe{}, false
			for _, c := range h.Connections {
				if c.File == file {
					probes[c.Endpoint], someServe = c, someServe || c.Outcome == probe.Accepted || c.Denied
				}
			}
			const needed = "a client that can connect to every member"
			for _, u := range liveURLsInList(v, a) {
				switch c := probes[u]; {
				case c.Link == probe.LinkFails:
					return &plan.Refusal{
						Host:   a.Host,
						Needed: needed,
						Hint:   advice.Say("check the firewall, and that the cluster's CA signed the certificate"),
						Found: fmt.Sprintf("with the certificate in %s, the host cannot connect to %s: %s",
							file, u, c.Reason),
					}
				case c.Outcome == probe.Rejected && !c.Denied && (strict || someServe):
					return &plan.Refusal{
						Host:   a.Host,
						Needed: needed,
						Hint:   advice.Say("compare the settings of the members: %s", advice.StatusAsRoot()),
						Found:  fmt.Sprintf("%s rejects the request of the client with %s: %s", u, file, c.Reason),
					}
				case c.Endpoint == "" && v.Examined: // status does not probe every member
				case c.Link == probe.LinkUnknown && strict:
					return &plan.Refusal{
						Host:   a.Host,
						Needed: needed,
						Hint:   advice.Say("test the connection yourself, then add -waive=client-reaches:" + a.Host),
						Found: fmt.Sprintf("the connection to %s with the certificate in %s could not be tested%s",
							u, file, guard.ColonSuffix(c.Reason)),
					}
				}
			}
			return nil
		},
	})
}

// liveURLsInList returns the URLs of the live voters in a client's new list.
func liveURLsInList(v view.View, a plan.Refresh) (urls []string) {
	want := plan.WantedEndpoints(a, v)
	for _, m := range v.LivingVoters() {
		for _, u := range view.ReachableClientURLs(v, m) {
			if !slices.Contains(a.Without, v.HostOf(m)) && config.MeetsCluster(want, []string{u}) {
				urls = append(urls, u)
			}
		}
	}
	return urls
}

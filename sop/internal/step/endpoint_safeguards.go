package step

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/view"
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
		all = append(all, plan.Waivable(plan.Safeguard{Name: "references-reachable", Show: "ssh HOST true",
			Holds: func(v view.View) error {
				h, ok := v.Host(name)
				if ok && h.Reachable() {
					return nil
				}
				found, remedy := WhyUnreachable(v, name)
				return &plan.Refusal{Host: name, Found: found, Needed: "SSH access to every host that has an endpoint list",
					Hint: remedy + ", or add -waive=references-reachable:" + name}
			}}))
	}
	return all
}

// WhyUnreachable returns the reason why a host cannot be used, and the remedy. A host that is only
// in the member list was never contacted.
func WhyUnreachable(v view.View, name string) (found, remedy string) {
	if h, tried := v.Host(name); view.LacksSudo(h) {
		return h.Problem, view.SudoHint
	} else if tried {
		return name + " cannot be reached: " + h.Problem, view.AccessAdvice(h, "bring the host back")
	}
	return name + " is not in the inventory", "add it to the inventory"
}

// clientFileEditable checks that a client's file can be read, and that its endpoints can be
// edited automatically.
func clientFileEditable(a plan.Refresh) plan.Safeguard {
	return plan.Waivable(plan.Safeguard{Name: "references-editable", Show: "less " + plan.RefreshPath(a),
		Holds: func(v view.View) error {
			s, why := plan.ListStatusOf(v, a)
			switch {
			case s != plan.ListNotEditable:
				return nil
			case plan.IsHiddenError(why):
				return why
			}
			r := &plan.Refusal{Host: a.Host, Found: why.Error(), Needed: "a list of endpoints that can be edited in place", Hint: "edit the endpoints by hand"}
			if o, found := plan.FindOverride(view.HostOrZero(v, a.Host), plan.RefreshPath(a)); found {
				r.Needed, r.Hint, r.Show = "an endpoint list that still has available voters after the change", overrideHint(o, v, a), "systemctl cat "+plan.ClientUnit(v, a)
			}
			r.Hint += ", or add -waive=references-editable:" + a.Host
			return r
		}})
}

// ownFileEditable checks that a member's or etcdctl's file can be edited in place. After the
// membership change it would be too late to find out.
func ownFileEditable(a plan.Refresh) plan.Safeguard {
	return plan.Safeguard{Name: "own-references", Show: "less " + plan.RefreshPath(a),
		Holds: func(v view.View) error {
			h, _ := v.Host(a.Host)
			f := h.Facts.Files[plan.RefreshPath(a)]
			if !f.Exists || f.Problem != "" {
				return nil
			}
			if _, err := plan.RefreshedContent(v, f.Content, a); err != nil && !errors.Is(err, config.ErrNoEndpoints) { // a file without endpoints is not changed
				return &plan.Refusal{Host: a.Host, Found: fmt.Sprintf("%s: %v", plan.RefreshPath(a), err), Needed: "a file that can be edited in place", Hint: "correct the file by hand, then run the same command again"}
			}
			return nil
		}}
}

// enoughLiveEndpoints checks that a new endpoint list has two live voters, or one if it lists only
// one voter.
func enoughLiveEndpoints(a plan.Refresh) plan.Safeguard {
	return plan.Safeguard{Name: "living-endpoints", Show: "etcdctl endpoint status --cluster", Passing: plan.Electing,
		Holds: func(v view.View) error {
			want := plan.WantedEndpoints(a, v)
			if n, least := plan.CountLiveVotersIn(v, want, a.Without), min(2, view.CountMembersIn(v, want)); n < least || least == 0 {
				return &plan.Refusal{Host: a.Host, Found: fmt.Sprintf("of the endpoints %s, only %d answer", strings.Join(want, ", "), n), Needed: fmt.Sprintf("%d available voters in every endpoint list", max(least, 1)),
					Hint: "bring the members back first: a client whose endpoints are all down loses access to etcd"}
			}
			return nil
		}}
}

// ClientCanConnect checks that the live voters accept a client's certificate in a connection from
// the client's host. If strict is set, a connection that could not be tested fails the check.
func ClientCanConnect(a plan.Refresh, strict bool) plan.Safeguard {
	return plan.Waivable(plan.Safeguard{Name: "client-reaches", Show: "openssl s_client -connect HOST:2379 -CAfile CA -cert CERT -key KEY",
		Holds: func(v view.View) error {
			h, ok := v.Host(a.Host)
			f := h.Facts.Files[plan.RefreshPath(a)]
			if !ok || !f.Exists {
				return nil
			}
			want := plan.WantedEndpoints(a, v)
			for _, m := range v.LivingVoters() {
				for _, u := range view.ReachableClientURLs(v, m) {
					if slices.Contains(a.Without, v.HostOf(m)) || !config.MeetsCluster(want, []string{u}) {
						continue
					}
					problem, tried := handshakeResult(h, plan.ClientHandshake(a.File, f.Content, u))
					switch {
					case tried && problem != "":
						return &plan.Refusal{Host: a.Host, Found: fmt.Sprintf("with the certificate in %s, the host cannot connect to %s: %s", plan.RefreshPath(a), u, problem), Needed: "a client that can connect to every member",
							Hint: "check the firewall, and that the cluster's CA signed the certificate"}
					case !tried && strict:
						return &plan.Refusal{Host: a.Host, Found: fmt.Sprintf("the connection to %s with the certificate in %s could not be tested", u, plan.RefreshPath(a)), Needed: "a client that can connect to every member",
							Hint: "test the connection yourself, then add -waive=client-reaches:" + a.Host}
					}
				}
			}
			return nil
		}})
}

// handshakeResult returns the result of a test connection: a TLS handshake, or a plain connection if s
// has no CA.
func handshakeResult(h view.HostView, s host.Handshake) (problem string, tried bool) {
	if s.CA == "" {
		problem, tried = h.Facts.Dials[s.Address]
		return problem, tried
	}
	problem, tried = h.Shakes[s]
	return problem, tried
}

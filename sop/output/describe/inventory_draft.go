package describe

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/facts"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/survey"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/clients"
	"github.com/etcdrill/etcdrill/sop/internal/recovery"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/pki"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// DraftInventory returns a YAML inventory for the cluster that has a member on the host from,
// and notes for the user. All hosts are reached with the connection settings of that one. unit
// is the member's systemd unit, or "" to find it. It changes nothing, and does not read the
// Site's inventory.
func DraftInventory(ctx context.Context, s *observe.Observer, from inventory.Host, unit string, caller advice.Caller) (text, notes string, err error) {
	at := func(addr string) inventory.Host {
		h := from
		h.Name, h.Addr, h.IP = addr, addr, ""
		return h
	}
	look := func(ctx context.Context, addr string, q host.Question) (host.Facts, error) {
		h, err := s.HostConn(at(addr))
		if err != nil {
			return host.Facts{}, err
		}
		ctx, stop := context.WithTimeout(ctx, s.Deadlines[plan.Connecting]+s.Deadlines[plan.Inspecting])
		defer stop()
		return h.Look(ctx, q)
	}
	c, err := survey.Survey{Look: look, List: func(ctx context.Context, endpoint string) ([]member.Listed, error) {
		return memberListAt(ctx, s, endpoint)
	}, Locate: func(ctx context.Context, name string, hostsFile []byte) string {
		return sshDestination(ctx, s, name, hostsFile)
	}, Unit: unit}.From(ctx, from.Addr)
	if err != nil {
		return "", "", fmt.Errorf("find the cluster of %s: %w", from.Name, err)
	}
	for _, w := range c.Warnings {
		notes += textfmt.WrapText("warning: ", "  ", textfmt.Plain(w, false))
	}
	var sources []advice.CredentialSource
	var v view.View // only for the connection settings in commands
	for _, h := range c.Hosts {
		if h.Problem == nil {
			h.HasPatroni, err = hasPatroni(func(q host.Question) (host.Facts, error) { return look(ctx, h.Addr, q) })
			if err != nil {
				return "", "", fmt.Errorf("look for Patroni on %s: %w", h.Addr, err)
			}
		}
		sources = append(sources, advice.CredentialSource{Host: h.Addr, Installation: &h.Reading.Installation, Facts: h.Facts})
		v.Newcomers = append(v.Newcomers, at(h.Addr))
	}
	if c.DatabaseHosts, err = databaseHostsOf(ctx, s, c); err != nil {
		unread := "Patroni's keys could not be read. List the Patroni hosts that are not members in the group postgres_cluster."
		notes += textfmt.WrapText("", "", unread)
	}
	if _, err := pki.DirAt(s.PKI).Load(); err != nil || !c.Listed {
		if seen, commands := facts.FetchCredentials(sources, pki.DirAt(s.PKI), !c.Listed); !seen.IsEmpty() {
			where := seen.String()
			if len(commands) > 0 {
				where += " If your installer keeps its CA on this host, name its files with etcd_ca_cert_from and etcd_ca_key_from instead."
				where += " Nothing was copied. To fetch the files:"
			}
			notes += textfmt.WrapText("", "", textfmt.Plain("The cluster uses TLS. "+where, false))
			for _, line := range plan.FormatCommands(caller, v, commands) {
				notes += "  " + textfmt.Plain(line, false) + "\n"
			}
		}
	}
	connection := map[string]string{}
	for _, name := range []string{"ansible_user", "ansible_ssh_private_key_file", "ansible_ssh_common_args"} {
		if value, ok := from.Vars[name].(string); ok {
			connection[name] = value
		}
	}
	return c.Inventory(connection), notes, nil
}

// databaseHostsOf returns the hosts that Patroni's keys name, other than those of the members. It logs in to none.
func databaseHostsOf(ctx context.Context, s *observe.Observer, c *survey.Cluster) (addresses []string, err error) {
	if !c.Listed {
		return nil, errors.New("no member answers")
	}
	var v view.View
	for _, h := range c.Hosts {
		v.Hosts = append(v.Hosts, view.HostView{Name: h.Name, Facts: h.Facts})
	}
	for _, h := range c.Hosts {
		if view.IsHostLocal(h.ClientURL) { // that would be another etcd, on the admin host
			continue
		}
		if v.Roster, err = s.RosterAt(ctx, v, h.ClientURL); err == nil {
			break
		}
	}
	for _, h := range recovery.DatabaseHosts(recovery.UnlistedScopes(v, false)) {
		addresses = append(addresses, h.Address)
	}
	return addresses, err
}

// hasPatroni reports whether a host has a Patroni that runs, or that has a unit and a configuration.
func hasPatroni(look func(host.Question) (host.Facts, error)) (bool, error) {
	const rounds = 8 // each answer may name further files
	var facts host.Facts
	var asked host.Question
	for range rounds {
		if member.AsksNothing(member.Extend(&asked, clients.Question(facts, nil))) {
			break
		}
		var err error
		if facts, err = look(asked); err != nil {
			return false, err
		}
	}
	return slices.ContainsFunc(clients.Find(facts, nil), func(c clients.Client) bool {
		isConfigured := c.Unit != "" && facts.Files[c.Path].Exists
		runs := c.PID != 0 || facts.Units[c.Unit].Runs()
		return c.Kind == clients.Patroni && (isConfigured || runs)
	}), nil
}

// memberListAt reads one member's list, which needs no quorum.
func memberListAt(ctx context.Context, s *observe.Observer, endpoint string) (all []member.Listed, err error) {
	ctx, stop := context.WithTimeout(ctx, s.Deadlines[plan.Connecting])
	defer stop()
	c, err := s.MemberConn(ctx, endpoint)
	if errors.Is(err, view.ErrNoClientCertificate) {
		return nil, view.ErrNoClientCertificate
	} else if err != nil {
		return nil, err
	}
	r, err := c.Members(ctx, false)
	if err != nil {
		return nil, errors.New(plan.ShortenRPCErrors(observe.Explain(err)))
	}
	for _, m := range r.Members {
		all = append(all, member.Listed{Name: m.Name, PeerURLs: m.PeerURLs, ClientURLs: m.ClientURLs})
	}
	return all, nil
}

// sshDestination returns a host's name, or its address if only the members can resolve the name.
func sshDestination(ctx context.Context, s *observe.Observer, name string, hostsFile []byte) string {
	if known := observe.HostsFileAddresses(hostsFile, name); len(known) > 0 && s.Resolve != nil {
		if _, err := s.Resolve(ctx, name); err != nil {
			return known[0]
		}
	}
	return name
}

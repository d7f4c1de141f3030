package judge

import (
	"context"
	"errors"
	"fmt"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/scenarios/judge/rules"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/sop/host"
)

// These functions read the records that several rules take.

func readStatus(ctx context.Context, r *rig.Rig, dial workload.Dial, name string) rules.MemberStatus {
	s, err := r.Status(ctx, dial, name)
	if err != nil {
		return rules.MemberStatus{Host: name, Err: err}
	}
	return rules.MemberStatus{
		Host: name, ID: s.Header.GetMemberId(), Leader: s.Leader, Term: s.RaftTerm,
		Version: s.Version, Errors: s.Errors, Size: s.DbSize, SizeInUse: s.DbSizeInUse,
	}
}

// ReadStatuses asks the members in turn.
func ReadStatuses(ctx context.Context, r *rig.Rig, hosts []string) (all []rules.MemberStatus) {
	dial, err := r.Dial(embedded.Client)
	for _, name := range hosts {
		if err != nil {
			all = append(all, rules.MemberStatus{Host: name, Err: err})
		} else {
			all = append(all, readStatus(ctx, r, dial, name))
		}
	}
	return all
}

// readMemberList asks the members in turn for a linearizable member list, for a rule about one host.
func readMemberList(ctx context.Context, r *rig.Rig, members []string, about string) (rules.MemberList, error) {
	dial, err := r.Dial(embedded.Client)
	if err != nil {
		return rules.MemberList{}, err
	}
	err = errors.New("there is no member")
	for _, name := range members {
		url, urlErr := r.ClientURL(name)
		if urlErr != nil {
			return rules.MemberList{}, urlErr
		}
		list, listErr := rig.MemberList(ctx, dial, url)
		if listErr == nil {
			return memberListOf(r, list.Members, about)
		}
		err = listErr
	}
	return rules.MemberList{}, err
}

func memberListOf(r *rig.Rig, members []*pb.Member, about string) (rules.MemberList, error) {
	peer, err := r.PeerURL(about)
	list := rules.MemberList{Host: about, PeerURL: peer}
	for _, m := range members {
		list.Members = append(list.Members, rules.ListedMember{
			ID: m.ID, Name: m.Name, PeerURLs: m.PeerURLs, ClientURLs: m.ClientURLs, IsLearner: m.IsLearner,
		})
	}
	return list, err
}

func memberURLs(r *rig.Rig, hosts, unreachable []string) (all []rules.MemberURL, _ error) {
	for _, name := range hosts {
		url, err := r.ClientURL(name)
		if err != nil {
			return nil, err
		}
		all = append(all, rules.MemberURL{Host: name, URL: url, IsUnreachable: slices.Contains(unreachable, name)})
	}
	return all, nil
}

// readHosts leaves out those of the excused hosts that the admin host cannot reach. After an error, it returns
// the hosts that it has read until then.
func readHosts(ctx context.Context, r *rig.Rig, hosts, excused []string) (all []rules.Host, _ error) {
	for _, name := range hosts {
		isExcused := slices.Contains(excused, name)
		on := r.Backend.Host(name)
		if isExcused {
			on = r.Backend.HostFromAdmin(name)
		}
		h := rules.Host{Name: name, UnitName: r.UnitOn(name), DataDir: r.DataDir(name), ConfPath: r.Paths(name).Conf}
		q := host.Question{Units: []string{h.UnitName}, Dirs: append(r.KeyDirs(name), h.DataDir), Files: []string{h.ConfPath}}
		if !r.PlainHTTP() {
			q.Files = append(q.Files, r.Paths(name).CA, r.Paths(name).Cert)
		}
		facts, err := on.Look(ctx, q)
		if isExcused && errors.Is(err, host.ErrUnreachable) {
			continue
		}
		if err != nil {
			return all, fmt.Errorf("%w: inspect %s: %w", rig.ErrInfrastructure, name, err)
		}
		h.Unit = facts.Units[h.UnitName]
		h.Dirs = facts.Dirs
		h.HasConf = facts.Files[h.ConfPath].Exists
		h.Cert = string(facts.Files[r.Paths(name).Cert].Content)
		h.CA = string(facts.Files[r.Paths(name).CA].Content)
		all = append(all, h)
	}
	return all, nil
}

func readEndpointLists(ctx context.Context, r *rig.Rig, name string) (all []rules.EndpointList, _ error) {
	lists, err := r.EndpointLists(ctx, name)
	for _, list := range lists {
		all = append(all, rules.EndpointList{Host: name, Path: list.Path, URLs: list.URLs, Single: list.Single})
	}
	return all, err
}

// readAllEndpointLists returns the lists that can be read. The error is undecided if the lab cannot read a host.
func readAllEndpointLists(ctx context.Context, r *rig.Rig, hosts []string) (all []rules.EndpointList, unread error) {
	for _, name := range hosts {
		lists, err := readEndpointLists(ctx, r, name)
		all = append(all, lists...)
		if errors.Is(err, rig.ErrInfrastructure) {
			unread = rules.Undecided("the clients' files on %s cannot be read", name)
		} else if err != nil {
			return all, err
		}
	}
	return all, unread
}

// findFiles returns the files that match some patterns, by host.
func findFiles(ctx context.Context, r *rig.Rig, hosts []string, patternsOn func(string) []string) (map[string][]string, error) {
	found := map[string][]string{}
	for _, name := range hosts {
		for _, pattern := range patternsOn(name) {
			files, err := r.Backend.Glob(ctx, name, pattern)
			if err != nil {
				return nil, err
			}
			found[name] = append(found[name], files...)
		}
	}
	return found, nil
}

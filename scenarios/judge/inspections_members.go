package judge

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/scenarios/judge/rules"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/sop/config"
)

// StaysApart checks that an old member that came back does not rejoin or disturb the cluster.
// The member list must not contain it, and writes must continue. If runs is set, the check
// first waits until etcd has been started on that host.
func StaysApart(name string, runs bool) Inspection {
	return NewInspection("stays-apart", func(ctx context.Context, ev *Evidence) error {
		// Long enough for the old member to start several elections.
		const watch = 4 * time.Second
		name := ev.Rig.InLab(name)
		if runs {
			if err := ev.waitForStart(ctx, name); err != nil {
				return err
			}
		}
		etcd, err := ev.Rig.Client(ctx, ev.Members[0])
		if err != nil {
			return err
		}
		defer etcd.Close()
		var r *clientv3.MemberListResponse
		began := time.Now()
		if err := fault.Unbroken(ctx, watch, func(ctx context.Context) error {
			_, err := etcd.Put(ctx, "/etcdrill/apart", "x")
			if err == nil {
				r, err = etcd.MemberList(ctx)
			}
			return err
		}); err != nil {
			err = fmt.Errorf("%w: after the old member on %s came back, no write succeeds: %w", fault.ErrBroken, name, err)
			return ev.Meter.Excuse(err, began, rig.MaxOutage/2)
		}
		list, err := memberListOf(ev.Rig, r.Members, name)
		return cmp.Or(err, rules.StaysOut(list))
	})
}

// waitForStart waits until etcd has been started on a host, even if it has exited since.
func (ev *Evidence) waitForStart(ctx context.Context, name string) error {
	ctx, stop := ev.Meter.WithTimeout(ctx, 20*time.Second)
	defer stop()
	for {
		unit, err := ev.ReadUnit(ctx, name)
		if unit.PID != 0 || unit.Exit != 0 || unit.Active == "failed" {
			return nil
		}
		if rig.Pause(ctx, 100*time.Millisecond) != nil {
			return fmt.Errorf("etcd on %s was never restarted, so this was not tested: %w", name, errors.Join(context.Cause(ctx), err))
		}
	}
}

// FreshToken checks that the cluster's initial-cluster-token differs from that of the former
// cluster, whose configuration is still on the host that was unavailable.
func FreshToken(away string) Inspection {
	return NewInspection("fresh-token", func(ctx context.Context, ev *Evidence) error {
		former, err := ev.token(ctx, ev.Rig.InLab(away))
		if err != nil {
			return err
		}
		now, err := ev.token(ctx, ev.Members[0])
		return cmp.Or(err, rules.FreshToken(former, now))
	})
}

// token returns the initial-cluster-token in a host's etcd.conf.
func (ev *Evidence) token(ctx context.Context, name string) (string, error) {
	content, _, err := ev.Rig.Backend.Read(ctx, name, config.ConfPath)
	if err != nil {
		return "", err
	}
	c, err := config.ParseMember(content)
	return c.Token, err
}

// AllRunVersion checks that every member runs the given version.
func AllRunVersion(version string) Inspection {
	return NewInspection("runs-"+version, func(ctx context.Context, ev *Evidence) error {
		return rules.AllRunVersion(ReadStatuses(ctx, ev.Rig, ev.Members), version)
	})
}

// A MemberKind selects members, and is the name of their check.
type MemberKind string

// The kinds of members.
const (
	AllMembers MemberKind = "members"
	OnlyVoters MemberKind = "voters"
)

// MemberCount checks the number of members or of voters.
func MemberCount(which MemberKind, want int) Inspection {
	return NewInspection(string(which), func(ctx context.Context, ev *Evidence) error {
		hosts, err := ev.MemberHosts(ctx, which)
		return cmp.Or(err, rules.MemberCount(hosts, want))
	})
}

// MembersOn checks the hosts of the members or of the voters.
func MembersOn(which MemberKind, want []string) Inspection {
	return NewInspection(string(which), func(ctx context.Context, ev *Evidence) error {
		var inLab []string
		for _, h := range want {
			inLab = append(inLab, ev.Rig.Backend.Here(h))
		}
		slices.Sort(inLab)
		hosts, err := ev.MemberHosts(ctx, which)
		return cmp.Or(err, rules.MembersOn(hosts, inLab))
	})
}

// LikeSiblings checks that every member has the name and the URLs that the layout gives its
// host, and is installed as the first member was at the start.
func LikeSiblings(ctx context.Context, ev *Evidence) error {
	var errs []error
	for _, name := range ev.Members {
		h, _ := ev.Rig.Layout.Host(name)
		found, err := ev.Rig.Layout.Describe(ctx, ev.Rig.Backend.Host(name), h)
		if err != nil {
			return fmt.Errorf("%w: inspect %s: %w", rig.ErrInfrastructure, name, err)
		}
		list, err := readMemberList(ctx, ev.Rig, ev.Members, name)
		if err != nil {
			return err
		}
		errs = append(errs, rules.LikeSiblings(list, h.Member, h.ClientURL, found.Differences(ev.FirstInstallation)))
	}
	return errors.Join(errs...)
}

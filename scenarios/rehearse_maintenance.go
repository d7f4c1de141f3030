package scenarios

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/sop"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
)

// A twin may lack the state that maintenance procedures act on: history to compact, clients
// that log in, a CA that is being retired or, without a capture, an alarm. It is given that
// state first, as far as possible. The report lists what could not be reproduced.

// pastOfTwin is the maximum number of revisions that are written to a twin for compaction.
const pastOfTwin = 1000

// compacts sets the number of revisions that the twin writes and compacts: as many as
// production would discard, up to pastOfTwin. This is necessary because the twin has different
// revision numbers, and a restore keeps no history.
func (rh *rehearsal) compacts(spec RehearseSpec) error {
	revision := spec.Revision
	discards := int64(pastOfTwin)
	for _, w := range rh.args[1:] {
		name, value, _ := strings.Cut(strings.TrimLeft(w, "-"), "=")
		n, err := strconv.ParseInt(value, 10, 64)
		switch {
		case err != nil:
		case name == "revision" && revision > 0 && n > revision:
			return fmt.Errorf("production's latest revision is %d, so revision %d does not exist yet", revision, n)
		case name == "revision":
			discards = n
		case name == "keep" && revision > 0:
			discards = revision - n
		}
	}
	rh.past = int(min(max(discards, 1), pastOfTwin))
	rh.unknown = append(rh.unknown, fmt.Sprintf("how long compacting production's history takes: the twin compacts %s and keeps everything after that", counted(rh.past, "revision")))
	return nil
}

func counted(n int, what string) string {
	if n == 1 {
		return "1 " + what
	}
	return fmt.Sprintf("%d %ss", n, what)
}

// withHistory first writes revisions, and makes the command compact exactly those.
func (rh *rehearsal) withHistory(_ *executor, main *invocation) []invocation {
	var to int64
	main.args, main.say = nil, func() []string {
		words := slices.DeleteFunc(slices.Clone(rh.args), func(w string) bool { return strings.HasPrefix(w, "-revision=") || strings.HasPrefix(w, "-keep=") })
		return append(words, fmt.Sprintf("-revision=%d", to))
	}
	return []invocation{{name: "write a history to compact", check: func(ctx context.Context, s *executor, _ Outcome) (err error) {
		to, err = s.makePast(ctx, rh.past)
		return err
	}}}
}

// withEarlierPhases runs the phases of a CA rotation that precede the rehearsed one.
func (rh *rehearsal) withEarlierPhases(_ *executor, main *invocation) []invocation {
	phase := strideOf(rh.args)
	if phase != "" {
		main.args = waivingToo(rh.args, "unknown-clients")
	}
	trust, sign := invocation{command: "rotateCerts -ca=trust"}, invocation{command: "rotateCerts -ca=sign -waive=unknown-clients -reason=rehearsal"}
	switch phase {
	case sop.Sign, sop.Abandon:
		return []invocation{trust}
	case sop.Retire:
		return []invocation{trust, sign}
	}
	return nil
}

// withAlarms raises RehearseSpec.Alarms just before the command, while the load is running.
func (rh *rehearsal) withAlarms(s *executor, main *invocation) []invocation {
	main.available = false // an alarm blocks all writes
	main.begin = func(ctx context.Context, _ []string) error {
		for _, a := range rh.alarms {
			if !slices.Contains(rh.members, a.Host) {
				continue
			}
			a.Host = s.rig.backend.Here(a.Host)
			if err := s.raise(ctx, a); err != nil {
				return fmt.Errorf("raise %s of the member on %s: %w", a.Kind, a.Host, err)
			}
		}
		return nil
	}
	return nil
}

// leavesStopped makes the final checks skip the members that the command stops.
func (rh *rehearsal) leavesStopped(_ *executor, main *invocation) []invocation {
	main.check = func(ctx context.Context, s *executor, _ Outcome) error {
		args, err := s.fill(ctx, rh.args)
		if err == nil {
			s.intended, s.midway, s.halfway = s.membersWithout(strings.Split(args[1], ",")...), true, true
		}
		return err
	}
	return nil
}

// strideOf returns the phase of a CA rotation, or "" if the command is not one.
func strideOf(args []string) sop.Stride {
	for _, w := range args[1:] {
		if name, value, _ := strings.Cut(strings.TrimLeft(w, "-"), "="); name == "ca" {
			return sop.Stride(value)
		}
	}
	return ""
}

// withoutEnv removes etcdctl's environment file from the members' hosts.
func (s *executor) withoutEnv(ctx context.Context) error {
	for _, h := range s.intended {
		if err := s.rig.backend.Host(h).Do(ctx, host.RemoveFile{Path: config.EnvPath}); err != nil {
			return fmt.Errorf("remove etcdctl's environment from %s: %w", h, err)
		}
	}
	return nil
}

// makePast writes one key n times and returns the last revision.
func (s *executor) makePast(ctx context.Context, n int) (revision int64, err error) {
	etcd, err := s.rig.member(ctx, s.intended[0])
	if err != nil {
		return 0, err
	}
	defer etcd.Close()
	for i := range n {
		r, err := etcd.Put(ctx, "/etcdrill/past", fmt.Sprintf("%d %s", i, strings.Repeat("x", 200)))
		if err != nil {
			return 0, fmt.Errorf("write a history: %w", err)
		}
		revision = r.Header.Revision
	}
	return revision, nil
}

// raise raises an alarm on behalf of the member on a.Host.
func (s *executor) raise(ctx context.Context, a sop.AlarmStatus) error {
	dial, err := s.rig.Dial(embedded.Client)
	if err != nil {
		return err
	}
	etcd, err := s.rig.memberBy(ctx, dial, a.Host)
	if err != nil {
		return err
	}
	defer etcd.Close()
	c, ok := etcd.(interface{ ActiveConnection() *grpc.ClientConn })
	if !ok {
		return errors.New("this client cannot raise an alarm")
	}
	kind, known := pb.AlarmType_value[a.Kind]
	if !known {
		return errors.New("unknown alarm type")
	}
	r, err := s.rig.status(ctx, dial, a.Host)
	if err != nil {
		return err
	}
	_, err = pb.NewMaintenanceClient(c.ActiveConnection()).Alarm(ctx,
		&pb.AlarmRequest{Action: pb.AlarmRequest_ACTIVATE, MemberID: r.Header.MemberId, Alarm: pb.AlarmType(kind)})
	return err
}

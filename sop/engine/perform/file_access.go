package perform

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/observe/ask"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// The rule for access. A file that is replaced keeps its owner, group and mode, because other programs may
// read it too. The host applies that to the file that it has at the moment of the write.

const groupReads = 0o040

// keepsAccess reports whether the rule applies to the write that an action resolves to.
func keepsAccess(ctx context.Context, s *observe.Observer, a plan.Act, w host.WriteFile, v view.View) (bool, error) {
	switch a := a.(type) {
	case plan.On: // step.OnHost has applied the rule; a user's own step gets the owner that it names
		return w.KeepAccess, nil
	case plan.WriteClientLogin: // it closes the file to other users, and the plan says so
		return false, nil
	case plan.Install:
		if plan.IsTLSFile(a.File) && !v.HasOwnTLSFiles(a.Host) {
			return newMemberCanRead(ctx, s, v, a.Host, w.Path)
		}
		return a.File != view.Conf || !v.ConfIsClosedToEtcd(a.Host), nil
	}
	return true, nil
}

// newMemberCanRead reports whether etcd's user can read a file that was on a host before its member. If not,
// and only root can, etcd may get the file. Otherwise that would take it from another user, which is an error.
func newMemberCanRead(ctx context.Context, s *observe.Observer, v view.View, name, file string) (bool, error) {
	in := view.InstallationOn(v, name)
	old, err := ReadTLSFile(ctx, s, v, name, file)
	if err != nil || !old.Exists || guard.UserCanRead(in.User, old) {
		return true, err
	}
	trial := ask.EtcdUserTrial(guard.ReaderWithPlannedUnit(v, name))
	trial.User, trial.Reads = in.User, []string{file}
	facts, err := s.QueryHost(ctx, v, name, host.Question{Trials: []host.Trial{trial}})
	if err != nil {
		return false, err
	}
	isDenied := len(facts.Trials) > 0 && facts.Trials[0].Status == host.TrialDenied
	if !isDenied && !view.IsClosedTo(in.User, old) {
		return true, nil
	}
	hasGroupOfReaders := old.Group != "root" && old.Mode&groupReads != 0
	if old.Owner == "root" && !hasGroupOfReaders {
		return false, nil
	}
	return false, fmt.Errorf("the user %s cannot read %s on %s, which belongs to %s:%s with mode %04o. "+
		"Another program may use it, so etcdrill does not change that. Give %[1]s access to the file or move it away, "+
		"then run the same command again", in.User, file, name, old.Owner, old.Group, old.Mode.Perm())
}

// etcdReadsByGroup reports whether a host is known to have etcd's user in the group that may read a file.
func etcdReadsByGroup(ctx context.Context, s *observe.Observer, v view.View, name string, f host.File) bool {
	const groupFile = "/etc/group"
	user := v.LayoutOn(name).User
	if f.Mode&groupReads == 0 || f.Owner == user {
		return false
	}
	if unit := ask.EtcdUserTrial(guard.ReaderWithPlannedUnit(v, name)); slices.Contains(unit.Groups, f.Group) {
		return true
	}
	facts, _ := s.QueryHost(ctx, v, name, host.Question{Files: []string{groupFile}}) // without it, nothing is known
	for line := range strings.Lines(string(facts.Files[groupFile].Content)) {
		if fields := strings.Split(strings.TrimSpace(line), ":"); len(fields) == 4 && fields[0] == f.Group {
			return slices.Contains(strings.Split(fields[3], ","), user)
		}
	}
	return false
}

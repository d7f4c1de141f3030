package engine

import (
	"context"
	"errors"
	"fmt"

	"github.com/etcdrill/etcdrill/internal/version"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/observe/ask"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/rules"
	"github.com/etcdrill/etcdrill/sop/state/statedir"
	"github.com/etcdrill/etcdrill/sop/view"
)

// An undo is the rollback of a change on a member, before its first action.
type undo struct {
	host   string
	change statedir.Change
	acts   []plan.Act
}

// whyRulesForbid returns the first objection of the planRules to a rollback, or "".
func (r rollback) whyRulesForbid(ctx context.Context, v view.View, u undo) (string, error) {
	checks := map[rules.RollbackCheck]func(context.Context, view.View, undo) (obstacle string, err error){
		rules.SafeToStart:    r.whyUnsafeToStart,
		rules.CertsMayChange: r.whyCertsStay,
		rules.NoWritesLost:   r.whyWritesWouldBeLost,
	}
	for _, rule := range rules.PlanRules() {
		if rule.InRollback == 0 {
			continue
		}
		if obstacle, err := checks[rule.InRollback](ctx, v, u); err != nil || obstacle != "" {
			return obstacle, err
		}
	}
	return "", nil
}

// whyCertsStay returns why the rule for certificates would refuse one of the writes of a rollback, or "".
func (r rollback) whyCertsStay(ctx context.Context, v view.View, u undo) (string, error) {
	rule := r.newCertRule(plan.RestoresCerts, u.acts)
	for _, a := range u.acts {
		on, _ := a.(plan.On)
		_, err := rule.Admit(ctx, v, u.host, on.Act)
		if refusal, isRefused := errors.AsType[*plan.Refusal](err); isRefused {
			return "with the earlier files, " + refusal.Found, nil
		}
		if err != nil {
			return "", err
		}
	}
	return "", nil
}

// whyUnsafeToStart applies the safeguards of a start to the files that a rollback would put back.
// The change may have removed force-new-cluster from them, or raised the quota.
func (r rollback) whyUnsafeToStart(_ context.Context, v view.View, u undo) (string, error) {
	if !u.change.Restarts {
		return "", nil
	}
	restored := func(v view.View) *member.Reader { return filesAfterUndo(v, u.host, u.change) }
	files := "the earlier files"
	if len(u.change.Files) == 0 {
		files = "the member's files"
	}
	for _, s := range guard.RollbackSafeguards(u.host, restored) {
		if why := plan.UnwaivedError(s, s.Holds(v), r.Waive); why != nil {
			return files + " are not safe to start with: " + plan.DescribeFound(why), nil
		}
	}
	return "", nil
}

// whyWritesWouldBeLost refuses a start from a directory that the member has left since.
func (r rollback) whyWritesWouldBeLost(_ context.Context, v view.View, u undo) (string, error) {
	earlier, _ := filesAfterUndo(v, u.host, u.change).Resolve() // whyUnsafeToStart reports the error
	why := view.NewerDataElsewhere(v, u.host, earlier.Values)
	if !u.change.Restarts || why == "" {
		return "", nil
	}
	return "the member would forget writes that it has acknowledged: " + why, nil
}

// whyOldBinaryFails returns why the binary that a change has replaced would not start, or "". If no member
// answers, the cluster version is unknown, and that binary must start on a copy of the member's data.
func (r rollback) whyOldBinaryFails(ctx context.Context, v view.View, name string, c statedir.Change) (string, error) {
	minor := view.MinorVersion(c.Version)
	if outgrows(v, c) && version.Etcd(c.Version).Lacks(version.CanDowngrade) {
		return "the cluster has moved on from etcd " + minor + ", and there is no way back to it", nil
	}
	if outgrows(v, c) {
		return fmt.Sprintf("the cluster has moved on from etcd %s; the way back is:%s",
			minor,
			plan.CommandLine(v, advice.Downgrade(c.Version))), nil
	}
	installed := v.HostOrZero(name).Facts.Etcd.Version
	if len(v.LivingVoters()) > 0 || view.CompareMinor(installed, c.Version) <= 0 {
		return "", nil
	}
	old := view.VersionedPath(v.LayoutOn(name).Binary, c.Version)
	result, err := r.observer.TryStart(ctx, v, ask.NextStart{
		Files:    filesAfterUndo(v, name, c),
		Program:  old,
		Version:  c.Version,
		Serve:    true,
		WithData: true,
	})
	// If the trial is impossible, the real start decides: etcd exits at data that is too new for it.
	if result.Found != "" {
		return fmt.Sprintf("no member answers, the cluster may have moved on from etcd %s, "+
			"and a trial start of %s fails: %s",
			minor, old, result.Found), err
	}
	return "", err
}

// outgrows reports whether the cluster version is above the version that a change has replaced, or
// is about to be because every member runs a newer one. etcd does not start in such a cluster.
func outgrows(v view.View, c statedir.Change) bool {
	isNewer := func(version string) bool { return view.CompareMinor(version, c.Version) > 0 }
	allNewer := len(v.Members) > 0
	for _, m := range v.Members {
		l := v.LookOf(m.ID)
		keepsNewerStorage := isNewer(l.Storage) && !l.Downgrading
		if isNewer(l.Cluster) || keepsNewerStorage {
			return true
		}
		allNewer = allNewer && isNewer(l.Version)
	}
	return allNewer
}

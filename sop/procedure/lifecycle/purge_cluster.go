package lifecycle

import (
	"path"
	"regexp"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/show"
	"github.com/etcdrill/etcdrill/sop/procedure"
	"github.com/etcdrill/etcdrill/sop/view"
)

// PurgeCluster stops the whole cluster and deletes its data, including data that was set
// aside, and its configuration, keys, unit and environment. It ignores etcd_clean and
// etcd_safeguard. If the cluster is running, a snapshot is first saved on the admin host.
type PurgeCluster struct {
	Since time.Time // start of the command; an older snapshot does not count as the backup
}

// String implements Procedure.
func (p PurgeCluster) String() string { return "purgeCluster" }

// Traits implements plan.HasTraits.
func (p PurgeCluster) Traits() plan.ProcedureTraits {
	return plan.ProcedureTraits{
		IsDestructive:  true,
		RemovesCluster: true,
	}
}

// Plan implements Procedure.
func (p PurgeCluster) Plan(v view.View) (plan.Plan, error) {
	v = view.WithInstallations(v, member.Recall)
	pl := step.TeardownPlan(v, maySaveSnapshot())
	var wipe []plan.Step
	for _, spec := range guard.ReachableHosts(v) {
		wipe = append(wipe, purgeSteps(v, spec.Name)...)
		plan.Warn(&pl, v, keptKeyWarnings(v, spec.Name)...)
		plan.Warn(&pl, v, step.UnknownEndWarnings(v, spec.Name)...)
	}
	pl.Stages = append(step.SnapshotBeforeTeardown(v, p.Since), step.StopAll(v)...)
	pl.Stages = append(pl.Stages, plan.Stage{Title: "delete the remaining files", Steps: step.InParallel(wipe)},
		step.ForgetCluster("delete the record of the cluster"))
	if pl = step.UnlessDone(pl, v); !pl.Empty() {
		pl.Consent = plan.ConsentFor(v, "delete", p.String())
		pl.Consent.Show(describeOldCopies(v, guard.ReachableHostNames(v)...)...)
	}
	return pl, nil
}

// maySaveSnapshot is guard.CredentialsValid, with a hint for users who have lost the password.
func maySaveSnapshot() plan.Safeguard {
	return procedure.RewordRefusal(guard.CredentialsValid(), func(v view.View, r *plan.Refusal) {
		r.Hint = r.Hint.Add("; if the password is lost, stop etcd on every host with %s "+
			"and run the same command again, which then saves no snapshot", show.Systemctl(v, view.AnyHost, "stop"))
	})
}

// purgeSteps returns the steps that delete etcd's remaining files on one host: data, key, unit and
// environment.
func purgeSteps(v view.View, h string) []plan.Step {
	l := v.LayoutOn(h)
	deletesDir := ownsConfDir(v, h) && !v.IsSharedHost(h) && step.ClientUsing(v, h, l.OwnDir()+"/") == ""
	steps := slices.Concat(
		deleteOldCopies(v, h), // before the record and the configuration, by which they are found
		deleteData(v, h),
		removeKey(v, h, deletesDir), // before the configuration that names it
		removeConfig(v, h, deletesDir),
		step.BackUpUnit(v, h),
		step.UnblockStart(v, h),
		[]plan.Step{
			step.UnmaskUnit(v, h),
			step.RemoveFile(plan.StepRemoveUnit, h, l.UnitPath(), "remove the unit file"),
			step.RemoveFile(plan.StepRemoveDropIn, h, l.JoinDropInPath(), "remove the join drop-in"),
		},
	)
	if !plan.LeavesLoginFiles(v, h) {
		steps = append(steps, step.RemoveFile(plan.StepRemoveClientEnv, h, config.EnvPath, "remove etcdctl's environment"))
	}
	for _, file := range []string{member.DataDropIn(l.JoinDropInDir()), v.StopRecordPath(h)} {
		if v.HostOrZero(h).Facts.Files[file].Exists {
			steps = append(steps, step.RemoveFile(plan.StepRemoveDropIn, h, file, "remove "+file))
		}
	}
	return append(step.Batched(steps...), step.DaemonReload(h))
}

// oldCopies returns the directories on a host that have the member's data from before a move, or a copy
// from an unfinished one.
func oldCopies(v view.View, h string) []string {
	dirs, _ := step.OtherEnds(v, h)
	deletedWhole := slices.Concat(dirs, guard.EtcdDirs(v, h))
	for _, c := range view.OldCopiesOn(v, h) {
		if !slices.ContainsFunc(deletedWhole, func(dir string) bool { return view.IsWithin(c.Path, dir) }) {
			dirs = append(dirs, c.Path)
		}
	}
	return dirs
}

func describeOldCopies(v view.View, hosts ...string) []string {
	var notes []advice.Note
	for _, h := range hosts {
		for _, dir := range oldCopies(v, h) {
			format := "old copy on %s: %s"
			if v.RolloutOn(h).IsEarlierData(dir) {
				format = "data set aside on %s: %s; it may be the last copy of an earlier cluster"
			}
			notes = append(notes, advice.NoteOn(h, format, h, dir))
		}
	}
	return advice.NoteTexts(notes)
}

func deleteOldCopies(v view.View, h string) (steps []plan.Step) {
	for _, dir := range oldCopies(v, h) {
		steps = append(steps, procedure.DeleteDir(plan.StepDeleteData, h, dir, "delete the old copy in "+dir, guard.EtcdStopped(h)))
	}
	if f := v.HostOrZero(h).Facts.Files[member.RolloutPath(v.LayoutOn(h))]; len(f.Content) > 0 {
		steps = append(steps, step.EndRecord(v, h, member.Rollout{}))
	}
	return steps
}

func deleteData(v view.View, h string) (steps []plan.Step) {
	dirs := guard.EtcdDirs(v, h)
	if v.WALLinkAt(h, member.DefaultWALDir(view.InstallationOn(v, h).DataDir)) != "" {
		slices.Reverse(dirs) // only that link may show where the WAL is
	}
	for _, dir := range dirs {
		title := "delete the contents of " + dir
		steps = append(steps, procedure.DeleteDir(plan.StepDeleteData, h, dir, title, guard.EtcdStopped(h)))
	}
	return steps
}

// removeKey removes the member's key, unless it is deleted with its directory.
func removeKey(v view.View, h string, deletesDir bool) []plan.Step {
	l := v.LayoutOn(h)
	isOwn := step.IsEtcdsOwnKey(v, h, l.Key) && step.ClientUsing(v, h, l.Key) == ""
	goesWithDir := deletesDir && path.Dir(l.Key) == l.OwnDir()
	if !l.TLS || !isOwn || v.IsUsedByOtherMember(h, l.Key) || goesWithDir {
		return nil
	}
	return []plan.Step{step.RemoveKey(h, l.Key, guard.EtcdStopped(h))}
}

// removeConfig deletes the whole configuration directory, or else the configuration and the password.
func removeConfig(v view.View, h string, deletesDir bool) []plan.Step {
	l, stopped := v.LayoutOn(h), guard.EtcdStopped(h)
	if deletesDir {
		return []plan.Step{procedure.DeleteDir(plan.StepDeleteConfigDir, h, l.OwnDir(), "delete configuration and key",
			stopped)}
	}
	remove := step.RemoveFile(plan.StepRemoveConfig, h, l.Conf, "remove the configuration")
	steps := append(step.BackUpConf(v, h), step.WithSafeguards(remove, stopped))
	if guard.PasswordPath(v, h) != "" && !plan.LeavesLoginFiles(v, h) {
		steps = append(steps, step.RemovePassword(h))
	}
	return steps
}

// ownsConfDir reports whether the directory of the configuration has only the member's files
// and their copies. Other tools keep more there, such as the only key of the CA.
func ownsConfDir(v view.View, h string) bool {
	l := v.LayoutOn(h)
	return l.OwnDir() != "" && !slices.ContainsFunc(v.HostOrZero(h).Facts.Dirs[l.OwnDir()].Entries,
		func(entry string) bool {
			file := path.Join(l.OwnDir(), backupSuffix.ReplaceAllString(entry, ""))
			return !slices.Contains([]string{l.Conf, l.CA, l.Cert, l.Key, config.PassPath}, file)
		})
}

// backupSuffix matches what etcdrill, Ansible, package managers and people append to a copy.
var backupSuffix = regexp.MustCompile(`(\.etcdrill.*|(\.[0-9][0-9.@:-]*)?~|\.(bak|old|orig|rpmnew|rpmsave|dpkg-\w+))$`)

func keptKeyWarnings(v view.View, h string) []advice.Note {
	key := v.LayoutOn(h).Key
	if client := step.ClientUsing(v, h, key); client != "" {
		return []advice.Note{advice.NoteOn(h, "%s on %s is not deleted, because %s uses it", key, h, client)}
	}
	return nil
}

package procedure

import (
	"bytes"
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/advice"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/member"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/safeguard"
	"github.com/etcdrill/etcdrill/sop/internal/settings"
	"github.com/etcdrill/etcdrill/sop/internal/shell"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// The member's configuration says which copy of its data counts. It names the old directory until the
// copy is verified, and a copy that the old directory has overtaken is made again. The engine refuses
// to start a member from the older of the two, also in a rollback.

// directorySettings returns the settings that name the new directories.
func (c memberChange) directorySettings(v view.View) settings.Values {
	values := settings.Values{}
	dataDir := view.InstallationOn(v, c.host).DataDir
	for _, m := range c.wanted.Moves {
		switch {
		case m.To.Path == member.DatabaseDir(m.To.Dir):
			dataDir = m.To.Dir
			values["data-dir"] = dataDir
		case m.To.Path == member.DefaultWALDir(dataDir):
			values["wal-dir"] = ""
		default:
			values["wal-dir"] = m.To.Path
		}
	}
	return values
}

// isStoppedForMove reports whether an interrupted move may have left the member stopped.
func (c memberChange) isStoppedForMove(v view.View) bool {
	s := view.MemberStateOn(v, c.host)
	return len(view.RolloutOn(v, c.host).Moves) > 0 && s.Reachable && !s.Alive && s.Data == view.DataOwn
}

// hasMoved holds when the member's data is in the wanted directories, and its next start uses them.
func (c memberChange) hasMoved() plan.Condition {
	return plan.All(guard.Edited(c.relocate), func(v view.View) error {
		if left := view.InstallationOn(v, c.host).Wanted.Moves; len(left) > 0 {
			return fmt.Errorf("the member on %s uses %s", c.host, left[0].From.Path)
		}
		return nil
	})
}

// moveSteps stop the member, copy its data, start it, and set the old data aside.
func (c memberChange) moveSteps(v view.View, soak time.Duration) (steps []plan.Step) {
	h, moved := c.host, c.hasMoved()
	if len(c.wanted.Moves) > 0 {
		steps = slices.Concat(c.begin(v), c.makeDirs(v), step.BackUpConf(v, h), c.stop(v), c.copyData(v), c.switchDirs(v))
	}
	if len(steps) > 0 || c.isStoppedForMove(v) {
		start := step.StartUnit(v, h)
		start.Needs = nil // those of a new member
		start.Until = plan.All(moved, start.Until)
		answers := waitUntilAnswers(h, plan.All(moved, guard.MemberComesUp(h), guard.HasLeader, guard.CaughtUp(h)))
		steps = append(steps, step.DaemonReload(h), resetFailed(v, h), start, answers, soakAfterStart(h, soak))
	}
	for _, dir := range c.unusedDirs(v) {
		steps = append(steps, c.setAside(v, dir))
	}
	return steps
}

func (c memberChange) makeDirs(v view.View) (steps []plan.Step) {
	var dirs []string
	for _, m := range c.wanted.Moves {
		dirs = withNew(dirs, m.To.Dir, path.Dir(m.To.Path))
	}
	for _, dir := range dirs {
		steps = append(steps, step.MakeDir(c.host, step.DataDirectory(v, c.host, dir)))
	}
	return steps
}

func (c memberChange) stop(v view.View) []plan.Step {
	h := c.host
	stop := step.StopUnit(v, h)
	stop.Until = plan.AnyOf(c.hasMoved(), stop.Until)
	stop.Needs = guard.MembershipSafeguards("",
		guard.CanRestart(h),
		guard.EveryVoterAnswers(h),
		guard.VotersKeepUp(),
		guard.NotLeader(c.id),
	)
	stop.Patience = plan.Starting // systemd kills a process that hangs only after its own timeout
	return append(prepareRestart(v, h, stop.Until), stop)
}

func (c memberChange) copyData(v view.View) []plan.Step {
	record := plan.RecordCopies{Host: c.host}
	isRecorded := func(v view.View) error {
		write := record.Write(v)
		return guard.HasContent(c.host, write.Path, write.Content)(v)
	}
	steps := []plan.Step{{
		ID:    plan.StepBeginRollout,
		Title: "record the state of the data",
		Host:  c.host,
		Needs: append([]plan.Safeguard{guard.EtcdStopped(c.host)}, c.targetSafeguards()...),
		Act:   record,
		Until: plan.AnyOf(c.hasMoved(), plan.All(guard.UnitStopped(c.host), isRecorded)),
	}}
	for _, m := range c.wanted.Moves {
		owner := step.DataDirectory(v, c.host, m.To.Dir)
		steps = append(steps, plan.Step{
			ID:    plan.StepCopyData,
			Title: "copy " + m.From.Path + " to " + m.To.Path,
			Host:  c.host,
			Needs: []plan.Safeguard{guard.EtcdStopped(c.host)},
			Act: plan.On{Host: c.host, Act: host.CopyDir{
				From:  m.From.Path,
				Path:  m.To.Path,
				Work:  host.AsidePath(m.To.Dir, "copy"),
				Owner: owner.Owner,
				Group: owner.Group,
			}},
			Until: plan.AnyOf(c.hasMoved(), plan.All(guard.UnitStopped(c.host), isCopied(c.host, m))),
		})
	}
	return steps
}

// isCopied holds when a copy has all writes of its original, and no others.
func isCopied(h string, m member.Move) plan.Condition {
	return func(v view.View) error {
		facts, err := view.HostFacts(v, h)
		if err != nil {
			return err
		}
		from, to := facts.Dirs[m.From.Path], facts.Dirs[m.To.Path]
		hasSameFiles := len(to.Entries) > 0 && slices.Equal(from.Entries, to.Entries) && bytes.Equal(from.WALHead, to.WALHead)
		if !hasSameFiles || view.IsOlderCopy(to, from) || to.Changed.After(from.Changed) {
			return fmt.Errorf("%s on %s is not a current copy of %s", m.To.Path, h, m.From.Path)
		}
		return nil
	}
}

func (c memberChange) switchDirs(v view.View) []plan.Step {
	var copied []plan.Condition
	for _, m := range c.wanted.Moves {
		copied = append(copied, isCopied(c.host, m))
	}
	edit := step.EditSettings(v, c.relocate, "use the new directory")[0]
	edit.Needs = []plan.Safeguard{
		guard.EtcdStopped(c.host),
		{Name: safeguard.MemberData, Show: "ls -lR DATA", Holds: plan.All(copied...)},
	}
	return []plan.Step{edit}
}

// finalPaths returns the directories of the database and of the WAL after the move.
func (c memberChange) finalPaths(v view.View) []string {
	return view.PathsInUse(v, c.host, plan.WithOverrides(view.InstallationOn(v, c.host).Next.Values, c.relocate.Values))
}

// unusedDirs returns the directories of the recorded moves that have data, and are not used afterwards.
func (c memberChange) unusedDirs(v view.View) (dirs []string) {
	for _, p := range member.PlacesOf(c.record.Moves) {
		isUsed := slices.ContainsFunc(c.finalPaths(v), func(used string) bool { return view.IsWithin(used, p.Dir) })
		if !isUsed && len(view.HostOrZero(v, c.host).Facts.Dirs[p.Path].Entries) > 0 {
			dirs = withNew(dirs, p.Dir)
		}
	}
	return dirs
}

func (c memberChange) setAside(v view.View, dir string) plan.Step {
	aside := host.SetAside{Path: dir, Stamp: step.Stamp(v.Taken)}
	return plan.Step{
		ID:    plan.StepSetAsideData,
		Title: "set aside " + dir,
		Host:  c.host,
		Needs: append(guard.MayBeEmptied(c.host, dir), servesWithout(c.host, dir)),
		Act:   plan.SetAsideOldData{On: plan.On{Host: c.host, Act: aside}},
		Until: guard.DirEmpty(c.host, dir),
	}
}

// servesWithout requires that a member serves from data that is newer than that in a directory, and
// that neither its process nor its next start uses the directory.
func servesWithout(h, dir string) plan.Safeguard {
	isInside := func(file string) bool { return view.IsWithin(file, dir) && !strings.Contains(file, host.AsidePrefix) }
	hasOpenFile := func(p host.Process) bool { return slices.ContainsFunc(p.Open, isInside) }
	return plan.Safeguard{
		Name:    safeguard.MemberData,
		Show:    "ls -l /proc/PID/fd",
		Passing: plan.Electing,
		Holds: func(v view.View) error {
			in, s := view.InstallationOn(v, h), view.MemberStateOn(v, h)
			found := cmp.Or(view.NewerDataElsewhere(v, h, in.Next.Values), view.DataLossAtRestart(v, h))
			switch {
			case !s.Alive || s.Report.Leader == 0:
				found = "the member does not serve"
			case in.Problem != nil || slices.ContainsFunc(view.PathsInUse(v, h, in.Next.Values), isInside):
				found = "the member's next start may use " + dir
			case slices.ContainsFunc(view.HostOrZero(v, h).Facts.Processes[member.Program], hasOpenFile):
				found = "etcd has files open in " + dir
			case found == "":
				return nil
			}
			return &plan.Refusal{
				Host:   h,
				Found:  found,
				Needed: "a member that serves from its new directory",
				Hint:   statusHint(),
			}
		},
	}
}

// moveSafeguards check the old and the new directories before the first member is stopped.
func (c memberChange) moveSafeguards(v view.View) []plan.Safeguard {
	needs := c.targetSafeguards()
	for _, m := range c.wanted.Moves {
		needs = append(needs, guard.DirBelongsToEtcd(c.host, m.To.Dir), copyFits(c, m.To.Dir))
	}
	if len(c.wanted.Moves) > 0 {
		needs = append(needs, onlyDirectoriesChange(c.host))
	}
	for _, dir := range c.unusedDirs(v) {
		needs = append(needs, guard.MayBeEmptied(c.host, dir)...)
	}
	return needs
}

func (c memberChange) targetSafeguards() (needs []plan.Safeguard) {
	for _, m := range c.wanted.Moves {
		needs = append(needs, mayMoveTo(c, m))
	}
	return needs
}

// onlyDirectoriesChange refuses settings that would first take effect in the new directory, where they
// could not be rolled back.
func onlyDirectoriesChange(h string) plan.Safeguard {
	return plan.Safeguard{
		Name: safeguard.SettingsEditable,
		Show: advice.StatusAsRoot().String(),
		Holds: func(v view.View) error {
			if !view.HasUnloadedSettings(v, h) {
				return nil
			}
			return &plan.Refusal{
				Host:   h,
				Found:  "the configuration has settings that the running member has not loaded",
				Needed: "a member that has run with its settings before its data moves",
				Hint:   advice.Hint("run %s, and then the same command again", advice.Restart()),
			}
		},
	}
}

// volatileDirs are emptied by a reboot or by systemd's cleanup. The inventory's lint rejects /run and /dev.
var volatileDirs = []string{"/tmp", "/var/tmp", "/var/run"}

// mayMoveTo requires a new directory that has no data, other than a copy that this rollout has made.
// It may be a link to the old one, or have the last copy of another cluster.
func mayMoveTo(c memberChange, m member.Move) plan.Safeguard {
	isBelow := func(dir string) bool { return view.IsWithin(m.To.Dir, dir) }
	return plan.Safeguard{
		Name: safeguard.EtcdDirectory,
		Show: shell.Join("ls", "-AR", m.To.Dir),
		Holds: func(v view.View) error {
			if err := view.CheckReadableOn(v, c.host, m.From.Path, m.To.Dir); err != nil {
				return err
			}
			dirs := view.HostOrZero(v, c.host).Facts.Dirs
			isOwnCopy := slices.Contains(member.PlacesOf(view.RolloutOn(v, c.host).Moves), m.To)
			r := &plan.Refusal{
				Host:   c.host,
				Needed: "an empty directory for the data",
				Hint:   "choose another one in " + v.Inventory.Path,
			}
			switch {
			case len(dirs[m.From.Path].Entries) == 0:
				r.Found, r.Needed, r.Hint = m.From.Path+" has no data", "the member's own data", statusHint()
			case isBelow(m.From.Dir) || view.IsWithin(m.From.Dir, m.To.Dir):
				r.Found = fmt.Sprintf("one of %s and %s is inside the other", m.From.Dir, m.To.Dir)
			case slices.ContainsFunc(volatileDirs, isBelow):
				r.Found = m.To.Dir + " is for temporary files, which may not outlast a reboot"
			case len(dirs[m.From.Dir].Below) > 0:
				r.Found = fmt.Sprintf("a disk is mounted at %s, inside %s", dirs[m.From.Dir].Below[0], m.From.Dir)
				r.Needed, r.Hint = "an old directory that can be emptied", "if it has the WAL, move only "+
					"that first, with etcd_wal_dir; then unmount it"
			case view.CopyWasUsed(v, c.host, m.To.Path):
				r.Found = fmt.Sprintf("the member has already run in %s, and its configuration names %s again",
					m.To.Dir, m.From.Dir)
				r.Hint = "put the directory that has its latest data in the configuration, and empty the other one"
			case !isOwnCopy && (member.HoldsData(dirs[m.To.Dir]) || len(dirs[m.To.Path].Entries) > 0):
				r.Found = m.To.Dir + " already has data of etcd"
				r.Hint = "move that data elsewhere; if it is a link to " + m.From.Dir + ", put that path in " +
					v.Inventory.Path
			default:
				return nil
			}
			return r
		},
	}
}

// copyFits requires space for the copies in a new directory.
func copyFits(c memberChange, dir string) plan.Safeguard {
	return plan.Waivable(plan.Safeguard{
		Name: safeguard.Disk,
		Show: shell.Join("df", "-h", dir),
		Holds: func(v view.View) error {
			dirs := view.HostOrZero(v, c.host).Facts.Dirs
			needed := int64(guard.WALPreallocation)
			for _, m := range c.wanted.Moves {
				if m.To.Dir == dir && isCopied(c.host, m)(v) != nil {
					needed += dirs[m.From.Path].UsedBytes
				}
			}
			if dirs[dir].FreeBytes >= needed || dirs[dir].Problem != "" { // etcd-directory reports the problem
				return nil
			}
			return &plan.Refusal{
				Host:   c.host,
				Found:  fmt.Sprintf("%s are free for %s", textfmt.Bytes(dirs[dir].FreeBytes), dir),
				Needed: textfmt.Bytes(needed) + ": the copy, and two WAL segments",
				Hint:   "free disk space on the host, or choose a larger disk",
			}
		},
	})
}

package rollout

import (
	"bytes"
	"fmt"
	"path"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/settings"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/varname"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/plan/show"
	"github.com/etcdrill/etcdrill/sop/procedure"
	"github.com/etcdrill/etcdrill/sop/view"
)

// The member's configuration says which copy of its data counts. It names the old directory until the
// copy is verified, and a copy that the old directory has overtaken is made again. The engine refuses
// to start a member from the older of the two, also in a rollback.

// directorySettings returns the settings that name the new directories.
func (c memberChange) directorySettings() settings.Values {
	values, w := settings.Values{}, c.wanted
	if slices.ContainsFunc(w.Moves, func(m member.Move) bool { return m.To.HasDatabase() }) {
		values["data-dir"] = w.DataDir
	}
	if slices.ContainsFunc(c.record.Moves, func(m member.Move) bool { return !m.To.HasDatabase() }) && w.DataDir != "" {
		values["wal-dir"] = ""
		if w.WAL.Path != member.DefaultWALDir(w.DataDir) {
			values["wal-dir"] = w.WAL.Path
		}
	}
	return values
}

// switchesDirs reports whether the member is stopped in the first round.
func (c memberChange) switchesDirs() bool { return len(c.wanted.Moves)+len(c.relocate.Values) > 0 }

// isStoppedForMove reports whether an interrupted move may have left the member stopped.
func (c memberChange) isStoppedForMove(v view.View) bool {
	s := view.MemberStateOn(v, c.host)
	return len(v.RolloutOn(c.host).Moves) > 0 && s.Reachable && !s.Alive && s.Data == view.DataOwn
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
	if c.switchesDirs() {
		steps = slices.Concat(c.makeDirs(v), step.BackUpConf(v, h), c.stop(v), c.copyData(v), c.switchDirs(v))
	}
	steps = append(steps, c.editUnit(v)...)
	if c.switchesDirs() || c.isStoppedForMove(v) {
		start := step.StartUnit(v, h)
		start.Needs = nil // those of a new member
		start.Until = plan.All(moved, start.Until)
		answers := step.WaitUntilAnswers(h, plan.All(moved, guard.MemberComesUp(h), guard.HasLeader, guard.CaughtUp(h)))
		steps = append(steps, step.DaemonReload(h), procedure.ResetFailed(v, h), start, answers, procedure.SoakAfterStart(h, soak))
	}
	if len(c.wanted.Moves) == 0 && c.linksWAL(v) {
		steps = append(steps, c.linkWAL(v, procedure.ServesWithout(h, member.DefaultWALDir(c.wanted.DataDir))))
	}
	for _, dir := range c.unusedDirs(v) {
		steps = append(steps, c.setAside(v, dir))
	}
	return steps
}

func (c memberChange) makeDirs(v view.View) (steps []plan.Step) {
	var dirs []string
	for _, m := range c.wanted.Moves {
		dirs = procedure.WithNew(dirs, m.To.Dir, path.Dir(m.To.Path))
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
		guard.EveryVoterAnswers(h),
		guard.VotersKeepUp(),
		guard.NotLeader(c.id),
	)
	stop.Patience = plan.Starting // systemd kills a process that hangs only after its own timeout
	return append(procedure.PrepareRestart(v, h, stop.Until), stop)
}

func (c memberChange) copyData(v view.View) []plan.Step {
	if len(c.wanted.Moves) == 0 {
		return nil
	}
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
	return guard.OnHost(h, func(v view.View, facts host.Facts) error {
		from, to := facts.Dirs[m.From.Path], facts.Dirs[m.To.Path]
		hasSameFiles := len(to.Entries) > 0 && slices.Equal(from.Entries, to.Entries) && bytes.Equal(from.WALHead, to.WALHead)
		isLink := v.WALLinkAt(h, m.To.Path) != ""
		if !hasSameFiles || isLink || view.IsOlderCopy(to, from) || to.Changed.After(from.Changed) {
			return fmt.Errorf("%s on %s is not a current copy of %s", m.To.Path, h, m.From.Path)
		}
		return nil
	})
}

// switchDirs makes the next start use the copies. The link comes first, so that the member never runs
// without it.
func (c memberChange) switchDirs(v view.View) (steps []plan.Step) {
	var copied []plan.Condition
	for _, m := range c.wanted.Moves {
		copied = append(copied, isCopied(c.host, m))
	}
	needs := []plan.Safeguard{
		guard.EtcdStopped(c.host),
		plan.Safeguard{Name: safeguard.MemberData, Show: show.OnHost("ls -lR %s", show.DataDir()), Holds: plan.All(copied...)},
	}
	if len(c.wanted.Moves) > 0 && c.linksWAL(v) {
		steps = append(steps, c.linkWAL(v, needs...))
	}
	if len(c.relocate.Values) > 0 { // a WAL that was behind a link is back with the copy alone
		steps = append(steps, step.WithSafeguards(step.EditSettings(v, c.relocate, "use the new directory")[0], needs...))
	}
	return steps
}

// linksWAL reports whether member/wal is still to become a link to the WAL. A mount point cannot.
func (c memberChange) linksWAL(v view.View) bool {
	w, dirs := c.wanted, v.HostOrZero(c.host).Facts.Dirs
	link := member.DefaultWALDir(w.DataDir)
	isPossible := w.DataDir != "" && w.WAL.Path != link && !slices.Contains(dirs[w.DataDir].Below, link)
	return isPossible && (len(c.record.Moves) > 0 || v.HasInstaller()) && !v.HasWALLink(c.host)
}

func (c memberChange) linkWAL(v view.View, needs ...plan.Safeguard) plan.Step {
	return step.LinkWAL(c.host, c.wanted.DataDir, c.wanted.WAL.Path, plan.Stamp(v.Taken), needs...)
}

// finalPaths returns the directories of the database and of the WAL after the move.
func (c memberChange) finalPaths(v view.View) []string {
	return view.PathsInUse(v, c.host, plan.WithOverrides(view.InstallationOn(v, c.host).Next.Values, c.relocate.Values))
}

// leftPlaces returns the places of the recorded moves whose directories the member does not use afterwards.
// One that is, or becomes, the link to the WAL is not among them.
func (c memberChange) leftPlaces(v view.View) []member.Place {
	used := c.finalPaths(v)
	if c.wanted.DataDir != "" {
		used[1] = c.wanted.WAL.Path // a link may still lead to the old place
	}
	return slices.DeleteFunc(member.PlacesOf(c.record.Moves), func(p member.Place) bool {
		isLink := v.WALLinkAt(c.host, p.Dir) != "" || p.Dir == member.DefaultWALDir(c.wanted.DataDir) && c.linksWAL(v)
		isUsed := func(dir string) bool {
			isReplaced := v.WALLinkAt(c.host, dir) != "" && slices.Contains(c.targetPaths(), dir)
			return view.IsWithin(dir, p.Dir) || !isReplaced && procedure.IsInDir(v, c.host, dir, p.Dir)
		}
		return isLink || slices.ContainsFunc(used, isUsed)
	})
}

func (c memberChange) targetPaths() (all []string) {
	for _, m := range c.wanted.Moves {
		all = append(all, m.To.Path)
	}
	return all
}

// unusedDirs returns the directories that the member leaves, and that still have data.
func (c memberChange) unusedDirs(v view.View) (dirs []string) {
	for _, p := range c.leftPlaces(v) {
		if len(v.HostOrZero(c.host).Facts.Dirs[p.Path].Entries) > 0 {
			dirs = procedure.WithNew(dirs, p.Dir)
		}
	}
	return slices.DeleteFunc(slices.Clone(dirs), func(dir string) bool { // it goes with the directory that has it
		return slices.ContainsFunc(dirs, func(outer string) bool { return outer != dir && view.IsWithin(dir, outer) })
	})
}

// withOldCopies returns the record with what is set aside in the directories that the member leaves, after
// the move. A rollout records its own copies before they exist, so any other is earlier data.
func (c memberChange) withOldCopies(v view.View) member.Rollout {
	recorded := step.OldCopiesAfter(v, c.host, plan.Stamp(v.Taken), c.unusedDirs(v)...)
	var earlier []string
	for _, p := range c.leftPlaces(v) {
		if slices.ContainsFunc(c.record.Moves, func(m member.Move) bool { return m.From == p }) {
			for _, aside := range v.HostOrZero(c.host).Facts.Dirs[p.Dir].Aside {
				if !slices.Contains(recorded, aside.Path) {
					earlier = append(earlier, aside.Path)
				}
			}
		}
	}
	return c.record.WithOldCopies(recorded, earlier...)
}

func (c memberChange) setAside(v view.View, dir string) plan.Step {
	aside := host.SetAside{Path: dir, Stamp: plan.Stamp(v.Taken)}
	return plan.Step{
		ID:    plan.StepSetAsideData,
		Title: "set aside " + dir,
		Host:  c.host,
		Needs: append(guard.MayBeEmptied(c.host, dir), procedure.ServesWithout(c.host, dir)),
		Act:   plan.SetAsideOldData{On: plan.On{Host: c.host, Act: aside}},
		Until: guard.DirEmpty(c.host, dir),
	}
}

// moveSafeguards check the old and the new directories before the first member is stopped.
func (c memberChange) moveSafeguards(v view.View) []plan.Safeguard {
	needs := c.targetSafeguards()
	for _, m := range c.wanted.Moves {
		needs = append(needs, guard.DirBelongsToEtcd(c.host, m.To.Dir), copyFits(c, m.To.Dir), survivesReboot(c.host, m.To.Dir))
	}
	if len(c.record.Moves) > 0 || view.AbandonedWorkingDir(v, c.host) != "" {
		needs = append(needs, unitCanFollow(c))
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
	return plan.Check(safeguard.SettingsEditable, func(v view.View) error {
		if !view.HasUnloadedSettings(v, h) {
			return nil
		}
		return &plan.Refusal{
			Host:   h,
			Found:  "the configuration has settings that the running member has not loaded",
			Needed: "a member that has run with its settings before its data moves",
			Hint:   advice.Say("run %s, and then the same command again", advice.Restart()),
		}
	})
}

// volatileDirs are emptied by a reboot or by systemd's cleanup.
var volatileDirs = []string{"/tmp", "/var/tmp", "/var/run", "/run", "/dev"}

// areNested reports whether one of two directories is inside the other, by name or behind symbolic links.
// It does not follow member/wal, which a move itself links to the other end.
func areNested(v view.View, h, a, b string) bool {
	if view.IsWithin(a, b) || view.IsWithin(b, a) {
		return true
	}
	isWALLink := v.WALLinkAt(h, a) != "" || v.WALLinkAt(h, b) != ""
	a, b = v.RealPath(h, a), v.RealPath(h, b)
	return !isWALLink && a != b && (view.IsWithin(a, b) || view.IsWithin(b, a))
}

// mayMoveTo requires a new directory that has no data, other than a copy that this rollout has made.
// It may be a link to the old one, or have the last copy of another cluster.
func mayMoveTo(c memberChange, m member.Move) plan.Safeguard {
	return plan.Safeguard{
		Name: safeguard.EtcdDirectory,
		Show: show.OnHost("ls -AR %s", show.Word(m.To.Dir)),
		Holds: func(v view.View) error {
			if err := view.CheckReadableOn(v, c.host, m.From.Path, m.To.Dir); err != nil {
				return err
			}
			dirs := v.HostOrZero(c.host).Facts.Dirs
			isBegun, isOwnCopy := isRecordedTarget(v.RolloutOn(c.host), m.To)
			returns := m.To.Dir == path.Clean(view.InstallationOn(v, c.host).DataDir) // the WAL, to the database
			hasFiles := len(dirs[m.To.Path].Entries) > 0 && v.WALLinkAt(c.host, m.To.Path) == ""
			hasTarget := func(dir string) bool { return procedure.IsInDir(v, c.host, m.To.Dir, dir) }
			r := plan.Refusal{
				Host:   c.host,
				Needed: "an empty directory for the data",
				Hint:   advice.Say("choose another one in " + view.FilesWithVariables(v, varname.Data, varname.WALDir)),
			}
			switch {
			case len(dirs[m.From.Path].Entries) == 0:
				r.Found, r.Needed = m.From.Path+" has no data", "the member's own data"
				r.Hint = procedure.StatusHint()
			case areNested(v, c.host, m.From.Dir, m.To.Dir):
				r.Found = fmt.Sprintf("one of %s and %s is inside the other", m.From.Dir, m.To.Dir)
			case m.From.HasDatabase() && procedure.IsInDir(v, c.host, c.wanted.WAL.Path, m.From.Dir):
				r.Found = fmt.Sprintf("the WAL would stay in %s, inside %s", c.wanted.WAL.Path, m.From.Dir)
				r.Needed = "an old directory that can be emptied"
				r.Hint = advice.Say("set etcd_wal_dir to a directory outside it")
			case slices.Contains(dirs[m.To.Dir].Below, m.To.Path):
				r.Found = "a disk is mounted at " + m.To.Path
				r.Hint = advice.Say("unmount it, or mount it at another directory")
			case slices.ContainsFunc(volatileDirs, hasTarget):
				r.Found = m.To.Dir + " is for temporary files, which may not outlast a reboot"
			case len(dirs[m.From.Dir].Below) > 0:
				r.Found = fmt.Sprintf("a disk is mounted at %s, inside %s", dirs[m.From.Dir].Below[0], m.From.Dir)
				r.Needed = "an old directory that can be emptied"
				r.Hint = advice.Say("if it has the WAL, move only " +
					"that first, with etcd_wal_dir; then unmount it")
			case v.CopyWasUsed(c.host, m.To.Path):
				r.Found = fmt.Sprintf("the member has already run in %s, and its configuration names %s again",
					m.To.Dir, m.From.Dir)
				r.Hint = advice.Say("put the directory that has its latest data in the configuration, and empty the other one")
			case hasFiles && !isOwnCopy, member.HoldsData(dirs[m.To.Dir]) && !isBegun && !returns:
				r.Found = m.To.Dir + " already has data of etcd"
				r.Hint = advice.Say("move that data elsewhere; if it is a link to " + m.From.Dir + ", put that path in " +
					view.FilesWithVariables(v, varname.Data, varname.WALDir))
			default:
				return nil
			}
			return &r
		},
	}
}

// isRecordedTarget reports whether a rollout may have created the directories of a place, and its files.
func isRecordedTarget(r member.Rollout, p member.Place) (hasDirs, hasFiles bool) {
	_, hasFiles = r.Copied[p.Path]
	for _, m := range r.Moves {
		hasDirs = hasDirs || m.From.Dir == p.Dir || m.To.Dir == p.Dir
		hasFiles = hasFiles || m.From.Path == p.Path
	}
	return hasDirs, hasFiles
}

func survivesReboot(h, dir string) plan.Safeguard {
	return plan.Waivable(plan.Check(safeguard.SurvivesReboot, func(v view.View) error {
		why := view.WhyGoneAfterReboot(v, h, dir)
		if why == "" {
			return nil
		}
		return &plan.Refusal{
			Host:   h,
			Found:  why,
			Needed: "a directory on a disk that is mounted now, and at boot",
			Hint: advice.Say("mount the disk and list it in " + view.Fstab + ", or choose another directory in " +
				view.FilesWithVariables(v, varname.Data, varname.WALDir)),
		}
	}))
}

// fileSystemWarnings name the file systems to which the data moves.
func (c memberChange) fileSystemWarnings(v view.View) (all []advice.Note) {
	for _, m := range c.wanted.Moves {
		if to := view.FileSystemOf(v, c.host, m.To.Dir); to.Path != "" {
			all = append(all, advice.NoteOn(c.host, "on %s, %s is on the file system %s",
				c.host, m.To.Dir, view.DescribeFileSystem(to)))
		}
	}
	return all
}

// copyFits requires space for the copies in a new directory.
func copyFits(c memberChange, dir string) plan.Safeguard {
	return plan.Waivable(plan.Safeguard{
		Name: safeguard.Disk,
		Show: show.OnHost("df -h %s", show.Word(dir)),
		Holds: func(v view.View) error {
			dirs := v.HostOrZero(c.host).Facts.Dirs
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
				Hint:   advice.Say("free disk space on the host, or choose a larger disk"),
			}
		},
	})
}

package rollout

import (
	"bytes"
	"fmt"
	"maps"
	"path"
	"slices"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/varname"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/plan/show"
	"github.com/etcdrill/etcdrill/sop/view"
)

// The unit moves with the data, so that the member starts after its old directories are deleted.

// renames returns the new directory for each one that the member leaves.
func (c memberChange) renames(v view.View) member.Renames {
	moved, left := member.Renames{}, c.leftPlaces(v)
	if c.wanted.DataDir == "" {
		return nil
	}
	for _, p := range left {
		if !p.HasDatabase() {
			moved[p.Dir], moved[p.Path] = c.wanted.WAL.Dir, c.wanted.WAL.Path
		}
	}
	for _, p := range left {
		if p.HasDatabase() {
			moved[p.Dir] = c.wanted.DataDir
		}
	}
	if dir := view.AbandonedWorkingDir(v, c.host); dir != "" {
		moved[dir] = c.wanted.DataDir
	}
	return moved
}

// relocatedReader reads the host's files as they are once the configuration names the new directories.
func (c memberChange) relocatedReader(v view.View) *member.Reader {
	return guard.ReaderAfterWrites(v, c.host, []plan.Step{{Act: c.relocate}})
}

func (c memberChange) editUnit(v view.View) (steps []plan.Step) {
	h, moved, reader := c.host, c.renames(v), c.relocatedReader(v)
	if len(moved) == 0 {
		return nil
	}
	edits, _ := reader.UnitEdits(moved) // unitCanFollow reports the error
	for _, e := range edits {
		source, id := v.HostOrZero(h).Facts.Files[e.Source], plan.StepWriteUnit
		isEdited := func(v view.View, _ host.Facts) error {
			left, err := v.SettingsReaderOn(h).UnitEdits(moved)
			if slices.ContainsFunc(left, func(l member.UnitEdit) bool { return l.Path == e.Path }) {
				return fmt.Errorf("%s on %s names the old directory", e.Source, h)
			}
			return err
		}
		if path.Ext(e.Path) == ".conf" {
			id = plan.StepWriteDropIn
		}
		if id == plan.StepWriteDropIn && e.Path != e.Source {
			steps = append(steps, step.MakeDropInDir(h, path.Dir(e.Path)))
		}
		write := step.WriteSecretLike(source, e.Path, e.Content)
		steps = append(steps, step.OnHost(id, "name the new directory in "+e.Path, h,
			write,
			guard.OnHost(h, isEdited),
			isAsPlanned(h, e.Source, reader.Facts.Files[e.Source].Content)))
	}
	if len(steps) > 0 && !c.switchesDirs() && !c.isStoppedForMove(v) { // otherwise the start has this step
		steps = append(steps, step.DaemonReload(h))
	}
	return steps
}

// isAsPlanned refuses to overwrite an edit that somebody has made during the run.
func isAsPlanned(h, file string, content []byte) plan.Safeguard {
	return plan.Safeguard{
		Name: safeguard.SettingsEditable,
		Show: show.OnHost("ls -l %s", show.Word(file)),
		Holds: func(v view.View) error {
			if bytes.Equal(v.HostOrZero(h).Facts.Files[file].Content, content) {
				return nil
			}
			return &plan.Refusal{
				Host:   h,
				Found:  file + " was changed during the run",
				Needed: "the file from which the plan was made",
				Hint:   advice.Say("run the same command again"),
			}
		},
	}
}

// unitCanFollow requires a unit that can be given the new directories, and that lets etcd write to them.
func unitCanFollow(c memberChange) plan.Safeguard {
	return plan.Safeguard{
		Name: safeguard.SettingsEditable,
		Show: show.OnHost("systemctl cat %s", show.Unit()),
		Holds: func(v view.View) error {
			r := plan.Refusal{Host: c.host, Needed: "a unit that works with the new directory"}
			reader := c.relocatedReader(v)
			edits, err := reader.UnitEdits(c.renames(v))
			if err != nil {
				r.Found = err.Error()
				r.Hint = advice.Say("choose a directory with a plain name in " +
					view.FilesWithVariables(v, varname.Data, varname.WALDir))
				return &r
			}
			for _, e := range edits {
				reader.Assuming(e.Path, e.Content)
			}
			for _, m := range c.wanted.Moves {
				if d, isReadOnly := reader.Directives().MakesReadOnly(m.To.Dir); isReadOnly {
					r.Found = fmt.Sprintf("%s=%s in %s makes %s read-only", d.Key, d.Value, d.File, m.To.Dir)
					r.Hint = advice.Say("add ReadWritePaths=-" + m.To.Dir + " to the unit, then run the same command again")
					return &r
				}
			}
			return nil
		},
	}
}

// oldDiskWarnings name the directives with which the unit requires a disk that the member leaves.
func (c memberChange) oldDiskWarnings(v view.View) (all []advice.Note) {
	required, old := v.SettingsReaderOn(c.host).RequiredMounts(), slices.Collect(maps.Keys(c.renames(v)))
	for _, point := range slices.Sorted(maps.Keys(required)) {
		isOn := func(dir string) bool { return view.IsWithin(v.RealPath(c.host, dir), point) }
		if d := required[point]; slices.ContainsFunc(old, isOn) && !slices.ContainsFunc(c.finalPaths(v), isOn) {
			all = append(all, advice.NoteOn(c.host, "on %s, remove %s=%s from %s before you remove the old disk: "+
				"the member would not start", c.host, d.Key, d.Value, d.File))
		}
	}
	return all
}

// lateMountWarnings name the new directories whose disks may be mounted after the member has started.
func (c memberChange) lateMountWarnings(v view.View) (all []advice.Note) {
	for _, m := range c.wanted.Moves {
		disk, option := view.FileSystemOf(v, c.host, m.To.Dir), view.LateMountOption(v, c.host, m.To.Dir)
		if option == "" {
			continue
		}
		reader := c.relocatedReader(v)
		edits, _ := reader.UnitEdits(c.renames(v)) // unitCanFollow reports the error
		for _, e := range edits {
			reader.Assuming(e.Path, e.Content)
		}
		isOnDisk := func(dir string) bool { return view.IsWithin(v.RealPath(c.host, dir), disk.Path) }
		if !slices.ContainsFunc(reader.AwaitedPaths(), isOnDisk) {
			all = append(all, advice.NoteOn(c.host, "on %s, add RequiresMountsFor=%s to the section [Unit] in a drop-in: "+
				"%s has the option %s, so after a reboot the member may start before that disk is mounted, "+
				"without its data",
				c.host, m.To.Dir, disk.Path, option))
		}
	}
	return all
}

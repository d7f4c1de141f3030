package step

import (
	"fmt"
	"path"
	"slices"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// An interrupted move leaves data at both of its ends. Every procedure that sets a member's data aside, or
// deletes it, does the same with the other end.

// WriteRecord returns the step that gives a host a record of a rollout, or removes an empty one.
func WriteRecord(v view.View, h string, id plan.StepID, title string, r member.Rollout) plan.Step {
	write := r.Write(v.LayoutOn(h))
	if !r.HasChanges() && len(r.OldCopies) == 0 {
		return RemoveFile(id, h, write.Path, "remove "+write.Path)
	}
	return OnHost(id, title+" in "+write.Path, h, write, guard.HasContent(h, write.Path, write.Content))
}

// EndRecord returns the step that leaves only the old copies in a record.
func EndRecord(v view.View, h string, r member.Rollout) plan.Step {
	return WriteRecord(v, h, plan.StepFinishRollout, "keep only the old copies", r.Ended())
}

// OldCopiesAfter returns the old copies that a host has once some directories are set aside. It forgets
// those that are known to be gone.
func OldCopiesAfter(v view.View, h, stamp string, dirs ...string) []string {
	facts := v.HostOrZero(h).Facts
	all := slices.DeleteFunc(slices.Clone(v.RolloutOn(h).OldCopies), func(p string) bool {
		d, isInspected := facts.Dirs[p]
		return isInspected && d.Problem == "" && len(d.Entries)+len(d.Aside) == 0
	})
	for _, dir := range dirs {
		all = append(all, host.AsidePath(dir, stamp))
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// OtherEnds returns the directories of an unfinished move that have files, and that the member does not
// use. own has those that are proven to hold the member's data and nothing else.
func OtherEnds(v view.View, h string) (own, unknown []string) {
	in, dirs := view.InstallationOn(v, h), v.HostOrZero(h).Facts.Dirs
	overlapsData := func(dir string) bool {
		real := v.RealPath(h, dir)
		return slices.ContainsFunc(in.DataDirs(), func(used string) bool {
			used = v.RealPath(h, used)
			return view.IsWithin(real, used) || view.IsWithin(used, real)
		})
	}
	for _, p := range member.PlacesOf(in.Rollout.Moves) {
		switch d := dirs[p.Dir]; {
		case p.HasDatabase() && len(dirs[p.Path].Entries) == 0 && isBare(d) && !overlapsData(p.Dir):
			own = append(own, p.Dir)
		case len(dirs[p.Path].Entries) == 0 || v.WALLinkAt(h, p.Path) != "" || overlapsData(p.Dir):
		case hasRecordedData(in.Rollout, dirs[p.Dir], dirs[p.Path]):
			own = append(own, p.Dir)
		default:
			unknown = append(unknown, p.Dir)
		}
	}
	own = slices.DeleteFunc(own, func(dir string) bool { return slices.Contains(unknown, dir) })
	return slices.Compact(own), slices.Compact(unknown)
}

// isBare reports whether a directory without a database has only what a move creates before it copies.
func isBare(d host.Dir) bool {
	return slices.Equal(guard.DirEntries(d), []string{"member"}) && !d.WAL && d.WALLink == "" && len(d.Aside) == 0
}

// hasRecordedData reports whether one end of a move has the WAL of the record's member or, without a WAL,
// has not been written to since it was copied.
func hasRecordedData(r member.Rollout, dir, part host.Dir) bool {
	if len(member.OtherFiles(dir)) > 0 {
		return false
	}
	if who, err := view.Identify(dir.WALHead); err == nil {
		return who.Member == r.Member
	}
	for _, written := range r.Copied {
		if part.Changed.Unix() == written.Unix() {
			return true
		}
	}
	return false
}

// UnknownEndWarnings name the ends of a move that are left alone.
func UnknownEndWarnings(v view.View, h string) (all []advice.Note) {
	_, unknown := OtherEnds(v, h)
	for _, dir := range unknown {
		all = append(all, advice.NoteOn(h, "%s on %s is left as it is: it took part in a move of the member's data, "+
			"but its files are not known to be this member's", dir, h))
	}
	return all
}

// SetOtherEndsAside returns the steps that set aside the other ends of an unfinished move, and the record
// that the host has afterwards. They come before those for the member's own directories, which a link at
// another end may lead to.
func SetOtherEndsAside(v view.View, h, stamp string, needs ...plan.Safeguard) ([]plan.Step, member.Rollout) {
	record := v.RolloutOn(h)
	ends, _ := OtherEnds(v, h)
	var asides []string // they may have the newest data of a member that is given up
	for _, dir := range ends {
		asides = append(asides, host.AsidePath(dir, stamp))
	}
	record = record.WithOldCopies(OldCopiesAfter(v, h, stamp), asides...)
	if len(ends) == 0 {
		return nil, record
	}
	steps := []plan.Step{WriteRecord(v, h, plan.StepBeginRollout, "record the old copies", record)}
	// The engine may send the step that ends the record together with this one.
	steps[0].Until = plan.AnyOf(steps[0].Until, EndRecord(v, h, record).Until)
	for _, dir := range ends {
		steps = append(steps, SetAside(h, dir, stamp, needs...))
	}
	return steps, record
}

// AbandonRollout returns the steps that end an unfinished rollout on a host whose member is given up.
func AbandonRollout(v view.View, h, stamp string, needs ...plan.Safeguard) []plan.Step {
	if v.RolloutOn(h).Member == 0 {
		return nil
	}
	steps, record := SetOtherEndsAside(v, h, stamp, needs...)
	return append(steps, EndRecord(v, h, record))
}

// LinkWAL returns the step that makes member/wal in a data directory a link to a WAL that is elsewhere. A
// member then finds its WAL even if a playbook removes wal-dir. A directory at that path is set aside.
func LinkWAL(h, dataDir, wal, stamp string, needs ...plan.Safeguard) plan.Step {
	link := member.DefaultWALDir(dataDir)
	return plan.Step{
		ID:    plan.StepLinkWAL,
		Title: "link " + link + " to " + wal,
		Host:  h,
		Needs: needs,
		Act:   plan.On{Host: h, Act: host.LinkDir{Path: link, Target: wal, Aside: host.AsidePath(dataDir, stamp)}},
		Until: func(v view.View) error {
			if v.RealPath(h, link) != v.RealPath(h, path.Clean(wal)) {
				return fmt.Errorf("%s on %s does not lead to %s", link, h, wal)
			}
			return nil
		},
	}
}

// RollOutSettings advises to give the members the inventory's settings. It leaves out a change of ports,
// directories or names that nobody has begun.
func RollOutSettings(v view.View) advice.Command {
	if len(view.PendingChanges(v)) > 0 && !v.RolloutHasBegun() {
		return advice.RollOut().WithValue(advice.FlagOnly, string(view.Conf))
	}
	return advice.RollOut()
}

package diagnose

import (
	"slices"
	"strconv"
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/varname"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/health/census"
	"github.com/etcdrill/etcdrill/sop/internal/system/shell"
	"github.com/etcdrill/etcdrill/sop/view"
)

// These findings are about members that serve now, and may not after the next playbook or crash.

// undoneValues returns one finding for each variable. One that is not rolled out yet has another finding,
// but the WAL that is in use counts at any time.
func undoneValues(v view.View) (all []advice.Finding) {
	var variables []string
	undone := slices.DeleteFunc(view.UndoneValues(v), func(u view.UndoneValue) bool {
		isOnHost := func(c view.PendingChange) bool { return c.Host == u.Host }
		return u.Variable == varname.WALDir || slices.ContainsFunc(view.PendingChanges(v), isOnHost)
	})
	undone = append(view.UnlinkedWALs(v), undone...)
	for _, u := range undone {
		if slices.Contains(variables, u.Variable) {
			continue
		}
		variables = append(variables, u.Variable)
		var notes []advice.Note
		var fixes []advice.Text
		for _, same := range undone {
			if same.Variable == u.Variable {
				notes = append(notes, advice.Note{Host: same.Host, Details: same.Text})
				fixes = append(fixes, same.Fix)
			}
		}
		f := advice.Finding{Message: strings.Join(advice.NoteTexts(notes), "; "),
			Advice: advice.Steps{joinFixes(fixes).AsSentence()}}
		if !f.NeedsPerson() && v.Linear && len(view.PendingChanges(v)) == 0 {
			f.Recommend(advice.RollOut())
		}
		all = append(all, f)
	}
	return all
}

// joinFixes returns the fix for the first host, followed by the commands for the others.
func joinFixes(fixes []advice.Text) advice.Text {
	all := fixes[0]
	for _, fix := range fixes[1:] {
		for _, command := range fix.Commands() {
			all = all.Add("; %s", command)
		}
	}
	return all
}

// abandonedWorkingDirs finds the units that have not moved with the data.
func abandonedWorkingDirs(v view.View) []advice.Finding {
	var notes []advice.Note
	for _, r := range census.Members(v) {
		if dir := view.AbandonedWorkingDir(v, r.Host); r.Listed && dir != "" {
			notes = append(notes, advice.NoteOn(r.Host, "the unit on %s still has WorkingDirectory=%s, which holds only "+
				"old data: the member would not start once that directory is deleted", r.Host, dir))
		}
	}
	if len(notes) == 0 {
		return nil
	}
	message := strings.Join(advice.NoteTexts(notes), "; ")
	return []advice.Finding{{Message: message, Advice: advice.Steps{advice.Do(advice.RollOut())}}}
}

// membersOutsideUnits advises to stop only one of them, and only if the others can do without it.
func membersOutsideUnits(v view.View) (all []advice.Finding) {
	for _, h := range v.Wanted.Hosts {
		pid := view.PIDOutsideUnit(v, h.Name)
		if pid == 0 {
			continue
		}
		f := advice.Finding{
			Host:    h.Name,
			Message: guard.NotOutsideUnit(h.Name)(v).Error(),
			Advice:  advice.Steps{advice.Say("Keep that process until the other members serve from their units.")},
		}
		if len(all) == 0 && guard.CanRestart(h.Name).Holds(v) == nil {
			kill := advice.RunOnHost(h.Name, shell.Join("kill", strconv.Itoa(pid)))
			f.Instruct("End that process: %s. If it ran as root, give its files back to the unit's user.", kill)
			f.Advise(advice.Do(advice.Run(advice.TargetStartMember, h.Name)).Afterwards())
		}
		all = append(all, f)
	}
	return all
}

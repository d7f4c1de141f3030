package ask

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/settings"
)

// A trial start runs outside the unit, and uses neither the member's logs nor its ports. So what a
// real start needs of these is looked up on the host.

// prerequisites are what a start needs besides the files of etcd's settings.
type prerequisites struct {
	unit member.Directives
	// defect is what the unit's files alone show to be wrong, if anything.
	defect string
	paths  []member.Prerequisite // that are not known to exist
	groups []member.Directive    // likewise
	logs   []string              // that etcd creates itself
	// makesLogDir is set if etcd also creates the directory of a log.
	makesLogDir bool
}

// PrerequisitesOf returns what a member's unit needs in order to start.
func PrerequisitesOf(r *member.Reader) (p prerequisites) {
	c, _ := r.Resolve() // settings-readable reports the error
	p.unit = r.Directives()
	p.paths = slices.DeleteFunc(p.unit.Prerequisites(), func(needed member.Prerequisite) bool {
		hasOwnRule := needed.Path == r.Layout.Conf || needed.Path == path.Clean(c.Values["data-dir"])
		return hasOwnRule || r.Facts.Files[needed.Path].Exists || r.Facts.Dirs[needed.Path].Exists
	})
	p.groups = slices.DeleteFunc(p.unit.RequiredGroups(), func(group member.Directive) bool {
		return group.Value == r.Facts.Dirs[path.Clean(c.Values["data-dir"])].Group
	})
	if p.unit != nil && !p.unit.HasAny("ExecStartPre", "RootDirectory", "RootImage", "BindPaths") {
		p.logs = slices.DeleteFunc(logFiles(c.Values), func(log string) bool {
			return p.unit.MayCreate(log) || strings.ContainsAny(log, `*?[\`)
		})
	}
	if protect, readOnly := p.unit.MakesReadOnly(c.Values["data-dir"]); readOnly && r.HasNewerUnit() {
		p.defect = fmt.Sprintf("%s makes %s read-only, because no ReadWritePaths= includes it", protect, c.Values["data-dir"])
	}
	if !r.HasUnit() {
		p.defect = r.Layout.Unit + " is masked, or its file is missing"
	}
	p.makesLogDir = c.Values["enable-log-rotation"] == "true"
	return p
}

func logFiles(values settings.Values) []string {
	return slices.DeleteFunc(textfmt.Items(values["log-outputs"]), func(output string) bool {
		return !path.IsAbs(output) || path.Dir(output) == "/dev"
	})
}

// Question asks whether the prerequisites exist. A log may be large, so it is not asked for its sum.
func (p prerequisites) Question() (q host.Question) {
	for _, needed := range p.paths {
		q.Sums = append(q.Sums, needed.Path)
	}
	for _, log := range p.logs {
		q.Sums, q.Globs = append(q.Sums, path.Dir(log)), append(q.Globs, log)
	}
	for _, user := range p.unit.RequiredUsers() {
		q.Users = append(q.Users, user.Value)
	}
	for _, group := range p.groups {
		q.Groups = append(q.Groups, group.Value)
	}
	slices.Sort(q.Sums)
	q.Sums = slices.Compact(q.Sums)
	return q
}

// UnknownAccount describes a user or a group that the answer to the question lacks, or returns "".
func (p prerequisites) UnknownAccount(answer host.Facts) string {
	for _, user := range p.unit.RequiredUsers() {
		if !answer.Users[user.Value] {
			return fmt.Sprintf("%s names %s, and the host has no such user", user, user.Value)
		}
	}
	for _, group := range p.groups {
		if slices.Contains(answer.MissingGroups, group.Value) {
			return fmt.Sprintf("%s names %s, and the host has no such group", group, group.Value)
		}
	}
	return ""
}

// Obstacle says what else keeps etcd from starting, or returns "".
func (p prerequisites) Obstacle(answer host.Facts) string {
	if p.defect != "" {
		return p.defect
	}
	for _, needed := range p.paths {
		if _, exists := answer.Sums[needed.Path]; !exists {
			return needed.Missing()
		}
	}
	for _, log := range p.logs {
		if _, exists := answer.Sums[path.Dir(log)]; !exists && !p.makesLogDir {
			return fmt.Sprintf("log-outputs names %s, and the directory %s does not exist", log, path.Dir(log))
		}
	}
	return ""
}

// DirsOfNewLogs returns the directories in which etcd has to create a log.
func (p prerequisites) DirsOfNewLogs(answer host.Facts) (dirs []string) {
	for _, log := range p.logs {
		if len(answer.Globs[log]) == 0 {
			dirs = append(dirs, path.Dir(log))
		}
	}
	return dirs
}

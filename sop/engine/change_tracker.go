package engine

import (
	"context"
	"fmt"
	"path"
	"slices"

	"github.com/etcdrill/etcdrill/sop/engine/perform"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/rules"
	"github.com/etcdrill/etcdrill/sop/state/statedir"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A member that served before a change must serve after it, and accept the same clients. This
// file records what each action replaces. change_checks.go checks the result before the run
// goes on to another member, and rollback.go puts back what was replaced.

// A changeTracker records the changes of a plan, checks them, and has those rolled back that fail.
type changeTracker struct {
	waiter
	plan     plan.Plan
	states   *changeStates
	clients  clientChecker
	rollback rollback
}

// An effect is what one action does to a serving member, or to the whole cluster.
type effect struct {
	host    string
	file    string // the file that it writes or removes
	written string // see statedir.ReplacedFile.Written
	live    bool   // it takes effect without a restart

	replacesBinary, replacesPeerURL, stops, starts, runsCommand bool
}

// affectsClients reports whether the member may answer differently as soon as the action is applied.
func (e effect) affectsClients() bool { return e.live || e.replacesPeerURL || e.stops || e.starts }

// effectOf returns the effect of an action, or false if there is nothing to check or roll back.
func (ct changeTracker) effectOf(v view.View, a plan.Act) (effect, bool) {
	t := plan.TraitsOfAction(a)
	e := effect{host: t.Host}
	switch {
	case ct.plan.NoCluster:
		return e, false
	case t.Kind == plan.ActEnableAuth:
		return effect{host: statedir.WholeCluster, live: true}, true
	case t.Host == "":
		return e, false
	}
	isUnderChange := ct.states.of(t.Host) != changeNone
	if !isUnderChange && !rules.IsServingVoter(v, t.Host) {
		return e, false
	}
	switch {
	case t.Kind == plan.ActCommand: // it belongs to a change only if the run has begun one there
		e.runsCommand = true
		e.starts = t.StartsEtcd
		return e, isUnderChange
	case plan.IsEtcdUnit(v, a):
		e.starts = t.StartsEtcd
		stopsUntilLater := t.Kind == plan.ActStopEtcd && slices.Contains(rules.EffectsOf(ct.plan).Started, e.host)
		e.stops = t.Kind == plan.ActRestartEtcd || stopsUntilLater
		if t.Kind == plan.ActRestartEtcd && ct.startsAsBefore(v, e.host) {
			return e, false
		}
		return e, e.stops || (e.starts && isUnderChange)
	case t.Kind == plan.ActUpdatePeerURL:
		e.replacesPeerURL = true
		return e, true
	case t.Kind == plan.ActInstallProgram:
		e.replacesBinary = replacesBinary(v, a)
		return e, e.replacesBinary
	}
	e.file, e.written = ct.writtenFile(v, a)
	live, read := rules.FilesOfMember(v, e.host)[e.file]
	l := v.LayoutOn(e.host)
	e.live = live
	isDropIn := path.Dir(e.file) == l.JoinDropInDir() && e.file != l.JoinDropInPath()
	return e, read || isDropIn
}

// startsAsBefore reports whether neither this run, an earlier run nor anyone else has changed what
// etcd on a host starts with.
func (ct changeTracker) startsAsBefore(v view.View, name string) bool {
	all, err := ct.observer.StateDir().Changes()
	_, recorded := all[name]
	hasNoRecord := err == nil && !recorded
	return hasNoRecord && ct.states.of(name) == changeNone && len(changedSinceStart(v, name)) == 0
}

// replacesBinary reports whether an action that installs a program may replace etcd's.
func replacesBinary(v view.View, a plan.Act) bool {
	program, installs := plan.EffectOf[plan.InstallsProgram](a, v)
	if program.Package != "" {
		return program.Package == v.Wanted.Package
	}
	return installs && program.Path == v.LayoutOn(program.Host).Binary
}

// writtenFile returns the file that an action writes or removes, and a digest of its new content. It leaves
// out the edits that cannot keep a member from starting: a member reads its list only when it joins.
func (ct changeTracker) writtenFile(v view.View, a plan.Act) (file, digest string) {
	if removal, removes := plan.EffectOf[plan.RemovesFile](a, v); removes {
		return removal.Path, ""
	}
	write, writes := plan.EffectOf[plan.WritesFile](a, v)
	if !writes || !write.Role.MayAffectStart() {
		return "", ""
	}
	resolved, _ := perform.ResolveHostAction(ct.observer, a, v) // its execution reports the error
	if w, isResolved := resolved.(host.WriteFile); isResolved {
		return w.Path, rules.DigestOf(host.File{Exists: true, Content: w.Content})
	}
	return "", ""
}

// changedSinceStart returns the files, and the binary, that the etcd process on a host has not
// started with.
func changedSinceStart(v view.View, name string) (changed []string) {
	facts, l := v.HostOrZero(name).Facts, v.LayoutOn(name)
	for file, live := range rules.FilesOfMember(v, name) {
		if !live && v.ChangedSinceStart(name, file) {
			changed = append(changed, file)
		}
	}
	if installed := facts.Etcd.Version; installed != "" && installed != view.ReportOn(v, name).Version {
		changed = append(changed, l.Binary)
	}
	slices.Sort(changed)
	return changed
}

// processOn identifies the etcd process on a host, or its absence.
func processOn(v view.View, name string) string {
	facts := v.HostOrZero(name).Facts
	return fmt.Sprintf("%s %d", facts.BootID, facts.Units[v.UnitName(name)].PID)
}

// pendingPart returns the part of a change that waits for the member's next start, and a lockout
// that it has left. It returns nil if there is neither.
func pendingPart(c statedir.Change, v view.View, name string) *statedir.Change {
	if name == statedir.WholeCluster || memberIsGone(c, v) {
		return nil
	}
	if c.Process != processOn(v, name) {
		c.Files, c.Version, c.Process = nil, "", processOn(v, name)
	}
	c.Files = slices.DeleteFunc(slices.Clone(c.Files), func(f statedir.ReplacedFile) bool { return f.Live })
	c.Restarts, c.Clients, c.Failure = false, nil, nil
	c.Commands = false
	c.PeerURL = "" // the member list has the new one already
	if !replacesAnything(c) && len(c.LockedOut) == 0 {
		return nil
	}
	return &c
}

// memberIsGone reports whether the member of a change has been removed from the cluster.
func memberIsGone(c statedir.Change, v view.View) bool {
	_, listed := v.ByID(c.Member)
	return v.Linear && !listed
}

func replacesAnything(c statedir.Change) bool {
	return len(c.Files) > 0 || c.Version != "" || c.PeerURL != ""
}

// changeOn returns the recorded change on a host; the zero Change if there is none.
func changeOn(s *observe.Observer, name string) (statedir.Change, error) {
	all, err := s.StateDir().Changes()
	return all[name], err
}

// recordChange records what an action is about to replace. It adds to the change of an earlier
// run if the member has not been restarted since.
func (ct changeTracker) recordChange(ctx context.Context, v view.View, a plan.Act) error {
	if refresh, ok := a.(plan.Refresh); ok {
		return ct.recordRefresh(v, refresh)
	}
	e, ok := ct.effectOf(v, a)
	if !ok {
		return nil
	}
	c, err := changeOn(ct.observer, e.host)
	if err != nil {
		return err
	}
	member := view.MemberStateOn(v, e.host).Member
	state := ct.states.of(e.host)
	if state == changeNone {
		earlier := pendingPart(c, v, e.host)
		c = statedir.Change{Member: member.ID, Process: processOn(v, e.host)}
		if earlier != nil {
			c = *earlier
		}
	}
	switch {
	case e.file != "":
		err = ct.recordFile(ctx, &c, v, e)
	case e.replacesBinary && c.Version == "":
		c.Version, err = ct.keepBinary(ctx, v, e.host)
	case e.replacesPeerURL && c.PeerURL == "" && len(member.PeerURLs) == 1:
		c.PeerURL = member.PeerURLs[0]
	}
	if err != nil {
		return fmt.Errorf("prepare the rollback of %q: %w", a, err)
	}
	c.Procedure, c.Time = ct.procedure.String(), ct.observer.Now()
	c.Restarts = c.Restarts || e.stops || e.starts
	c.Commands = c.Commands || e.runsCommand
	c.Cluster = v.ClusterID()
	c.Clients, _ = ct.clients.accepted.get(e.host)
	switch {
	case e.live || e.starts:
		state = changeUnchecked
	case e.stops || state == changeNone:
		state = changeRecorded
	}
	ct.states.set(e.host, state)
	return ct.observer.StateDir().RecordChange(e.host, &c)
}

// recordRefresh applies an update of the member list to the file that a rollback would put back, too.
// Otherwise the update would count as an edit by someone else, which a rollback does not overwrite.
func (ct changeTracker) recordRefresh(v view.View, a plan.Refresh) error {
	if a.File != view.Conf {
		return nil
	}
	c, err := changeOn(ct.observer, a.Host)
	if err != nil {
		return err
	}
	now := v.HostOrZero(a.Host).Facts.Files[plan.RefreshPath(a)]
	i := slices.IndexFunc(c.Files, func(f statedir.ReplacedFile) bool {
		return f.Path == plan.RefreshPath(a) && slices.Contains(f.Written, rules.DigestOf(now))
	})
	if i < 0 {
		return nil
	}
	if now.Content, err = plan.RefreshedContent(v, now.Content, a); err != nil {
		return nil // its execution reports the error
	}
	f := &c.Files[i]
	f.Written = append(f.Written, rules.DigestOf(now))
	if old, err := plan.RefreshedContent(v, f.Old.Content, a); err == nil { // the old list does no harm either
		f.Old.Content = old
	}
	return ct.observer.StateDir().RecordChange(a.Host, &c)
}

// recordFile adds a file to a change. If the change has it already, the first content is kept,
// unless someone else has edited the file since.
func (ct changeTracker) recordFile(ctx context.Context, c *statedir.Change, v view.View, e effect) error {
	now, err := readFile(ctx, ct.observer, v, e.host, e.file)
	if err != nil {
		return err
	}
	i := slices.IndexFunc(c.Files, func(f statedir.ReplacedFile) bool { return f.Path == e.file })
	if i >= 0 && slices.Contains(c.Files[i].Written, rules.DigestOf(now)) {
		c.Files[i].Written = append(c.Files[i].Written, e.written)
		return nil
	}
	if i >= 0 {
		c.Files = slices.Delete(c.Files, i, i+1)
	}
	_, isRead := rules.FilesOfMember(v, e.host)[e.file]
	isNeeded := isRead && e.file != v.LayoutOn(e.host).UnitPath() // a package's unit may stand in
	if isNeeded && !now.Exists {
		return nil // the member could not start without it either
	}
	c.Files = append(c.Files, statedir.ReplacedFile{Path: e.file, Old: now, Written: []string{e.written}, Live: e.live})
	return nil
}

func readFile(ctx context.Context, s *observe.Observer, v view.View, name, file string) (host.File, error) {
	facts, err := s.QueryHost(ctx, v, name, host.Question{Files: []string{file}})
	if problem := facts.Files[file].Problem; err == nil && problem != "" {
		err = fmt.Errorf("%s on %s cannot be read: %s", file, name, problem)
	}
	return facts.Files[file], err
}

// keepBinary makes sure that a host has a copy of the binary that its member runs, and returns
// its version. The version is empty if that binary is gone already.
func (ct changeTracker) keepBinary(ctx context.Context, v view.View, name string) (string, error) {
	binary, version := v.LayoutOn(name).Binary, view.ReportOn(v, name).Version
	installed := v.HostOrZero(name).Facts.Etcd.Version
	if version == "" { // this run has stopped it
		version = installed
	}
	kept := view.VersionedPath(binary, version)
	facts, err := ct.observer.QueryHost(ctx, v, name, host.Question{Programs: []string{kept}})
	switch {
	case err != nil || facts.Programs[kept].Version == version:
		return version, err
	case installed != version:
		return "", nil
	}
	return version, perform.ApplyOnHost(ctx, ct.observer, name, host.CopyProgram{From: binary, Path: kept}, v)
}

// forgetOutdated deletes the records of earlier runs that no rollback can use any more.
func (ct changeTracker) forgetOutdated(v view.View) error {
	all, err := ct.observer.StateDir().Changes()
	if err != nil {
		return err
	}
	for name, c := range all {
		if ct.states.of(name) != changeNone || !mayForget(v, name, c) {
			continue
		}
		if err := ct.observer.StateDir().RecordChange(name, pendingPart(c, v, name)); err != nil {
			return err
		}
	}
	return nil
}

// mayForget reports whether an earlier run's change can be reduced to its pendingPart.
func mayForget(v view.View, name string, c statedir.Change) bool {
	awaitsRollback := c.Failure != nil && v.Taken.Sub(c.Time) <= resumeWindow
	if awaitsRollback {
		return false
	}
	return v.HostOrZero(name).Reachable() || memberIsGone(c, v) // a host outside the view has no Problem
}

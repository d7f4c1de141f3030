package sop

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/member"
	"github.com/etcdrill/etcdrill/sop/internal/settings"
)

// Upgrade is a rolling upgrade: one member at a time, followers first, and the leader
// last, after a leadership transfer.
//
// Like etcd, it moves one minor version at a time. Until the last member runs the new
// version, the cluster version stays the same, and each member can roll back to its old
// binary, which is kept next to the new one. After that, only Down can roll back.
type Upgrade struct {
	Version string // a release, such as "3.6.16"
	// Down requests a downgrade.
	Down bool
	Soak time.Duration // how long each member must run before the next is upgraded
}

// String implements Procedure.
func (p Upgrade) String() string {
	if p.Down {
		return "upgrade " + p.Version + " -downgrade"
	}
	return "upgrade " + p.Version
}

// Target implements VersionTargeter.
func (p Upgrade) Target() string { return p.Version }

// Deep implements BackendInspector. The stored member lists are needed if the new version
// uses them and the running one does not. Each member has to send its whole backend, so
// they are not read if the upgrade would be refused anyway.
func (p Upgrade) Deep(v View) bool {
	to, err := p.path(v)
	return err == nil && (!p.Down && to.line() == "3.6" || listsForRoot(to))
}

// Awaits implements Awaiter: it waits for a member that an interrupted run has just
// restarted.
func (p Upgrade) Awaits(v View) error { return runningAnswer(v) }

// Plan implements Procedure.
func (p Upgrade) Plan(v View) (Plan, error) {
	if !v.Exists() {
		return Plan{}, v.nobody(p.byHand(v, "to diagnose the cluster: status"))
	}
	to, err := p.path(v)
	if err != nil {
		return Plan{}, err
	}
	plan := Plan{
		Needs:   p.needs(v, to),
		Reached: []Safeguard{everyVoterAnswers(), membersAreHosts()},
		GiveUp:  p.back(v),
	}
	plan.Stages = append(plan.Stages, p.bring(v))
	plan.Stages = append(plan.Stages, Stage{"save a snapshot", []Step{snapshotBefore(allRun(p.Version), v)}})
	plan.Stages = append(plan.Stages, p.turn(v, to)...)
	for _, m := range v.deadFirst() {
		h := v.HostOf(m)
		plan.Stages = append(plan.Stages, Stage{"upgrade " + v.MemberName(h), p.member(v, h)})
	}
	plan.Stages = append(plan.Stages, Stage{"wait for the cluster version", []Step{
		{ID: StepWaitClusterVersion, Title: "wait for cluster version " + to.line(), Until: All(clusterIs(to.line()), notDowngrading), Patience: Starting, Etcd: true},
	}})
	plan.Stages = slices.DeleteFunc(plan.Stages, func(s Stage) bool { return len(s.Steps) == 0 })
	plan.Warnings = p.warnings(v, to)
	return plan.ifOpen(v), nil
}

// deadFirst returns the rolling order with the unresponsive members first, because no other
// member may be restarted while they are down.
func (v View) deadFirst() []Member {
	order := v.rollingOrder()
	slices.SortStableFunc(order, func(a, b Member) int {
		switch dead := v.Alive(b); {
		case v.Alive(a) == dead:
			return 0
		case dead:
			return -1
		}
		return 1
	})
	return order
}

// warnings returns the warnings that are printed before the upgrade starts.
func (p Upgrade) warnings(v View, to release) []string {
	all := restartsStopWrites(v)
	low, _ := v.span()
	switch {
	case !p.Down && low.steps(to) > 0:
		all = append(all, fmt.Sprintf("once the last member runs %s, the cluster version becomes %s; after that, the only rollback is: "+
			"upgrade %s -downgrade", p.Version, to.line(), low))
	case !p.Down && v.downgrading():
		all = append(all, "a downgrade is in progress and will be cancelled")
	}
	if newer, ok := newest(to.line()); ok && to.compare(newer) > 0 {
		all = append(all, fmt.Sprintf("etcdrill was tested with etcd %s, not with %s", newer, to))
	}
	return all
}

// back returns the command that rolls back an interrupted upgrade.
func (p Upgrade) back(v View) string {
	low, high := v.span()
	switch {
	case p.Down:
		return "upgrade " + high.String()
	case low.String() == p.Version:
		return ""
	}
	return "upgrade " + low.String() + " -downgrade"
}

// bring copies the new etcd binary next to the running one on each host, if the binary comes
// from the admin host.
func (p Upgrade) bring(v View) Stage {
	stage := Stage{Title: "copy etcd " + p.Version + " to the hosts"}
	b := v.Admin.Binary
	if b == nil || b.Version != "" && b.Version != p.Version {
		return stage // no binary of this version here; only those already on the hosts can be used
	}
	for _, m := range v.deadFirst() {
		h := v.HostOf(m)
		put := adminBinary(v, h)
		put.Path = besidePath(v.layout(h).Binary, p.Version)
		stage.Steps = append(stage.Steps, Step{ID: StepSendRelease, Title: "copy etcd " + p.Version, Host: h, Act: On{h, put}, Until: either(installedIs(h, p.Version), besideIs(h, p.Version)),
			Needs: []Safeguard{toBeHad(p.Version, h)}})
	}
	return stage
}

// packaged reports whether a host gets the version as a package. A binary that is already on
// the host takes precedence, then a binary from the admin host.
func (p Upgrade) packaged(v View, h string) bool {
	return v.Wanted.BinaryFrom == "" && besideIs(h, p.Version)(v) != nil
}

// turn returns the stages that set the cluster's downgrade state for the requested direction.
func (p Upgrade) turn(v View, to release) []Stage {
	low, high := v.span()
	switch {
	case p.Down && to.steps(high) > 0:
		return []Stage{{"enable the downgrade", []Step{
			{ID: StepEnableDowngrade, Title: "enable the downgrade to " + to.line(), Act: Downgrade{to.line()}, Until: either(clusterIs(to.line()), downgradingTo(to.line())), Etcd: true,
				Needs: changeNeeds("", everyVoterAnswers())},
			{ID: StepWaitStorageVersion, Title: "wait for storage version " + to.line(), Until: storedAs(to.line()), Patience: Starting, Etcd: true, Nudge: true},
		}}}
	case !p.Down && to.line() == "3.7" && low.line() == "3.6" && downgradingTo("3.6")(v) != nil:
		// This also applies if some members already run 3.7, because it is unknown how they
		// were upgraded. But a cluster that is downgrading from 3.7 no longer has older
		// entries.
		return []Stage{{"write raft snapshots", rewind("3.5", "3.6")}}
	case !p.Down && v.downgrading(), p.Down && v.downgrading() && downgradingTo(to.line())(v) != nil:
		return []Stage{{"cancel the downgrade", []Step{cancelDowngrade()}}}
	}
	return nil
}

func cancelDowngrade() Step {
	return Step{ID: StepCancelDowngrade, Title: "cancel the downgrade", Act: CancelDowngrade{}, Until: notDowngrading, Etcd: true, Needs: changeNeeds("")}
}

// rewind lowers the cluster version and raises it again. Its only purpose is a side effect in
// etcd 3.6: when the cluster version is lowered, each member takes a raft snapshot
// immediately.
//
// A starting member reads the raft log from its last raft snapshot. That may predate 3.6,
// because one is taken every 10000 entries, and 3.7.3 panics on entries from 3.5. On a cluster
// that never ran 3.5, this costs a few seconds.
func rewind(down, up string) []Step {
	return []Step{
		{ID: StepEnableDowngrade, Title: "enable the downgrade to " + down + ", for which members write raft snapshots", Act: Downgrade{down},
			Until: either(clusterIs(down), downgradingTo(down)), Etcd: true, Needs: changeNeeds("", everyVoterAnswers())},
		{ID: StepWaitClusterVersion, Title: "wait for cluster version " + down, Until: clusterIs(down), Patience: Starting, Etcd: true, Nudge: true},
		cancelDowngrade(),
		{ID: StepWaitClusterVersion, Title: "wait for cluster version " + up, Until: All(clusterIs(up), storedAs(up)), Patience: Starting, Etcd: true, Nudge: true},
	}
}

// member returns the steps that upgrade one member. The old binary is backed up, and the new
// one is tested with the host's own configuration. Only then is the old process stopped.
func (p Upgrade) member(v View, h string) []Step {
	l := v.layout(h)
	done := runsRelease(h, p.Version)
	var steps []Step
	hv, _ := v.Host(h)
	if old := hv.Facts.Etcd.Version; old != "" && old != p.Version {
		keep := host.CopyProgram{From: l.Binary, Path: besidePath(l.Binary, old)}
		steps = append(steps, Step{ID: StepBackUpRelease, Title: "back up etcd " + old, Host: h, Act: On{h, keep}, Until: either(installedIs(h, p.Version), besideIs(h, old))})
	}
	put := Step{ID: StepInstallRelease, Title: "put etcd " + p.Version + " in place", Host: h, Until: installedIs(h, p.Version), Needs: []Safeguard{toBeHad(p.Version, h)}}
	if p.packaged(v, h) {
		put.Title = "install etcd " + p.Version
		put.Act = On{h, p.packageOf(v)}
	} else {
		put.Act = On{h, host.CopyProgram{From: besidePath(l.Binary, p.Version), Path: l.Binary}}
		put.Needs, put.Try = append(put.Needs, accepts(p.Version, h)), true
	}
	steps = append(steps, put, reloadBefore(h, done))
	if len(v.Voters()) > 1 {
		steps = append(steps, handOver(h, done, changeNeeds("", hasHeir(h))...))
	}
	m, _ := v.At(h)
	return append(steps,
		Step{ID: StepRestart, Title: "restart etcd", Host: h, Act: On{h, host.Systemctl{Verb: host.Restart, Unit: v.unit(h), NoBlock: true}}, Until: done, Patience: Starting, Etcd: true, Try: true,
			Needs: changeNeeds("", everyVoterAnswers(p.fallen(v)...), canRestart(h), readsConfiguration(h), votersKeepUp(), notLeading(m.ID), accepts(p.Version, h))},
		Step{ID: StepWaitMember, Title: "wait until the member answers", Host: h, Until: All(answers(h), hasLeader, keptUp(h)), Patience: Starting, Etcd: true},
		Step{ID: StepSoak, Title: "soak", Host: h, Until: ranFor(h, p.Soak), Patience: Settling, Longer: p.Soak},
	)
}

// packageOf returns the action that installs the version's package.
func (p Upgrade) packageOf(v View) host.InstallPackage {
	a := host.InstallPackage{Package: v.Wanted.Package, Version: p.Version + "*"}
	if offered(p.Version, []string{v.Wanted.PackageVersion}) {
		a.Version = v.Wanted.PackageVersion
	}
	return a
}

// byHand returns the manual rollback for a cluster that lost its quorum because the new etcd
// does not start. Such a cluster can be changed only on its hosts. It returns hint if there is
// no such member, or if the previous binary was not kept.
func (p Upgrade) byHand(v View, hint string) string {
	at := besidePath(v.layout(anyHost).Binary, p.Version)
	for _, h := range v.reachableNames() {
		if p.Down && !v.LookAt(h).Answers() && besideIs(h, p.Version)(v) == nil {
			return fmt.Sprintf("on %s: install -m 0755 %s %s && systemctl restart %s", h, at, v.layout(h).Binary, v.unit(h))
		}
	}
	return hint
}

// fallen returns the hosts whose member does not respond and has a version that the downgrade
// replaces. Such a failure is the reason to downgrade.
func (p Upgrade) fallen(v View) []string {
	var all []string
	for _, m := range v.Voters() {
		h := v.HostOf(m)
		if p.Down && !v.Alive(m) && installedIs(h, p.Version)(v) != nil {
			all = append(all, h)
		}
	}
	return all
}

// besidePath is the path at which a version of a program is kept next to the one in use.
func besidePath(program, version string) string {
	return path.Join(path.Dir(program), path.Base(program)+"-"+version)
}

// --- conditions of an upgrade ---

// installedIs holds when the installed etcd on a host has the given version.
func installedIs(name, version string) Condition {
	return func(v View) error {
		facts, err := v.facts(name)
		if err != nil {
			return err
		}
		if b := facts.Etcd; b.Version != version {
			return fmt.Errorf("the version of %s on %s is %s%s", v.layout(name).Binary, name, orNone(b.Version), because(b.Problem))
		}
		return nil
	}
}

// besideIs holds when an etcd binary of the given version is next to the installed one.
func besideIs(name, version string) Condition {
	return func(v View) error {
		facts, err := v.facts(name)
		if err != nil {
			return err
		}
		at := besidePath(v.layout(name).Binary, version)
		if b := facts.Programs[at]; b.Version != version {
			return fmt.Errorf("the version of %s on %s is %s%s", at, name, orNone(b.Version), because(b.Problem))
		}
		return nil
	}
}

// runsRelease holds when the member on a host responds and runs the given version. A member
// whose process exits instead is reported as Falling (a crash loop).
func runsRelease(name, version string) Condition {
	up := comesUp(name)
	return func(v View) error {
		if err := up(v); err != nil {
			return err
		}
		if l := v.LookAt(name); l.Version != version {
			return fmt.Errorf("the member on %s runs %s", name, l.Version)
		}
		return installedIs(name, version)(v) // otherwise the next start would run another version
	}
}

// allRun holds when every voter runs the given version.
func allRun(version string) Condition {
	return func(v View) error {
		for _, m := range v.Voters() {
			if err := runsRelease(v.HostOf(m), version)(v); err != nil {
				return err
			}
		}
		return nil
	}
}

// clusterIs holds when every living voter reports the given minor version as the cluster
// version. From 3.6 on the storage version follows the cluster version, and is used if the
// cluster version was not queried.
func clusterIs(line string) Condition {
	return func(v View) error {
		for _, m := range v.LivingVoters() {
			l := v.LookOf(m.ID)
			is := l.Cluster
			if is == "" {
				is = l.Storage
			}
			switch {
			case is == "":
				return fmt.Errorf("the member on %s reports no cluster version", v.HostOf(m))
			case minor(is) != line:
				return fmt.Errorf("the cluster version is %s, according to the member on %s", minor(is), v.HostOf(m))
			}
		}
		return nil
	}
}

// downgrading reports whether any member reports a downgrade in progress.
func (v View) downgrading() bool { return notDowngrading(v) != nil }

func notDowngrading(v View) error {
	for _, l := range v.Looks {
		if l.Answers() && l.Downgrading {
			return fmt.Errorf("a downgrade to %s is in progress, according to the member on %s", minor(l.DowngradeTo), l.Host)
		}
	}
	return nil
}

// downgradingTo holds when every living voter reports a downgrade to the given minor version.
func downgradingTo(line string) Condition {
	return func(v View) error {
		for _, m := range v.LivingVoters() {
			if l := v.LookOf(m.ID); !l.Downgrading || minor(l.DowngradeTo) != line {
				return fmt.Errorf("the member on %s reports no downgrade to %s", v.HostOf(m), line)
			}
		}
		return nil
	}
}

// storedAs holds when every living voter that reports a storage version reports the given
// minor version. The older etcd can then read its backend.
func storedAs(line string) Condition {
	return func(v View) error {
		for _, m := range v.LivingVoters() {
			if l := v.LookOf(m.ID); l.Storage != "" && minor(l.Storage) != line {
				return fmt.Errorf("the storage version on %s is %s", v.HostOf(m), minor(l.Storage))
			}
		}
		return nil
	}
}

// --- host queries ---

// askPrograms adds to a host query what an upgrade needs: which etcd versions are on the host
// or can be installed, and whether the new one accepts the host's configuration.
func (s *Site) askPrograms(q *host.Question, v View, scope Scope, known HostView) {
	if s.target == "" {
		return
	}
	l := v.layout(known.Name)
	if q.Etcd != "" {
		for _, version := range []string{s.target, known.Facts.Etcd.Version} {
			if at := besidePath(l.Binary, version); version != "" && !slices.Contains(q.Programs, at) {
				q.Programs = append(q.Programs, at)
			}
		}
	}
	if scope.AllHosts && v.Wanted.BinaryFrom == "" {
		q.Package = v.Wanted.Package
	}
	if q.Etcd != "" || scope.Try && scope.Host == known.Name {
		if t, ok := trialOf(&member.Reader{Host: known.Name, Layout: l, Facts: known.Facts}, s.target); ok {
			q.Trials = append(q.Trials, t)
		}
	}
}

// trialOf returns a test start of an etcd version as the unit would start it, with the host's
// own settings and no data directory. It has no other variables, which may be secrets.
func trialOf(r *member.Reader, version string) (host.Trial, bool) {
	l := r.Layout
	t := host.Trial{Program: l.Binary}
	if at := besidePath(l.Binary, version); r.Facts.Programs[at].Version == version {
		t.Program = at
	} else if r.Facts.Etcd.Version != version {
		return t, false
	}
	conf := r.Facts.Files[l.Conf]
	if !conf.Exists || conf.Problem != "" {
		return t, false
	}
	start := r.Start()
	var variables []byte
	for _, e := range start.Env {
		if key, ok := settings.OfVariable(e.Name); ok && key != "config-file" && key != "discovery-password" || e.Name == "ETCD_UNSUPPORTED_ARCH" {
			variables = config.SetVariable(variables, e.Name, e.Value)
		}
	}
	if flags := settings.Flags(start.Args); start.Binary != "" {
		delete(flags, "config-file")
		for _, name := range slices.Sorted(maps.Keys(flags)) {
			t.Args = append(t.Args, config.RehearsedOptions([]string{"--" + name + "=" + flags[name]})...)
		}
	}
	var err error
	if l.Form == config.YAML {
		t.Env = config.Variables(variables)
		t.Config, _, err = config.Rehearsed(config.YAML, conf.Content)
	} else {
		_, t.Env, err = config.Rehearsed(config.Env, variables)
	}
	return t, err == nil
}

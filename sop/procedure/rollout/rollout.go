package rollout

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/settings"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/varname"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/fact"
	"github.com/etcdrill/etcdrill/sop/procedure"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A rollout gives the members the ports, directories and names that the inventory asks for. It takes up
// to four rounds, and each restarts one member at a time:
//
//  1. Move the data. Nothing else changes with it, because a member that has run in its new directory
//     cannot be rolled back.
//  2. Apply the settings and the name, and open the new ports beside the old ones. The member list gets a
//     new peer port once the peers reach it.
//  3. Advertise the new client ports once the clients' hosts reach them. Then update the clients.
//  4. Close the old ports.
//
// So after any step, each member serves at every URL that a peer or a client has for it.
type rollout struct {
	members []memberChange // in the order of their restarts
	since   time.Time
	soak    time.Duration
}

// A memberChange is what is left to do for one member.
type memberChange struct {
	host   string
	id     uint64
	wanted member.Wanted
	record member.Rollout // what its host must have before the first change
	// The edits of the four rounds. Each has no values if there is nothing to change.
	relocate, open, advertise, close plan.EditSettings
}

func newRollout(v view.View, since time.Time, soak time.Duration) rollout {
	r := rollout{since: since, soak: soak}
	for _, m := range procedure.RollingOrder(v) {
		c := newMemberChange(v, m)
		if c.isStoppedForMove(v) {
			r.members = slices.Insert(r.members, 0, c)
		} else {
			r.members = append(r.members, c)
		}
	}
	if len(view.PendingChanges(v)) > 0 { // otherwise some hosts may have ended their records already
		hosts := slices.Sorted(slices.Values(r.recordHosts()))
		for i, c := range r.members {
			r.members[i].record.Hosts, r.members[i].record.Before = hosts, c.wanted.Before
		}
	}
	return r
}

func newMemberChange(v view.View, m view.Member) memberChange {
	h := v.HostOf(m)
	in := view.InstallationOn(v, h)
	c := memberChange{host: h, id: m.ID, wanted: in.Wanted, record: v.RolloutOn(h)}
	c.record.Member = m.ID
	c.record.ClientPorts = v.RolloutClientPorts(h)
	c.record.PeerPorts = v.RolloutPeerPorts(h)
	if in.Name != in.Wanted.Name {
		c.record.Names = procedure.WithNew(c.record.Names, in.Name)
	}
	c.record.Moves = procedure.WithNew(c.record.Moves, in.Wanted.Moves...)

	opened, advertised, closed := c.portSettings(v)
	maps.Copy(opened, c.identitySettings(v))
	c.relocate = changesFrom(in.Next.Values, h, c.directorySettings())
	c.open = changesFrom(in.Next.Values, h, opened)
	c.advertise = changesFrom(plan.WithOverrides(in.Next.Values, opened), h, advertised)
	c.close = changesFrom(plan.WithOverrides(in.Next.Values, opened), h, closed)
	c.record = c.withOldCopies(v)
	return c
}

// identitySettings returns the wanted name, and initial-cluster with the member's new entry.
func (c memberChange) identitySettings(v view.View) settings.Values {
	in, values := view.InstallationOn(v, c.host), settings.Values{}
	if len(c.record.Names) > 0 {
		values["name"] = c.wanted.Name
		if in.Next.Values["data-dir"] == "" && c.directorySettings()["data-dir"] == "" {
			values["data-dir"] = in.DataDir // etcd's default has the name in it
		}
	}
	const key = "initial-cluster"
	peers := textfmt.Items(in.Next.Values[key])
	own := slices.Index(peers, in.Next.Values["name"]+"="+in.Next.Values["initial-advertise-peer-urls"])
	changesEntry := len(c.record.Names)+len(c.record.PeerPorts) > 0
	if changesEntry && own >= 0 && in.Editable(v.HostOrZero(c.host).Facts.Files[in.Conf].Content, key) {
		peers[own] = c.wanted.Name + "=" + c.wanted.PeerURL
		values[key] = strings.Join(peers, ",")
	}
	return values
}

// changesFrom returns the edit that gives some settings the wanted values.
func changesFrom(present settings.Values, h string, wanted settings.Values) plan.EditSettings {
	a := plan.EditSettings{Host: h, Values: settings.Values{}}
	for _, c := range plan.SettingChanges(present, wanted) {
		a.Values[c.Key.Name] = c.To
	}
	return a
}

// recordHosts returns the hosts on which more than the settings change.
func (r rollout) recordHosts() (all []string) {
	for _, c := range r.members {
		if c.record.HasChanges() {
			all = append(all, c.host)
		}
	}
	return all
}

// changesLists reports whether the files that list the members have to follow.
func (r rollout) changesLists() bool {
	return slices.ContainsFunc(r.members, func(c memberChange) bool {
		return len(c.record.Names)+len(c.record.ClientPorts)+len(c.record.PeerPorts) > 0
	})
}

func (r rollout) changesClientPorts() bool {
	return slices.ContainsFunc(r.members, func(c memberChange) bool { return len(c.record.ClientPorts) > 0 })
}

func (r rollout) hosts() (all []string) {
	for _, c := range r.members {
		all = append(all, c.host)
	}
	return all
}

// stoppedHosts returns the hosts on which an interrupted move has left the member stopped.
func (r rollout) stoppedHosts(v view.View) []string {
	if len(r.members) > 0 && r.members[0].isStoppedForMove(v) {
		return []string{r.members[0].host}
	}
	return nil
}

// UnfinishedRollouts returns the hosts that still have an old port or an old copy of their data.
func UnfinishedRollouts(v view.View) (hosts []string) {
	for _, m := range v.MembersByHost() {
		if v.RolloutOn(v.HostOf(m)).Member == 0 {
			continue
		}
		c := newMemberChange(v, m)
		if len(c.relocate.Values)+len(c.open.Values)+len(c.close.Values)+len(c.unusedDirs(v)) > 0 {
			hosts = append(hosts, c.host)
		}
	}
	return hosts
}

// safeguards are checked for all members before the first change.
func (r rollout) safeguards(v view.View) (needs []plan.Safeguard) {
	for _, c := range r.members {
		if c.record.Damage != nil {
			needs = append(needs, recordReadable(c))
		}
		for _, a := range []plan.EditSettings{c.relocate, c.open, c.advertise, c.close} {
			if len(a.Values) > 0 {
				needs = append(needs, step.EditPossible(a))
			}
		}
		needs = slices.Concat(needs, c.moveSafeguards(v), c.portSafeguards(v))
		if c.wanted.Name != v.MemberName(c.host) {
			needs = append(needs, nameFree(c))
		}
	}
	return needs
}

// unknownMove returns a placeholder if the inventory names a directory, and only root can read which one
// the member uses.
func (c memberChange) unknownMove(v view.View) []plan.Step {
	spec := v.Spec(c.host)
	namesDirectory := spec.IsSet(varname.Data) || spec.IsSet(varname.WALDir)
	if !namesDirectory || len(c.wanted.Moves) > 0 {
		return nil
	}
	return plan.UnknownWithoutRoot(v, plan.StepCopyData, "stop etcd and move its data, if it is not where the inventory says",
		c.host, v.LayoutOn(c.host).Conf)
}

// moveData is the first round.
func (r rollout) moveData(v view.View) (stages []plan.Stage) {
	for _, c := range r.members {
		title := "move the data of " + v.MemberName(c.host)
		stages = append(stages, procedure.StageIfAny(title, append(c.moveSteps(v, r.soak), c.unknownMove(v)...)...)...)
	}
	return stages
}

// applyAndOpen is the second round. It also restarts the members that no other round restarts.
func (r rollout) applyAndOpen(v view.View) (stages []plan.Stage) {
	for _, c := range r.members {
		h := c.host
		applied := plan.All(guard.SettingsApplied(h), guard.Edited(c.open), guard.SettingsLoaded(h))
		restartsInOtherRound := c.switchesDirs() || len(c.advertise.Values)+len(c.close.Values) > 0
		var steps []plan.Step
		if applied(v) != nil || !restartsInOtherRound {
			restart := procedure.RestartStage(v, h, plan.All(guard.UnitStartedAfter(h, r.since), applied), r.soak)
			steps = slices.Concat(c.openSteps(v), restart.Steps)
		}
		steps = append(steps, c.peerURLSteps(v, r.hosts())...)
		stages = append(stages, procedure.StageIfAny("restart "+v.MemberName(h), steps...)...)
	}
	return stages
}

func (c memberChange) openSteps(v view.View) (steps []plan.Step) {
	hasNewSettings := guard.SettingsApplied(c.host)(v) != nil
	isFirstEdit := !c.switchesDirs() && (hasNewSettings || len(c.open.Values) > 0)
	if isFirstEdit {
		steps = step.BackUpConf(v, c.host)
	}
	if hasNewSettings {
		steps = append(steps, step.ApplyInventory(v, c.host)...)
	}
	if len(c.open.Values) > 0 {
		steps = append(steps, step.EditSettings(v, c.open, c.describeOpen())...)
	}
	return steps
}

func (c memberChange) describeOpen() string {
	_, renames := c.open.Values["name"]
	switch {
	case !renames:
		return "open the new ports"
	case len(c.record.ClientPorts)+len(c.record.PeerPorts) == 0:
		return "set the name " + c.wanted.Name
	}
	return "open the new ports, and set the name " + c.wanted.Name
}

// advertiseNewPorts is the third round.
func (r rollout) advertiseNewPorts(v view.View) (stages []plan.Stage) {
	for _, c := range r.members {
		if len(c.advertise.Values) == 0 {
			continue
		}
		h := c.host
		edit := step.EditSettings(v, c.advertise, "advertise the new client port")
		edit[0].Needs = []plan.Safeguard{guard.QuorumHolds(), newClientPortsReached(r.hosts())}
		edit[0].Until = plan.All(edit[0].Until, c.listensOnBothPorts())
		edit[0] = edit[0].Reading(fact.OtherHosts(plan.EndpointListHosts(v)...), fact.PeerLinks)
		advertised := plan.All(edit[0].Until, guard.UnitStartedAfter(h, r.since), guard.SettingsLoaded(h))
		steps := append(edit, procedure.RestartStage(v, h, advertised, r.soak).Steps...)
		stages = append(stages, procedure.Stage("advertise the new port of "+v.MemberName(h), steps...))
	}
	return stages
}

// closeOldPorts is the fourth round.
func (r rollout) closeOldPorts(v view.View) []plan.Stage {
	closing := slices.DeleteFunc(slices.Clone(r.members), func(c memberChange) bool { return len(c.close.Values) == 0 })
	forClients := slices.DeleteFunc(slices.Clone(closing), func(c memberChange) bool { return !c.closesClientPort() })
	stages := r.reloadPatroni(v, forClients)
	for _, c := range closing {
		h := c.host
		edit := step.EditSettings(v, c.close, "close the old ports")
		edit[0].Needs = c.closeSafeguards(r.hosts(), len(forClients) == 1)
		closed := plan.All(guard.Edited(c.close), guard.UnitStartedAfter(h, r.since), guard.SettingsLoaded(h))
		if len(c.open.Values) > 0 { // the values that it has now may be the final ones
			edit[0].Until = plan.All(edit[0].Until, c.isListedAsWanted())
			closed = plan.All(closed, c.isListedAsWanted())
		}
		steps := append(edit, procedure.RestartStage(v, h, closed, r.soak).Steps...)
		stages = append(stages, procedure.Stage("close the old ports of "+v.MemberName(h), steps...))
	}
	return stages
}

// begin writes the records. Hosts that have none come first: a record does not count for a revert while
// one of the hosts that it names lacks its own.
func (r rollout) begin(v view.View) []plan.Stage {
	var added, updated []plan.Step
	for _, c := range r.members {
		write := step.WriteRecord(v, c.host, plan.StepBeginRollout, "record the change", c.record)
		switch {
		case !c.record.HasChanges() || write.Until(v) == nil:
		case v.RolloutOn(c.host).Member == 0:
			added = append(added, write)
		default:
			updated = append(updated, write)
		}
	}
	return procedure.StageIfAny("begin the change", append(added, updated...)...)
}

// finish ends the records.
func (r rollout) finish(v view.View) []plan.Stage {
	var steps []plan.Step
	for _, c := range r.members {
		if c.record.HasChanges() {
			end := step.EndRecord(v, c.host, c.record)
			end.Until = plan.All(end.Until, c.isListedAsWanted(), c.hasMoved())
			steps = append(steps, end)
		}
	}
	return procedure.StageIfAny("finish the change", steps...)
}

func (c memberChange) recordPath(v view.View) string {
	return member.RolloutPath(v.LayoutOn(c.host))
}

// isListedAsWanted holds when the member list has the wanted name and URLs.
func (c memberChange) isListedAsWanted() plan.Condition {
	return func(v view.View) error {
		in := view.InstallationOn(v, c.host)
		if in.Name != c.wanted.Name || in.PeerURL != c.wanted.PeerURL || in.ClientURL != c.wanted.ClientURL {
			return fmt.Errorf("the member on %s is listed as %s, with %s and %s",
				c.host, in.Name, in.PeerURL, in.ClientURL)
		}
		return nil
	}
}

// announce adds to a plan what the user has to know before the change, and after it.
func (r rollout) announce(pl *plan.Plan, v view.View) {
	var undone, followUps []advice.Note
	for _, u := range view.UndoneValues(v) {
		isLinked := func(c memberChange) bool { return c.host == u.Host && c.linksWAL(v) }
		if !u.Fix.IsEmpty() || !slices.ContainsFunc(r.members, isLinked) {
			undone = append(undone, u.Note())
		}
	}
	for _, u := range view.UnmovedData(v) {
		plan.Warn(pl, v, u.Note())
	}
	for _, c := range r.members {
		plan.Warn(pl, v, c.fileSystemWarnings(v)...)
		followUps = slices.Concat(followUps, c.oldDiskWarnings(v), c.lateMountWarnings(v))
	}
	if r.changesClientPorts() {
		followUps = append(followUps, oldPortWarnings(v, *pl)...)
	}
	plan.WarnOfFollowUp(pl, v, slices.Concat(undone, followUps)...)
	if len(r.members) > 0 {
		changes := v.PendingChangesOf(varname.Data, varname.WALDir, varname.Port, varname.PeerPort)
		plan.AskBefore(pl, view.DescribeChanges(changes))
	}
}

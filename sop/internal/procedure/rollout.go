package procedure

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/member"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/settings"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// A rollout gives the members the ports, directories and names that the inventory asks for. It takes up
// to three rounds, and each restarts one member at a time:
//
//  1. Move the data. Nothing else changes with it, because a member that has run in its new directory
//     cannot be rolled back.
//  2. Apply the settings and the name, and open the new ports beside the old ones. The member list
//     follows, and then the clients.
//  3. Close the old ports.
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
	// The edits of the three rounds. Each has no values if there is nothing to change.
	relocate, open, close plan.EditSettings
}

func newRollout(v view.View, since time.Time, soak time.Duration) rollout {
	r := rollout{since: since, soak: soak}
	for _, m := range rollingOrder(v) {
		c := newMemberChange(v, m)
		if c.isStoppedForMove(v) {
			r.members = slices.Insert(r.members, 0, c)
		} else {
			r.members = append(r.members, c)
		}
	}
	return r
}

func newMemberChange(v view.View, m view.Member) memberChange {
	h := v.HostOf(m)
	in := view.InstallationOn(v, h)
	c := memberChange{host: h, id: m.ID, wanted: in.Wanted, record: view.RolloutOn(v, h)}
	c.record.Member = m.ID
	c.record.ClientPorts = view.RolloutClientPorts(v, h)
	c.record.PeerPorts = view.RolloutPeerPorts(v, h)
	if in.Name != in.Wanted.Name {
		c.record.Names = withNew(c.record.Names, in.Name)
	}
	c.record.Moves = withNew(c.record.Moves, in.Wanted.Moves...)

	opened, closed := c.portSettings(v)
	maps.Copy(opened, c.identitySettings(v))
	c.relocate = changesFrom(in.Next.Values, h, c.directorySettings(v))
	c.open = changesFrom(in.Next.Values, h, opened)
	c.close = changesFrom(plan.WithOverrides(in.Next.Values, opened), h, closed)
	return c
}

// identitySettings returns the wanted name, and initial-cluster with the member's new entry.
func (c memberChange) identitySettings(v view.View) settings.Values {
	in, values := view.InstallationOn(v, c.host), settings.Values{}
	if len(c.record.Names) > 0 {
		values["name"] = c.wanted.Name
		if in.Next.Values["data-dir"] == "" && c.directorySettings(v)["data-dir"] == "" {
			values["data-dir"] = in.DataDir // etcd's default has the name in it
		}
	}
	const key = "initial-cluster"
	peers := settings.Items(in.Next.Values[key])
	own := slices.Index(peers, in.Next.Values["name"]+"="+in.Next.Values["initial-advertise-peer-urls"])
	changesEntry := len(c.record.Names)+len(c.record.PeerPorts) > 0
	if changesEntry && own >= 0 && in.Editable(view.HostOrZero(v, c.host).Facts.Files[in.Conf].Content, key) {
		peers[own] = c.wanted.Name + "=" + c.wanted.PeerURL
		values[key] = strings.Join(peers, ",")
	}
	return values
}

// withNew returns a list with the items that it does not have yet.
func withNew[T comparable](list []T, items ...T) []T {
	for _, item := range items {
		if !slices.Contains(list, item) {
			list = append(slices.Clip(list), item)
		}
	}
	return list
}

// changesFrom returns the edit that gives some settings the wanted values.
func changesFrom(present settings.Values, h string, wanted settings.Values) plan.EditSettings {
	a := plan.EditSettings{Host: h, Values: settings.Values{}}
	for _, c := range plan.SettingChanges(present, wanted) {
		a.Values[c.Key.Name] = c.To
	}
	return a
}

func (c memberChange) hasRecord() bool {
	r := c.record
	return len(r.Names)+len(r.ClientPorts)+len(r.PeerPorts)+len(r.Moves) > 0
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
	for _, m := range view.MembersByHost(v) {
		if view.RolloutOn(v, v.HostOf(m)).Member == 0 {
			continue
		}
		if c := newMemberChange(v, m); len(c.open.Values)+len(c.close.Values)+len(c.unusedDirs(v)) > 0 {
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
		for _, a := range []plan.EditSettings{c.relocate, c.open, c.close} {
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

// moveData is the first round.
func (r rollout) moveData(v view.View) (stages []plan.Stage) {
	for _, c := range r.members {
		title := "move the data of " + v.MemberName(c.host)
		stages = append(stages, stageIfAny(title, c.moveSteps(v, r.soak)...)...)
	}
	return stages
}

// applyAndOpen is the second round. It also restarts the members that no other round restarts.
func (r rollout) applyAndOpen(v view.View) (stages []plan.Stage) {
	for _, c := range r.members {
		h := c.host
		applied := plan.All(guard.SettingsApplied(h), guard.Edited(c.open), guard.SettingsLoaded(h))
		restartsInOtherRound := len(c.wanted.Moves)+len(c.close.Values) > 0
		var steps []plan.Step
		if len(c.wanted.Moves) == 0 { // otherwise the first round has done this
			steps = c.begin(v)
		}
		if applied(v) != nil || !restartsInOtherRound {
			restart := restartStage(v, h, plan.All(guard.UnitStartedAfter(h, r.since), applied), r.soak)
			steps = slices.Concat(steps, c.openSteps(v), restart.Steps)
		}
		steps = append(steps, c.peerURLSteps(v, r.hosts())...)
		stages = append(stages, stageIfAny("restart "+v.MemberName(h), steps...)...)
	}
	return stages
}

func (c memberChange) openSteps(v view.View) (steps []plan.Step) {
	hasNewSettings := guard.SettingsApplied(c.host)(v) != nil
	isFirstEdit := len(c.wanted.Moves) == 0 && (hasNewSettings || len(c.open.Values) > 0)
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

// closeOldPorts is the third round.
func (r rollout) closeOldPorts(v view.View) (stages []plan.Stage) {
	closing := slices.DeleteFunc(slices.Clone(r.members), func(c memberChange) bool { return len(c.close.Values) == 0 })
	for i, c := range closing {
		h := c.host
		edit := step.EditSettings(v, c.close, "close the old ports")
		edit[0].Needs = c.closeSafeguards(r.hosts(), i == len(closing)-1)
		closed := plan.All(guard.Edited(c.close), guard.UnitStartedAfter(h, r.since), guard.SettingsLoaded(h))
		if len(c.open.Values) > 0 { // the values that it has now may be the final ones
			edit[0].Until = plan.All(edit[0].Until, c.isListedAsWanted())
			closed = plan.All(closed, c.isListedAsWanted())
		}
		steps := append(edit, restartStage(v, h, closed, r.soak).Steps...)
		stages = append(stages, stage("close the old ports of "+v.MemberName(h), steps...))
	}
	return stages
}

// finish removes the records.
func (r rollout) finish(v view.View) []plan.Stage {
	var steps []plan.Step
	for _, c := range r.members {
		if file := c.recordPath(v); c.hasRecord() {
			remove := step.RemoveFile(plan.StepFinishRollout, c.host, file, "remove "+file)
			remove.Until = plan.All(remove.Until, c.isListedAsWanted(), c.hasMoved())
			steps = append(steps, remove)
		}
	}
	return stageIfAny("finish the change", steps...)
}

func (c memberChange) recordPath(v view.View) string {
	return member.RolloutPath(view.LayoutOn(v, c.host))
}

// begin writes the record, unless the host has it.
func (c memberChange) begin(v view.View) []plan.Step {
	write := c.record.Write(view.LayoutOn(v, c.host))
	written := guard.HasContent(c.host, write.Path, write.Content)
	if !c.hasRecord() || written(v) == nil {
		return nil
	}
	return []plan.Step{{
		ID:    plan.StepBeginRollout,
		Title: "record the change in " + write.Path,
		Host:  c.host,
		Act:   plan.On{Host: c.host, Act: write},
		Until: written,
	}}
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

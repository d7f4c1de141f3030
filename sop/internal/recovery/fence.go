package recovery

//lint:file-ignore ST1005 errors may begin with the name Patroni

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/clients"
	"github.com/etcdrill/etcdrill/sop/internal/system/shell"
	"github.com/etcdrill/etcdrill/sop/view"
)

// This file says what the fence of one instance is doing; see view.Fence. fencing.go decides who gets one.

// fenceOf also counts a tag without a record, as in a file that was copied from a fenced host.
func fenceOf(h view.HostView, config clients.PatroniInstance) view.Fence {
	fence := view.FenceOf(h, config.Unit)
	if config.HasFenceTag && config.Unit != "" {
		fence.By = cmp.Or(fence.By, view.UnknownTarget)
		fence.Tagged = true
	}
	return fence
}

// FencedInstances returns the instances of the site that have a fence, or were about to get one.
func FencedInstances(v view.View) (all []Instance) {
	for _, h := range v.Hosts {
		for _, config := range h.PatroniInstances() {
			if fenceOf(h, config).Exists() {
				all = append(all, ReadInstance(v, h, config))
			}
		}
	}
	return all
}

// Fenced returns those of one scope.
func (s Scope) Fenced() []Instance {
	return filter(s.Instances, func(i Instance) bool { return i.Fence.Exists() })
}

// Liftable leaves out the instances that stay excluded.
func (s Scope) Liftable() []Instance {
	return slices.DeleteFunc(s.Fenced(), Instance.IsExcluded)
}

// IsExcluded reports whether a waiver has given up the rows of an instance, and it has no new copy of the data yet.
// An empty data directory counts as one if its data was set aside, because Patroni fills it from the primary. Any
// other may be a disk that is not mounted.
func (i Instance) IsExcluded() bool {
	isNew := func(dir string) bool { return !slices.Contains(i.Fence.EarlierCopies, dir) }
	wasEmptied := !i.hasData() && slices.ContainsFunc(i.ExcludedCopies, isNew)
	hasNewCopy := i.Unread == nil && (wasEmptied || i.Data.HasBackupLabel || i.isBeingCopied())
	return i.Fence.Excluded && !hasNewCopy
}

// HasUnmarkedTag reports whether the tag of a fence has lost its comment, as when a tool writes the YAML again.
// It may be the user's own by now, so etcdrill neither removes nor forgets it.
func (i Instance) HasUnmarkedTag() bool {
	return i.Fence.AddedTag && i.Config.NoFailover && !i.Config.HasFenceTag
}

// LacksItsTag reports whether a fence relies on a tag that Patroni's file does not have, as after a playbook.
func (i Instance) LacksItsTag() bool {
	return i.Fence.Tagged && !i.Fence.Stopped && i.Config.Unreadable == nil && !i.Config.NoFailover
}

// DescribeFence says who has fenced some instances, and how. They have the same kind of fence.
func DescribeFence(alike ...Instance) string {
	switch names, fence := strings.Join(textfmt.Strings(alike), " and "), alike[0].Fence; {
	case alike[0].IsExcluded():
		return names + " is excluded, because it may have other rows than the primary. " +
			"It stays fenced, with its Patroni stopped, until it has a new copy of the data"
	case fence.Excluded:
		return "a fence still keeps Patroni from making a new copy of the data for " + names
	case alike[0].HasUnmarkedTag():
		return "the tag nofailover that " + fence.By + " has set for " + names + " has lost its comment, " +
			"so etcdrill cannot distinguish it from a tag of your own. It prevents a failover"
	case alike[0].LacksItsTag():
		return fence.By + " has fenced " + names + ", but that fence is not in force: Patroni's file lacks the tag nofailover"
	case fence.Stopped:
		return fence.By + " has fenced " + names + ": Patroni is stopped there, and cannot start"
	default:
		return fence.By + " has fenced " + names + " with the tag nofailover, which prevents a failover"
	}
}

// SetDataAside is the advice that reinitializes an excluded instance. It moves the contents of the data directory,
// which may be a link or a mount point, and fails rather than write over an earlier copy.
func SetDataAside(i Instance) advice.Command {
	dir := path.Clean(i.Config.DataDir)
	aside := fmt.Sprintf("%s%X", i.Config.Location().ExcludedCopyPrefix(), uint64(i.Data.Checkpoint))
	if slices.Contains(i.ExcludedCopies, aside) {
		aside += fmt.Sprintf("-%d", len(i.ExcludedCopies))
	}
	line := shell.Sprintf("mkdir -m 700 %[2]s && find -H %[1]s -mindepth 1 -maxdepth 1 -exec mv -t %[2]s {} +", dir, aside)
	if i.isUp() {
		line = i.stopCommand() + " && " + line
	}
	if !i.PatroniIsOff() {
		line = unlessRewinding + shell.Join("systemctl", "stop", i.Config.Unit) + " && " + line
	}
	return advice.RunOnHost(i.Host, line).Interrupting(i.Config.Path)
}

// CheckTagInForce returns an error until the Patroni of an instance cannot act without the tag nofailover.
func (i Instance) CheckTagInForce(v view.View) error {
	switch {
	case !i.Config.NoFailover:
		return fmt.Errorf("%s on %s does not have the tag nofailover", i.Config.Path, i.Host)
	case i.PatroniIsOff(), i.Answers() && i.Status.Tags.ForbidPromotion():
		return nil
	case i.isNotListening && i.willLoadItsFiles(v): // it waits for etcd, and reads them before its first cycle
		return nil
	}
	return fmt.Errorf("Patroni of %s has not loaded the tag nofailover", i)
}

// ShowsItsTags is false if CheckTagInForce would never pass, because Patroni runs and its REST API cannot be used.
func (i Instance) ShowsItsTags() bool { return i.PatroniIsOff() || i.Answers() || i.isNotListening }

// CheckTagIsSignaled takes the place of CheckTagInForce for such a Patroni, if its stop could demote a primary.
func (i Instance) CheckTagIsSignaled(v view.View) error {
	if i.Config.NoFailover && i.willLoadItsFiles(v) {
		return nil
	}
	return i.CheckTagInForce(v)
}

// willLoadItsFiles reports whether the present process was signaled, or has started after the last edit.
func (i Instance) willLoadItsFiles(v view.View) bool {
	facts := v.HostOrZero(i.Host).Facts
	unit := facts.Units[i.Config.Unit]
	if unit.PID == 0 || unit.PID == i.Fence.SignaledPID {
		return true
	}
	return !slices.ContainsFunc(i.Config.Files(facts), func(name string) bool {
		const precision = time.Second
		changed := facts.Files[name].Changed
		return changed.IsZero() || !unit.Since.After(changed.Add(precision))
	})
}

// CheckTagIsGone returns an error until the Patroni of an instance has no nofailover but that of the user.
func (i Instance) CheckTagIsGone() error {
	switch {
	case i.Fence.Tagged:
		return fmt.Errorf("%s is fenced with the tag nofailover", i)
	case i.Status.Tags.ForbidPromotion() && !i.Config.NoFailover:
		return fmt.Errorf("Patroni of %s still reports the tag nofailover; reload it, and see its log if that fails", i)
	}
	return nil
}

// CheckSurvivesSignal returns an error while a Patroni is so new that SIGHUP would end it.
func (i Instance) CheckSurvivesSignal(v view.View) error {
	const timeToLoadPython = 4 * time.Second
	facts := v.HostOrZero(i.Host).Facts
	unit := facts.Units[i.Config.Unit]
	if !i.Answers() && unit.PID != 0 && facts.Clock.Sub(unit.Since).Abs() < timeToLoadPython {
		return fmt.Errorf("Patroni of %s has only just started", i)
	}
	return nil
}

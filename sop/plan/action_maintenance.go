package plan

import (
	"fmt"
	"strings"

	"github.com/etcdrill/etcdrill/sop/internal/system/shell"
	"github.com/etcdrill/etcdrill/sop/view"
)

// Downgrade enables a downgrade to the previous minor version.
type Downgrade struct{ To string }

// CancelDowngrade cancels a Downgrade.
type CancelDowngrade struct{}

func (a Downgrade) String() string { return "enable a downgrade to " + a.To }

// ByHand implements Act.
func (a Downgrade) ByHand(view.View) []string {
	return []string{shell.Sprintf("etcdctl downgrade validate %s", a.To), shell.Sprintf("etcdctl downgrade enable %s", a.To)}
}

// Effects implements Act.
func (Downgrade) Effects(view.View) []Effect { return []Effect{ChangesStore{}} }

func (Downgrade) traits() ActionTraits {
	return ActionTraits{Kind: ActEnableDowngrade, ClassifyError: JudgeEtcdError}
}

func (a CancelDowngrade) String() string { return "cancel the downgrade" }

// ByHand implements Act.
func (a CancelDowngrade) ByHand(view.View) []string { return []string{"etcdctl downgrade cancel"} }

// Effects implements Act.
func (CancelDowngrade) Effects(view.View) []Effect { return []Effect{ChangesStore{}} }

func (CancelDowngrade) traits() ActionTraits {
	return ActionTraits{Kind: ActCancelDowngrade, ClassifyError: JudgeEtcdError}
}

// CompactTo compacts the key history up to a revision.
type CompactTo struct {
	Revision int64
	Keep     int64 // number of revisions to keep; Revision then changes between observations
}

func (a CompactTo) String() string {
	if a.Keep > 0 {
		return fmt.Sprintf("compact the key history, keeping %d revisions", a.Keep)
	}
	return fmt.Sprintf("compact to revision %d", a.Revision)
}

// ByHand implements Act.
func (a CompactTo) ByHand(v view.View) []string {
	return []string{shell.Sprintf("ETCDCTL_ENDPOINTS=%s etcdctl --command-timeout=30m compaction --physical %d", strings.Join(v.Endpoints(), ","), a.Revision)}
}

// Effects implements Act.
func (CompactTo) Effects(view.View) []Effect { return []Effect{ChangesStore{}} }

func (CompactTo) traits() ActionTraits {
	return ActionTraits{Kind: ActCompact, Idempotent: true, Timeout: Rewriting, ClassifyError: JudgeEtcdError}
}

// ClearAlarm disarms one alarm.
type ClearAlarm struct{ Alarm view.Alarm }

func (a ClearAlarm) String() string {
	return fmt.Sprintf("disarm %s of member %s", a.Alarm.Kind, view.ID(a.Alarm.Member))
}

// ByHand implements Act.
func (a ClearAlarm) ByHand(view.View) []string {
	return []string{"etcdctl alarm disarm   # disarms all alarms; etcdctl cannot disarm just one"}
}

// Effects implements Act.
func (ClearAlarm) Effects(view.View) []Effect { return []Effect{ChangesStore{}} }

func (ClearAlarm) traits() ActionTraits {
	return ActionTraits{Kind: ActDisarmAlarm, Idempotent: true, ClassifyError: JudgeEtcdError}
}

// DefragMember defragments the member on a host.
type DefragMember struct{ Host string }

func (a DefragMember) String() string { return "defragment the member on " + a.Host }

// ByHand implements Act.
func (a DefragMember) ByHand(v view.View) []string {
	return []string{shell.Sprintf("ETCDCTL_ENDPOINTS=%s etcdctl --command-timeout=30m defrag", v.ClientURL(a.Host))}
}

// Effects implements Act.
func (a DefragMember) Effects(view.View) []Effect { return []Effect{BlocksMember(a)} }

func (a DefragMember) traits() ActionTraits {
	return ActionTraits{Kind: ActDefragment, Host: a.Host, Idempotent: true, Timeout: Rewriting, ClassifyError: JudgeEtcdError}
}

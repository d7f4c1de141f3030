package plan

import (
	"fmt"
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/varname"
	"github.com/etcdrill/etcdrill/sop/internal/system/shell"
	"github.com/etcdrill/etcdrill/sop/view"
)

// AddLearner adds a host to the cluster as a learner.
type AddLearner struct{ Host string }

// Promote promotes the learner on a host to a voter.
type Promote struct{ Host string }

// Expel removes a member from the cluster, with etcd's MemberRemove.
type Expel struct {
	ID   uint64
	Host string // its host, for display; empty if it has none
}

// MoveLeader transfers the leadership from the voter on a host to the voter that lags
// least at that time.
type MoveLeader struct {
	From string
	To   []string // hosts of the possible transferees; empty for any voter
}

// EditInventory adds a host to the inventory's group, or removes it.
type EditInventory struct {
	Host   string
	Remove bool
}

// Remember records the cluster ID next to the inventory, or deletes that record.
type Remember struct{ Forget bool }

func (a AddLearner) String() string { return "add " + a.Host + " as learner" }

// ByHand implements Act.
func (a AddLearner) ByHand(v view.View) []string {
	return []string{shell.Sprintf("etcdctl member add %s --learner --peer-urls=%s", v.MemberName(a.Host), v.PeerURL(a.Host))}
}

// Effects implements Act.
func (a AddLearner) Effects(view.View) []Effect {
	return []Effect{ChangesMember{Host: a.Host, Change: JoinsAsLearner}}
}

func (a AddLearner) traits() ActionTraits {
	return ActionTraits{Kind: ActAddLearner, Host: a.Host, ChangesMembership: true, AddsMember: true, IsDataSource: true, Timeout: Calling, ClassifyError: Judge}
}

func (a Promote) String() string { return "promote the learner on " + a.Host }

// ByHand implements Act.
func (a Promote) ByHand(v view.View) []string {
	id := "ID   # of " + v.PeerURL(a.Host) + " in: etcdctl member list"
	if m, ok := v.At(a.Host); ok {
		id = view.ID(m.ID)
	}
	return []string{"etcdctl member promote " + id}
}

// Effects implements Act.
func (a Promote) Effects(view.View) []Effect {
	return []Effect{ChangesMember{Host: a.Host, Change: BecomesVoter}}
}

func (a Promote) traits() ActionTraits {
	return ActionTraits{Kind: ActPromote, Host: a.Host, ChangesMembership: true, AddsMember: true, IsDataSource: true, Timeout: Calling, ClassifyError: Judge}
}

func (a Expel) String() string {
	if a.Host == "" {
		return "remove member " + view.ID(a.ID)
	}
	return "remove member " + view.ID(a.ID) + " on " + a.Host
}

// ByHand implements Act.
func (a Expel) ByHand(view.View) []string { return []string{"etcdctl member remove " + view.ID(a.ID)} }

// Effects implements Act.
func (a Expel) Effects(view.View) []Effect {
	return []Effect{ChangesMember{Host: a.Host, Change: Leaves, ID: a.ID}}
}

func (a Expel) traits() ActionTraits {
	return ActionTraits{Kind: ActRemoveMember, Host: a.Host, ChangesMembership: true, Timeout: Calling, ClassifyError: Judge}
}

func (a MoveLeader) String() string {
	if len(a.To) > 0 {
		return fmt.Sprintf("transfer the leadership from %s to %s", a.From, strings.Join(a.To, " or "))
	}
	return "transfer the leadership away from " + a.From
}

// ByHand implements Act.
func (a MoveLeader) ByHand(v view.View) []string {
	to := "ID   # of another voter"
	if m, ok := PickTransferee(v, a.From, a.To...); ok {
		to = view.ID(m.ID)
	} else if len(a.To) > 0 {
		to = "ID   # of the voter on " + strings.Join(a.To, " or ")
	}
	return []string{shell.Sprintf("ETCDCTL_ENDPOINTS=%s etcdctl move-leader ", v.ClientURL(a.From)) + to}
}

// Effects implements Act.
func (a MoveLeader) Effects(view.View) []Effect { return []Effect{MovesLeader{From: a.From}} }

func (a MoveLeader) traits() ActionTraits {
	return ActionTraits{Kind: ActTransferLeader, Host: a.From, ChangesMembership: true, IsDataSource: true, Timeout: Calling, ClassifyError: Judge}
}

func (a EditInventory) String() string {
	if a.Remove {
		return "remove " + a.Host + " from the inventory"
	}
	return "add " + a.Host + " to the inventory"
}

// ByHand implements Act.
func (a EditInventory) ByHand(v view.View) []string {
	if a.Remove {
		return []string{shell.Comment(shell.Sprintf("vi %s", v.Inventory.Path), fmt.Sprintf("group %s: remove %s", v.Wanted.Name, a.Host))}
	}
	entry := "add " + a.Host
	if h := v.Spec(a.Host); h.HasSeq {
		entry = fmt.Sprintf("%s: { etcd_seq: %d }", a.Host, h.Seq)
	} else if name := v.MemberName(a.Host); name != a.Host {
		entry = fmt.Sprintf("%s: { %s: %s }", a.Host, varname.MemberName, name)
	}
	return []string{shell.Comment(shell.Sprintf("vi %s", v.Inventory.Path), "group "+v.Wanted.Name+": "+entry)}
}

// Effects implements Act.
func (a EditInventory) Effects(view.View) []Effect { return []Effect{EditsInventory(a)} }

func (a EditInventory) traits() ActionTraits {
	if a.Remove {
		return ActionTraits{Kind: ActRemoveFromInventory, Host: a.Host, FilesOnly: true}
	}
	return ActionTraits{Kind: ActAddToInventory, Host: a.Host, FilesOnly: true}
}

func (a Remember) String() string {
	if a.Forget {
		return "delete the recorded cluster ID"
	}
	return "record the cluster ID"
}

// ByHand implements Act.
func (a Remember) ByHand(view.View) []string { return nil }

// Effects implements Act.
func (Remember) Effects(view.View) []Effect { return []Effect{WritesOnAdminHost{}} }

func (a Remember) traits() ActionTraits {
	if a.Forget {
		return ActionTraits{Kind: ActForgetClusterID}
	}
	return ActionTraits{Kind: ActRecordClusterID}
}

// UpdatePeerURL gives a member another peer URL in the member list.
type UpdatePeerURL struct {
	ID        uint64
	Host, URL string
}

func (a UpdatePeerURL) String() string {
	return "update the peer URL of member " + view.ID(a.ID) + " on " + a.Host
}

// ByHand implements Act.
func (a UpdatePeerURL) ByHand(view.View) []string {
	return []string{"etcdctl member update " + view.ID(a.ID) + " " + advice.QuoteArgument("--peer-urls="+a.URL)}
}

// Effects implements Act.
func (a UpdatePeerURL) Effects(view.View) []Effect {
	return []Effect{ChangesMember{Host: a.Host, Change: GetsPeerURL, ID: a.ID, PeerURL: a.URL}}
}

func (a UpdatePeerURL) traits() ActionTraits {
	return ActionTraits{Kind: ActUpdatePeerURL, Host: a.Host, Idempotent: true, Timeout: Calling, ClassifyError: JudgeEtcdError}
}

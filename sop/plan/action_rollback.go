package plan

import (
	"fmt"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/system/shell"
	"github.com/etcdrill/etcdrill/sop/view"
)

// Only the engine makes these actions, when it rolls back a change.

// RestorePeerURL gives a member the peer URL that it had before an UpdatePeerURL.
type RestorePeerURL struct {
	ID        uint64
	Host, URL string
}

func (a RestorePeerURL) String() string {
	return fmt.Sprintf("set the peer URL of member %s back to %s", view.ID(a.ID), a.URL)
}

// ByHand implements Act.
func (a RestorePeerURL) ByHand(view.View) []string {
	return []string{shell.Sprintf("etcdctl member update %s --peer-urls=%s", view.ID(a.ID), a.URL)}
}

// Effects implements Act.
func (a RestorePeerURL) Effects(view.View) []Effect {
	return []Effect{ChangesMember{Host: a.Host, Change: GetsPeerURL, ID: a.ID, PeerURL: a.URL}}
}

func (a RestorePeerURL) traits() ActionTraits {
	return UpdatePeerURL{ID: a.ID, Host: a.Host}.traits()
}

// DisableAuth disables authentication. Users and roles are kept.
type DisableAuth struct{}

func (DisableAuth) String() string { return "disable authentication" }

// ByHand implements Act.
func (DisableAuth) ByHand(view.View) []string { return []string{advice.DisableAuth().Shell} }

// Effects implements Act.
func (DisableAuth) Effects(view.View) []Effect { return []Effect{ChangesLogin{}} }

func (DisableAuth) traits() ActionTraits {
	return ActionTraits{Kind: ActDisableAuth, Idempotent: true, ClassifyError: JudgeEtcdError}
}

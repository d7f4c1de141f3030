package sop

import (
	"context"
	"errors"
)

// updatePeerURL gives a member the peer URL that the inventory has for its host.
type updatePeerURL struct {
	id   uint64
	host string
}

func (a updatePeerURL) String() string {
	return "update the peer URL of member " + ID(a.id) + " on " + a.host
}

// ByHand implements Act.
func (a updatePeerURL) ByHand(v View) []string {
	return []string{"etcdctl member update " + ID(a.id) + " " + quoteArgument("--peer-urls="+v.PeerURL(a.host))}
}

// A peerURLUpdater is an Etcd that can change a member's peer URL.
type peerURLUpdater interface {
	UpdatePeerURL(ctx context.Context, id uint64, url string) error
}

func (s *Site) updatePeerURL(ctx context.Context, a updatePeerURL, v View) error {
	c, err := s.voterFor(ctx, v, a.id)
	if err != nil {
		if c, err = s.voterFor(ctx, v, 0); err != nil { // it may be the only voter
			return err
		}
	}
	u, ok := c.(peerURLUpdater)
	if !ok {
		return errors.New("this connection to etcd cannot update members")
	}
	return u.UpdatePeerURL(ctx, a.id, v.PeerURL(a.host))
}

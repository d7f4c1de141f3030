package judge

import (
	"context"
	"net/url"
	"slices"

	"github.com/etcdrill/etcdrill/lab/check"
	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/scenarios/rig"
)

// withChangedPeerURLs returns the intended peer URLs, one for each view, after a script that may have
// changed them. A member's new URLs replace the old one if they accept connections.
func withChangedPeerURLs(intended []string, views []check.View, listens func(peerURL string) bool) (now []string) {
	for i, was := range intended {
		urls := []string{was}
		for _, m := range views[i].Members {
			isDeaf := func(u string) bool { return u != was && !listens(u) }
			if m.ID == views[i].MemberID && !slices.ContainsFunc(m.PeerURLs, isDeaf) {
				urls = m.PeerURLs
			}
		}
		now = append(now, urls...)
	}
	return now
}

// listens reports whether something in the lab accepts a connection at a URL. It tries no address
// outside the lab.
func (ev *Evidence) listens(ctx context.Context, rawURL string) bool {
	u, err := url.Parse(rawURL)
	if err != nil || ev.labHostIn(rawURL) == "" {
		return false
	}
	ctx, stop := ev.Meter.WithTimeout(ctx, rig.MaxOutage)
	defer stop()
	conn, err := ev.Rig.Connector(embedded.Client)(ctx, u.Host)
	if err == nil {
		_ = conn.Close() // nothing was sent
	}
	return err == nil
}

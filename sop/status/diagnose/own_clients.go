package diagnose

import (
	"context"
	"slices"

	"github.com/etcdrill/etcdrill/sop/internal/postgres/probe"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/status/diagnose/clientadvice"
	"github.com/etcdrill/etcdrill/sop/view"
)

// askOwnClients lets each Patroni that fails repeat the probes that have not failed: against one member, and
// against the others if that one is rejected. A success, or a rejection at a known stage, replaces the probe's result.
func askOwnClients(ctx context.Context, s *observe.Observer, v view.View, troubled []clientadvice.TroubledClient) view.View {
	isFailing := map[clientadvice.ClientFile]bool{}
	for _, c := range troubled {
		hasProcess := c.Runs() || c.HasExited()
		isFailing[clientadvice.ClientFile{Host: c.Host, Path: c.Client.Path}] = hasProcess && c.Trouble != "" && c.Trouble != notStreaming
	}
	var first, others []view.ClientProbe
	for _, p := range v.ClientProbes() {
		switch {
		case !isFailing[clientadvice.FileOf(p)] || !observe.MayRepeatWithPatronictl(v, p):
		case len(first) > 0 && clientadvice.FileOf(first[len(first)-1]) == clientadvice.FileOf(p):
			others = append(others, p)
		default:
			first = append(first, p)
		}
	}
	showsNoCause := func(p view.ClientProbe) bool { return p.Outcome != probe.Rejected || p.Stage == "" }
	results := s.RepeatWithPatronictl(ctx, v, first)
	rejected := slices.DeleteFunc(slices.Clone(results), showsNoCause)
	others = slices.DeleteFunc(others, func(p view.ClientProbe) bool {
		return !slices.ContainsFunc(rejected, func(own view.ClientProbe) bool { return clientadvice.FileOf(own) == clientadvice.FileOf(p) })
	})
	results = append(results, s.RepeatWithPatronictl(ctx, v, others)...)

	all := slices.Clone(v.ClientProbes())
	for _, own := range results {
		if own.Outcome != probe.Accepted && showsNoCause(own) {
			continue
		}
		isRepeated := func(p view.ClientProbe) bool {
			return clientadvice.FileOf(p) == clientadvice.FileOf(own) && p.Endpoint == own.Endpoint
		}
		all[slices.IndexFunc(all, isRepeated)] = own
	}
	view.SetClientProbes(&v, all)
	return v
}

// withLoggedRejections believes a Patroni that logs a failed verification, if its own client could not be tried.
// OpenSSL is stricter than the probe. A Patroni whose file has changed may use another CA file than the probe.
func withLoggedRejections(v view.View) view.View {
	all := slices.Clone(v.ClientProbes())
	for _, t := range troubledClients(v, v.Hosts...) {
		reason := t.LoggedVerifyFailure()
		if reason == "" {
			continue
		}
		c := clientadvice.ClientsOf(v).WithFile(t.Host, t.Client.Path)
		changed, _ := c.ChangedFile()
		wasTried := slices.ContainsFunc(c.Results, func(p view.ClientProbe) bool { return p.ByPatronictl })
		if changed != "" || wasTried || c.Row.Key.IsPresent() {
			continue
		}
		for i, p := range all {
			if clientadvice.FileOf(p) == (clientadvice.ClientFile{Host: t.Host, Path: c.Path}) && observe.MayRepeatWithPatronictl(v, p) {
				all[i].Outcome = probe.Rejected
				all[i].Stage = probe.StageServerCert
				all[i].Reason = reason
				all[i].ByPatronictl = true
			}
		}
	}
	view.SetClientProbes(&v, all)
	return v
}

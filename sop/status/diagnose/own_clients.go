package diagnose

import (
	"context"
	"regexp"
	"slices"

	"github.com/etcdrill/etcdrill/sop/internal/postgres/probe"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/view"
)

// askOwnClients lets each Patroni that fails repeat the probes that have not failed: against one member, and
// against the others if that one is rejected. A success, or a rejection at a known stage, replaces the probe's result.
func askOwnClients(ctx context.Context, s *observe.Observer, v view.View, troubled []troubledClient) view.View {
	isFailing := map[clientFile]bool{}
	for _, c := range troubled {
		hasProcess := c.Runs() || c.HasExited()
		isFailing[clientFile{c.Host, c.client.Path}] = hasProcess && c.trouble != "" && c.trouble != notStreaming
	}
	var first, others []view.ClientProbe
	for _, p := range v.ClientProbes() {
		switch {
		case !isFailing[fileOf(p)] || !observe.MayRepeatWithPatronictl(v, p):
		case len(first) > 0 && fileOf(first[len(first)-1]) == fileOf(p):
			others = append(others, p)
		default:
			first = append(first, p)
		}
	}
	showsNoCause := func(p view.ClientProbe) bool { return p.Outcome != probe.Rejected || p.Stage == "" }
	results := s.RepeatWithPatronictl(ctx, v, first)
	rejected := slices.DeleteFunc(slices.Clone(results), showsNoCause)
	others = slices.DeleteFunc(others, func(p view.ClientProbe) bool {
		return !slices.ContainsFunc(rejected, func(own view.ClientProbe) bool { return fileOf(own) == fileOf(p) })
	})
	results = append(results, s.RepeatWithPatronictl(ctx, v, others)...)

	all := slices.Clone(v.ClientProbes())
	for _, own := range results {
		if own.Outcome != probe.Accepted && showsNoCause(own) {
			continue
		}
		isRepeated := func(p view.ClientProbe) bool { return fileOf(p) == fileOf(own) && p.Endpoint == own.Endpoint }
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
		reason := t.loggedVerifyFailure()
		if reason == "" {
			continue
		}
		c := clientsOf(v).withFile(t.Host, t.client.Path)
		changed, _ := c.changedFile()
		wasTried := slices.ContainsFunc(c.results, func(p view.ClientProbe) bool { return p.ByPatronictl })
		if changed != "" || wasTried || c.row.Key.IsPresent() {
			continue
		}
		for i, p := range all {
			if fileOf(p) == (clientFile{t.Host, c.Path}) && observe.MayRepeatWithPatronictl(v, p) {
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

// bareVerifyFailure is all that pyOpenSSL says. Python's own ssl adds the reason.
const bareVerifyFailure = "certificate verify failed"

// failedVerification does not match the errors of PostgreSQL's own connections.
var failedVerification = regexp.MustCompile(`SSLError.*(` + bareVerifyFailure + `(?:: [^(]*[^(\s])?)`)

// loggedVerifyFailure returns the error with which a Patroni has rejected a server's certificate, or "".
func (c troubledClient) loggedVerifyFailure() string {
	for _, q := range c.Quotes() {
		if match := failedVerification.FindStringSubmatch(q.Text); match != nil {
			return match[1]
		}
	}
	return ""
}

func fileOf(p view.ClientProbe) clientFile { return clientFile{p.Host, p.File} }

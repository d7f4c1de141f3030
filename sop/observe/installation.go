package observe

import (
	"context"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/varname"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/observe/ask"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// readNamedFiles completes an answer with the files that it names and its question did not
// ask for. It returns the installation, unless the host is only a client.
func readNamedFiles(ctx context.Context, v view.View, h host.Host, spec inventory.Host, client bool, found *view.Discovery, facts *host.Facts, asked *host.Question) (*view.Discovery, error) {
	const depth = 8 // unit, pattern, environment file, configuration, their kept copies, key, and one to spare
	for range depth {
		var more host.Question
		if !client {
			found = ask.DiscoverInstallation(v, spec, *facts, found)
			more = member.Extend(asked, found.NeededPaths)
		}
		if member.AsksNothing(more) {
			break
		}
		rest, err := h.Look(ctx, more)
		if err != nil {
			return nil, err
		}
		facts.Files, facts.Sums, facts.Globs = view.MergeFacts(facts.Files, rest.Files), view.MergeFacts(facts.Sums, rest.Sums), view.MergeFacts(facts.Globs, rest.Globs)
		facts.Units, facts.Dirs = view.MergeFacts(facts.Units, rest.Units), view.MergeFacts(facts.Dirs, rest.Dirs)
		facts.HTTP = view.MergeFacts(facts.HTTP, rest.HTTP)
	}
	if client {
		return nil, nil
	}
	// Without the configuration, the directory is a guess. Its absence does not show that the
	// member has no data.
	if guess := facts.Dirs[spec.DataDir]; found.Opaque && found.DataDir == "" && !guess.Exists && !spec.IsSet(varname.Data) && facts.Units[found.Unit].Enabled == "enabled" {
		if guess.Problem = "the unit hides where the data is; set etcd_data"; plan.IsHiddenError(found.Problem) {
			guess.Problem = view.GuessedDirProblem
		}
		facts.Dirs = view.MergeFacts(facts.Dirs, map[string]host.Dir{spec.DataDir: guess})
	}
	return found, nil
}

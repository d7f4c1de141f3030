package sop

import (
	"context"
	"maps"
	"slices"

	"github.com/etcdrill/etcdrill/sop/host"
)

// Which files make up a configuration is known only once others were read: a unit names
// environment files, these name a configuration file, and that names keys. Each
// observation asks for what the last one found to be needed, and asks again only if
// that has changed. Pigsty's layout needs no file that is not read anyway.

// settingsQuestion returns what has to be read for the configuration in some facts.
func (v View) settingsQuestion(name string, facts host.Facts) host.Question {
	if facts.Clock.IsZero() {
		return host.Question{}
	}
	r := &settingsReader{host: name, layout: v.layout(), facts: facts}
	_, _ = r.resolve() // whoever uses the settings reports errors
	loaded := &settingsReader{host: name, layout: r.layout, facts: facts, asLoaded: true, needed: r.needed}
	_, _ = loaded.resolve()
	return loaded.needed
}

// extend adds files, sums and patterns to a question, and returns those that are new.
func extend(q *host.Question, more host.Question) host.Question {
	add := func(to *[]string, names []string) []string {
		names = slices.DeleteFunc(slices.Compact(slices.Sorted(slices.Values(names))), func(n string) bool { return slices.Contains(*to, n) })
		*to = append(slices.Clip(*to), names...)
		return names
	}
	return host.Question{Files: add(&q.Files, more.Files), Sums: add(&q.Sums, more.Sums), Globs: add(&q.Globs, more.Globs)}
}

// readNamedFiles reads the files that an answer names and its question did not ask for.
func (v View) readNamedFiles(ctx context.Context, h host.Host, name string, client bool, facts *host.Facts, asked *host.Question) error {
	const depth = 6 // unit, pattern, environment file, configuration, key, and one to spare
	for range depth {
		var more host.Question
		if !client {
			more = extend(asked, v.settingsQuestion(name, *facts))
		}
		more.Files = append(more.Files, overriding(*facts, slices.Collect(maps.Keys(facts.Files)))...)
		if len(more.Files)+len(more.Sums)+len(more.Globs) == 0 {
			break
		}
		rest, err := h.Look(ctx, more)
		if err != nil {
			return err
		}
		facts.Files, facts.Sums, facts.Globs = kept(facts.Files, rest.Files), kept(facts.Sums, rest.Sums), kept(facts.Globs, rest.Globs)
	}
	return nil
}

package sop

import (
	"context"
	"maps"
	"path"
	"slices"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/settings"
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
	r := &settingsReader{host: name, layout: v.layout(name), facts: facts}
	if conf := r.layout.Conf; !facts.Files[conf].Exists { // a restore takes the settings from the copy
		r.assuming(conf, facts.Files[config.KeptPath(conf)].Content)
	}
	c, _ := r.resolve() // whoever uses the settings reports errors
	for _, f := range v.namedFiles(c.Values) {
		if path.IsAbs(f.path) && (f.key == clientCASetting || f.key == peerCASetting) {
			r.needed.Files = append(r.needed.Files, f.path)
		}
	}
	v.askForNamed(&r.needed, c.Values)
	loaded := &settingsReader{host: name, layout: r.layout, facts: facts, asLoaded: true, needed: r.needed}
	if facts.Units[r.layout.Unit].Stale {
		_, _ = loaded.resolve()
	}
	return loaded.needed
}

// askForNamed asks for the checksums of the files that some settings name, and whether
// the directories of their logs exist.
func (v View) askForNamed(q *host.Question, values settings.Values) {
	for _, f := range v.namedFiles(values) {
		if path.IsAbs(f.path) {
			q.Sums = append(q.Sums, f.path)
		}
	}
	q.Globs = append(q.Globs, logDirs(values)...)
}

// askSettings adds to the question to a host what its own settings need, and what those
// need that it may be given.
func (v View) askSettings(q *host.Question, name string, scope Scope, last View) {
	known, _ := last.Host(name)
	extend(q, v.settingsQuestion(name, known.Facts))
	var more host.Question
	wanted, _ := v.wantedSettings(name)
	v.askForNamed(&more, wanted)
	if r := v.Admin.Restoring; r != nil && !r.Done {
		v.askForNamed(&more, r.Settings[name])
	}
	if m, listed := last.At(name); !listed || m.pends() {
		for _, h := range v.Wanted.Hosts {
			c, _ := last.settingsOn(h.Name)
			v.askForNamed(&more, c.Values)
		}
	}
	extend(q, more)
	if scope.Try && scope.AllHosts && scope.Host == "" { // see ReloadConfig.Asks
		if t, ok := last.settingsTrial(name); ok {
			q.Trials = append(q.Trials, t)
		}
	}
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

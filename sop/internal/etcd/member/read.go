package member

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/settings"
)

// A Reading is what one host shows by itself. Fields that it does not show are empty.
type Reading struct {
	Installation
	// Values are the settings that describe the member: those of the next start, or else
	// those of its process or of the kept copies. They are nil if no member is described.
	Values settings.Values
	// Opaque is set if the host has a unit whose configuration cannot be seen.
	Opaque bool
	// Others are further units that are configured for a member.
	Others []string
	// OtherMembers are the members of other clusters that run on the host, or start at boot.
	OtherMembers []Installation
	// Needed asks for all facts that the reading depends on.
	Needed host.Question

	assumed bool // the host has no such unit
}

// An account is one description of how a unit starts etcd: by its files, its process or the kept copies.
type account struct {
	reader *Reader
	start  Start
	config settings.Config
}

func (r *Reader) account() (account, error) {
	s := r.Start()
	c, err := r.resolve(s)
	return account{r, s, c}, err
}

func readUnit(name string, facts host.Facts, expected Installation) Reading {
	unit := facts.Units[expected.Unit]
	// Each has its own Problem.
	plain := Reader{Host: name, Layout: expected.Layout, Facts: facts}
	next, loaded, running, former := plain, plain, plain, plain
	loaded.AsLoaded = true
	former.useCopies = true

	var in Reading
	in.Unit = expected.Unit
	in.Needed.Units = []string{expected.Unit}
	a := in.readNextStart(&next)
	process := running.process()
	in.Running = running.settingsOf(process, in.Next)
	a = in.findMember(a, &former)
	in.setLayout(a, process)
	in.describe(a.start.Dir, expected.CA)
	dataFinder{&in, facts, expected}.findData(a.start, process)

	if unit.Stale {
		_, _ = loaded.Resolve() // only to ask for its files
	}
	if in.Running == nil && unit.Active == "active" { // an answer shows that the process has these URLs
		for _, url := range UnadvertisedURLs(in.Next.Values) {
			in.Needed.HTTP = append(in.Needed.HTTP, url+VersionPage)
		}
	}
	for _, needed := range []host.Question{next.needed, loaded.needed, running.needed, former.needed} {
		Extend(&in.Needed, needed)
	}
	return in
}

func (in *Reading) readNextStart(r *Reader) account {
	a, err := r.account()
	in.Next, in.Problem = a.config, err
	if file := r.removedConf(a.start); file != "" {
		in.Problem = fmt.Errorf("%s does not exist", file)
		a.config = settings.Config{} // what is left may describe an earlier state
	}
	in.Opaque = !a.start.assumed && (a.start.Binary == "" || r.Problem != nil)
	return a
}

// findMember takes Values from the best account that describes a member. It returns that account, or next.
func (in *Reading) findMember(next account, former *Reader) account {
	hasFiles := describesMember(next.config.Values) && !isOfOtherUnit(next, former)
	switch {
	case hasFiles && in.Problem == nil:
		in.Origin, in.Values = FromHost, next.config.Values
		in.Template = next.reader.template(next.start, next.config)
	case in.Running != nil && describesMember(in.Running.Values):
		in.Origin, in.Values = FromHost, in.Running.Values
		if next.start.Binary == "" || in.Running.File != "" {
			next.config = *in.Running
		}
	case hasFiles && (next.config.File != "" || !in.Opaque): // in spite of a wrong value or a script
		in.Origin, in.Values = FromHost, next.config.Values
	case !in.Opaque:
		if kept, err := former.account(); err == nil && describesMember(kept.config.Values) {
			in.Origin, in.Values = FromCopies, kept.config.Values
			in.Template = former.template(kept.start, kept.config)
			return kept
		}
	}
	return next
}

// isOfOtherUnit reports whether the expected configuration is not that of a removed unit, whose kept copy
// describes another member.
func isOfOtherUnit(next account, former *Reader) bool {
	if !next.start.assumed {
		return false
	}
	kept, err := former.account()
	hasOwnMember := err == nil && !kept.start.assumed && describesMember(kept.config.Values)
	return hasOwnMember && kept.config.Values[peerURLs] != next.config.Values[peerURLs]
}

// setLayout fills in the fields that come from the unit.
func (in *Reading) setLayout(a account, p host.Process) {
	in.assumed = a.start.assumed
	if in.assumed {
		return
	}
	in.User = a.start.User
	in.Binary = a.start.Binary
	if !path.IsAbs(in.Binary) {
		in.Binary = p.Exe
	}
	in.Conf, in.Form = a.reader.configuration(a.start, a.config)
}

// StartBlock returns the drop-in that keeps a unit from starting without its configuration.
// It ends with that file's path.
func StartBlock(l config.Layout) string { return path.Join(l.JoinDropInDir(), "etcdrill-removed.conf") }

// removedConf returns the file that the StartBlock requires, if it is missing.
func (r *Reader) removedConf(s Start) string {
	if !slices.Contains(s.dropIns, StartBlock(r.Layout)) {
		return ""
	}
	_, file, _ := strings.Cut(strings.TrimSpace(string(r.file(StartBlock(r.Layout)).Content)), "=")
	if !path.IsAbs(file) || r.file(file).Exists {
		return ""
	}
	return file
}

// describe fills in the fields that come from the settings.
func (in *Reading) describe(dir, expectedCA string) {
	v := in.Values
	if v == nil {
		return
	}
	in.Name = cmp.Or(v["name"], "default")
	in.PeerURL, in.ClientURL = firstRemote(v[peerURLs]), firstRemote(v[clientURLs])
	side := ""
	if v["cert-file"] == "" {
		side = "peer-"
	}
	in.Cert, in.Key = Absolute(dir, v[side+"cert-file"]), Absolute(dir, v[side+"key-file"])
	in.TLS = in.Cert != ""
	// Clients may have a CA of their own. The peers' CA has signed a certificate that serves both.
	clients, peers := Absolute(dir, v["trusted-ca-file"]), Absolute(dir, v["peer-trusted-ca-file"])
	servesBoth := v["peer-cert-file"] == v["cert-file"]
	in.CA = cmp.Or(clients, peers)
	if clients != expectedCA && (peers == expectedCA || servesBoth) {
		in.CA = cmp.Or(peers, clients)
	}
}

// process returns the etcd process of the unit, or the zero Process.
func (r *Reader) process() host.Process {
	if u := r.Facts.Units[r.Layout.Unit]; u.PID != 0 {
		for _, p := range r.Facts.Processes[Program] {
			if p.Unit == r.Layout.Unit || p.PID == u.PID {
				return p
			}
		}
	}
	return host.Process{}
}

// settingsOf returns the settings of a process. If its configuration file has changed since
// it started, they are known only from a copy that was kept at that change.
func (r *Reader) settingsOf(p host.Process, next settings.Config) *settings.Config {
	since := r.Facts.Units[r.Layout.Unit].Since
	var s Start
	switch {
	case since.IsZero():
		return nil
	case len(p.Args) > 0 && p.Problem == "":
		s.Args = p.Args[1:]
		s.assign("the environment of the running process", p.Env)
	case next.File != "":
		s.Args = []string{"--config-file=" + next.File}
	default:
		return nil
	}
	isUnchanged := func(f host.File) bool { return f.Exists && !f.Changed.After(since) }
	readsSameFile := settings.Flags(s.Args)["config-file"] == next.File
	if readsSameFile && isUnchanged(r.Facts.Files[next.File]) && len(next.Values) > 0 {
		return &next // the usual case, without parsing the file again
	}
	c, err := settings.Resolve(s.Process, func(file string) ([]byte, error) {
		file = Absolute(p.Dir, file)
		f, kept := r.require(file), r.file(config.KeptPath(file))
		switch {
		case isUnchanged(f):
			return f.Content, nil
		case kept.Changed.After(since) && kept.Problem == "":
			return kept.Content, nil
		}
		return nil, errors.New("changed")
	})
	if err != nil || r.Problem != nil {
		return nil
	}
	return &c
}

// configuration returns the file that has, or would have, the member's own settings.
func (r *Reader) configuration(s Start, c settings.Config) (string, config.Form) {
	if c.File != "" {
		return Absolute(s.Dir, c.File), config.YAML
	}
	for _, key := range []string{"initial-cluster", peerURLs, clientURLs} {
		source := c.Sources[key]
		if path.IsAbs(source) {
			return source, config.Env
		}
		if source != settings.CommandLine && source != unitEnvironment {
			continue
		}
		for _, file := range slices.Backward(slices.Concat(s.envFiles, nonEmpty(s.unitFile), s.dropIns)) {
			form := config.Flags
			if slices.Contains(s.envFiles, file) {
				form = config.Env
			}
			if !sharedByInstances(file) && len(findSetting(form, r.file(file).Content, settings.Lookup(key))) > 0 {
				return file, form
			}
		}
	}
	missing := slices.DeleteFunc(slices.Clone(s.envFiles), func(file string) bool { return r.file(file).Exists })
	switch {
	case slices.Contains(s.envFiles, r.Layout.Conf):
		return r.Layout.Conf, config.Env
	case len(missing) == 1:
		return missing[0], config.Env
	case len(s.envFiles) == 1 && strings.Contains(s.envFiles[0], Program): // and not a file such as /etc/environment
		return s.envFiles[0], config.Env
	case describesMember(c.Values) && s.Binary != "" && !sharedByInstances(s.unitFile):
		return s.unitFile, config.Flags
	}
	return "", ""
}

// sharedByInstances reports whether a file belongs to a template unit, such as etcd@.service.
func sharedByInstances(file string) bool { return strings.Contains(file, "@.service") }

// ReadStopped is Read for a later run, after an installation's unit was stopped and disabled
// and its configuration was replaced by a kept copy.
func ReadStopped(name string, facts host.Facts, in, declared Installation, fixedUnit bool) Reading {
	u := facts.Units[in.Unit]
	facts.Processes, facts.Globs = nil, maps.Clone(facts.Globs)
	delete(facts.Globs, enabledUnits)
	facts.Units = with(facts.Units, in.Unit, host.Unit{Load: u.Load, Path: u.Path, DropIns: u.DropIns, Stale: true})
	if conf := facts.Files[in.Conf]; conf.Exists {
		facts.Files = with(with(facts.Files, config.KeptPath(in.Conf), conf), in.Conf, host.File{})
	}
	return Read(name, facts, declared, fixedUnit)
}

// template returns the files of a start, without etcdrill's own drop-ins and those for all
// services.
func (r *Reader) template(s Start, c settings.Config) Template {
	t := Template{From: r.Host}
	if s.unitFile != "" {
		if f := r.file(s.unitFile); len(f.Content) > 0 {
			t.Unit = File{s.unitFile, f}
		}
	}
	for _, file := range slices.Concat(s.dropIns, s.envFiles, nonEmpty(Absolute(s.Dir, c.File))) {
		f := r.file(file)
		_, isRepeated := t.File(file)
		isForeign := slices.Contains(s.dropIns, file) && !isLastingDropIn(r.Layout, file)
		switch {
		case isRepeated || isForeign:
		case f.Exists && f.Problem == "":
			t.Files = append(t.Files, File{file, f})
		case !f.Exists && slices.Contains(s.envFiles, file):
			t.Optional = append(t.Optional, file)
		}
	}
	return t
}

// isLastingDropIn reports whether a drop-in is the unit's own, and outlasts both a run and a reboot.
func isLastingDropIn(l config.Layout, file string) bool {
	isTemporary := strings.HasPrefix(path.Base(file), "etcdrill-") || strings.HasPrefix(file, "/run/")
	return isDropIn(l, file) && !isTemporary
}

// Extend adds the units, paths, URLs, programs and processes of more to a question, and
// returns those that are new.
func Extend(q *host.Question, more host.Question) host.Question {
	add := func(to *[]string, names []string) (added []string) {
		for _, name := range names {
			if name != "" && !slices.Contains(*to, name) && !slices.Contains(added, name) {
				added = append(added, name)
			}
		}
		*to = append(slices.Clip(*to), added...)
		return added
	}
	for url, credentials := range more.HTTPCredentials {
		if q.HTTPCredentials[url] != credentials { // it is asked again
			q.HTTP = slices.DeleteFunc(slices.Clone(q.HTTP), func(asked string) bool { return asked == url })
			all := map[string]host.HTTPCredentials{}
			maps.Copy(all, q.HTTPCredentials)
			all[url] = credentials
			q.HTTPCredentials = all
		}
	}
	return host.Question{
		HTTPCredentials: more.HTTPCredentials,

		Units:     add(&q.Units, more.Units),
		Files:     add(&q.Files, more.Files),
		Sums:      add(&q.Sums, more.Sums),
		Dirs:      add(&q.Dirs, more.Dirs),
		Globs:     add(&q.Globs, more.Globs),
		HTTP:      add(&q.HTTP, more.HTTP),
		Programs:  add(&q.Programs, more.Programs),
		Processes: add(&q.Processes, more.Processes),
	}
}

// AsksNothing reports whether a result of Extend needs no further inspection. Processes do not
// count: only the first inspection lists them.
func AsksNothing(q host.Question) bool {
	return len(q.Units)+len(q.Files)+len(q.Sums)+len(q.Dirs)+len(q.Globs)+len(q.HTTP)+len(q.Programs) == 0
}

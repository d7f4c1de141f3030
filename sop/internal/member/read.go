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
	"github.com/etcdrill/etcdrill/sop/internal/settings"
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
	// Needed asks for all facts that the reading depends on.
	Needed host.Question

	assumed bool // the host has no such unit
}

// unitPatterns find units with other names, also after their files were removed.
var unitPatterns = []string{"/etc/systemd/system/*etcd*.service*", enabledUnits, "/usr/lib/systemd/system/*etcd*.service*"}

const enabledUnits = "/etc/systemd/system/*.wants/*etcd*.service"

// UnitPatterns returns the patterns whose matches Read needs.
func UnitPatterns() []string { return slices.Clone(unitPatterns) }

// Program is the name under which etcd's processes are requested from a host.
const Program = "etcd"

// Read finds the installation on a host. expected decides what the facts leave open. With
// fixedUnit, no other unit than the expected one is chosen.
//
// A host can have members of several clusters. So a unit with another name is chosen only
// if it is the only one with the expected peer port.
func Read(name string, facts host.Facts, expected Installation, fixedUnit bool) Reading {
	read := func(unit string) Reading {
		e := expected
		e.Unit = unit
		return readUnit(name, facts, e)
	}
	runs := func(r Reading) bool { return facts.Units[r.Unit].Runs() }
	chosen := read(expected.Unit)
	fits := func(r Reading) bool {
		if r.Values == nil {
			return r.Opaque && runs(r) && (r.Unit == expected.Unit || chosen.Values == nil && !runs(chosen) && slices.Contains(processUnits(facts), r.Unit))
		}
		return r.PeerURL == "" || parseEndpoint(r.PeerURL).port == parseEndpoint(expected.PeerURL).port
	}
	needed := chosen.Needed
	var fitting []Reading
	var members []string
	if !fits(chosen) || !runs(chosen) {
		for _, unit := range otherUnits(facts, expected.Unit) {
			if file := facts.Units[unit].Path; file != "" && path.Base(file) != unit && !strings.Contains(file, "@.") {
				continue // an alias
			}
			r := read(unit)
			Extend(&needed, r.Needed)
			if r.Binary == "" && !slices.Contains(processUnits(facts), unit) {
				continue // such as a backup job
			}
			if r.Origin == FromHost {
				members = append(members, unit)
			}
			if fits(r) && (!fits(chosen) || runs(r) || r.Origin > chosen.Origin || chosen.assumed) {
				fitting = append(fitting, r)
			}
		}
	}
	if slices.ContainsFunc(fitting, runs) {
		fitting = slices.DeleteFunc(fitting, func(r Reading) bool { return !runs(r) })
	}
	if len(fitting) == 1 && !fixedUnit {
		chosen = fitting[0]
	}
	chosen.Needed, chosen.Others = needed, slices.DeleteFunc(members, func(unit string) bool { return unit == chosen.Unit })
	return chosen
}

// processUnits returns the units that run an etcd process. One that was started by hand
// belongs to the unit of a login, and is not its main process or that of a wrapper.
func processUnits(facts host.Facts) []string {
	var all []string
	for _, p := range facts.Processes[Program] {
		if u, asked := facts.Units[p.Unit]; p.Unit != "" && (!asked || u.PID == p.PID || strings.Contains(p.Unit+strings.Join(u.Args, " "), Program)) {
			all = append(all, p.Unit)
		}
	}
	return all
}

func otherUnits(facts host.Facts, except string) []string {
	all := processUnits(facts)
	for _, pattern := range unitPatterns {
		for _, file := range facts.Globs[pattern] {
			all = append(all, strings.TrimSuffix(path.Base(file), config.KeptPath("")))
		}
	}
	slices.Sort(all)
	return slices.DeleteFunc(slices.Compact(all), func(unit string) bool {
		return unit == except || path.Ext(unit) != ".service" || strings.Contains(unit, "@.")
	})
}

func readUnit(name string, facts host.Facts, expected Installation) Reading {
	var in Reading
	in.Unit, in.Needed.Units = expected.Unit, []string{expected.Unit}
	reader := func() *Reader { return &Reader{Host: name, Layout: expected.Layout, Facts: facts} }
	next, loaded, running, former := reader(), reader(), reader(), reader()
	start := next.Start()
	in.Next, in.Problem = next.resolve(start)
	if loaded.AsLoaded = true; facts.Units[in.Unit].Stale {
		_, _ = loaded.Resolve() // only to ask for its files
	}
	process := running.process()
	in.Running = running.settingsOf(process, in.Next)

	r, c := next, in.Next
	if file := next.removedConf(start); file != "" { // what is left may describe an earlier state
		c, in.Problem = settings.Config{}, fmt.Errorf("%s does not exist", file)
	}
	in.Opaque = !start.assumed && (start.Binary == "" || next.Problem != nil)
	if in.Problem == nil && describesMember(c.Values) {
		in.Origin, in.Values = FromHost, c.Values
		in.Template = next.template(start, c)
	} else if in.Running != nil && describesMember(in.Running.Values) {
		in.Origin, in.Values = FromHost, in.Running.Values
		if start.Binary == "" || in.Running.File != "" {
			c = *in.Running
		}
	} else if describesMember(c.Values) && (c.File != "" || !in.Opaque) { // in spite of a wrong value or a script
		in.Origin, in.Values = FromHost, c.Values
	} else if former.useCopies = true; !in.Opaque {
		was := former.Start()
		if kept, err := former.resolve(was); err == nil && describesMember(kept.Values) {
			r, start, c = former, was, kept
			in.Origin, in.Values, in.Template = FromCopies, c.Values, former.template(start, c)
		}
	}
	if in.assumed = start.assumed; !in.assumed {
		in.User = start.User
		if in.Binary = start.Binary; !path.IsAbs(in.Binary) {
			in.Binary = process.Exe
		}
		in.Conf, in.Form = r.configuration(start, c)
	}
	in.describe(start.Dir, expected.CA)
	in.findData(facts, expected, start, process)
	if in.Running == nil && facts.Units[in.Unit].Active == "active" { // an answer shows that the process has these URLs
		for _, url := range UnadvertisedURLs(in.Next.Values) {
			in.Needed.HTTP = append(in.Needed.HTTP, url+VersionPage)
		}
	}
	for _, r := range []*Reader{next, loaded, running, former} {
		Extend(&in.Needed, r.needed)
	}
	return in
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
	in.Name, in.PeerURL, in.ClientURL = cmp.Or(v["name"], "default"), firstRemote(v[peerURLs]), firstRemote(v[clientURLs])
	side := ""
	if v["cert-file"] == "" {
		side = "peer-"
	}
	in.Cert, in.Key = Absolute(dir, v[side+"cert-file"]), Absolute(dir, v[side+"key-file"])
	// Clients may have a CA of their own. The peers' CA has signed a certificate that serves both.
	clients, peers := Absolute(dir, v["trusted-ca-file"]), Absolute(dir, v["peer-trusted-ca-file"])
	if in.CA, in.TLS = cmp.Or(clients, peers), in.Cert != ""; clients != expectedCA && (peers == expectedCA || v["peer-cert-file"] == v["cert-file"]) {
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
	if f := r.Facts.Files[next.File]; len(next.Values) > 0 && f.Exists && !f.Changed.After(since) && settings.Flags(s.Args)["config-file"] == next.File {
		return &next // the usual case, without parsing the file again
	}
	c, err := settings.Resolve(s.Process, func(file string) ([]byte, error) {
		file = Absolute(p.Dir, file)
		f, kept := r.require(file), r.file(config.KeptPath(file))
		switch {
		case f.Exists && !f.Changed.After(since):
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
		foreign := slices.Contains(s.dropIns, file) && (!isDropIn(r.Layout, file) || strings.HasPrefix(path.Base(file), "etcdrill-") || strings.HasPrefix(file, "/run/"))
		if _, twice := t.File(file); f.Exists && f.Problem == "" && !foreign && !twice {
			t.Files = append(t.Files, File{file, f})
		} else if !f.Exists && slices.Contains(s.envFiles, file) {
			t.Optional = append(t.Optional, file)
		}
	}
	return t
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
	return host.Question{
		Units: add(&q.Units, more.Units), Files: add(&q.Files, more.Files), Sums: add(&q.Sums, more.Sums), Dirs: add(&q.Dirs, more.Dirs), Globs: add(&q.Globs, more.Globs),
		HTTP: add(&q.HTTP, more.HTTP), Programs: add(&q.Programs, more.Programs), Processes: add(&q.Processes, more.Processes),
	}
}

// AsksNothing reports whether a result of Extend needs no further inspection. Processes do not
// count: only the first inspection lists them.
func AsksNothing(q host.Question) bool {
	return len(q.Units)+len(q.Files)+len(q.Sums)+len(q.Dirs)+len(q.Globs)+len(q.HTTP)+len(q.Programs) == 0
}

package ask

import (
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/settings"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A trial start runs as the unit's user, and has up to three stages. The user opens the member's
// files. etcd parses the member's settings, and exits at a data directory that cannot exist. etcd
// serves as a cluster of its own, on Unix sockets in a temporary directory. Only the last stage
// writes anything.

// pathsFrom resolves paths from a working directory, and drops empty and repeated ones.
func pathsFrom(dir string, paths []string) (all []string) {
	for _, p := range paths {
		if p != "" && !path.IsAbs(p) {
			p = path.Join("/", dir, p)
		}
		if p != "" {
			all = append(all, p)
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

func servesClientsWithTLS(values settings.Values) bool {
	return textfmt.ContainsAny(values["listen-client-urls"], "https://", "unixs:")
}

// filesReadAtStart returns the files that etcd opens because of some settings.
func filesReadAtStart(values settings.Values) (files []string) {
	for name, value := range values {
		k := settings.Lookup(name)
		forClients := k.Type == settings.File && !strings.HasPrefix(name, "peer-")
		if k.Class != settings.FirstStart && (!forClients || servesClientsWithTLS(values)) {
			files = append(files, k.Files(value)...)
		}
	}
	return files
}

// VersionTrial is parsingTrial for a version of etcd that is installed, or kept beside that one.
func VersionTrial(r *member.Reader, version string) (host.Trial, bool) {
	if at := view.VersionedPath(r.Layout.Binary, version); r.Facts.Programs[at].Version == version {
		return ParsingTrial(r, at)
	}
	t, possible := ParsingTrial(r, r.Layout.Binary)
	return t, possible && r.Facts.Etcd.Version == version
}

// ParsingTrial returns the first two stages. It has only etcd's variables, since others may be secrets.
func ParsingTrial(r *member.Reader, program string) (t host.Trial, possible bool) {
	conf := r.Facts.Files[r.Layout.Conf]
	if !conf.Exists || conf.Problem != "" {
		return t, false
	}
	t = AccessChecksOf(r).Required
	if _, isGranted := r.Directives().Grant(program); isGranted && len(t.Reads)+len(t.Writes) == 0 {
		t = host.Trial{} // the user may not be able to run it yet
	}
	t.Program = program
	start := r.Start()
	var variables []byte
	for _, e := range start.Env {
		key, isSetting := settings.OfVariable(e.Name)
		if isSetting && key != "config-file" && key != "discovery-password" || e.Name == unsupportedArch {
			variables = config.SetVariable(variables, e.Name, e.Value)
		}
	}
	if flags := settings.Flags(start.Args); start.Binary != "" {
		delete(flags, "config-file")
		for _, name := range slices.Sorted(maps.Keys(flags)) {
			t.Args = append(t.Args, config.RehearsedOptions([]string{"--" + name + "=" + flags[name]})...)
		}
	}
	var err error
	if r.Layout.Form == config.YAML {
		t.Env = config.Variables(variables)
		t.Config, _, err = config.Rehearsed(config.YAML, conf.Content)
	} else {
		_, t.Env, err = config.Rehearsed(config.Env, variables)
	}
	return t, err == nil
}

// unsupportedArch is the variable without which etcd 3.5 exits on some processors.
const unsupportedArch = "ETCD_UNSUPPORTED_ARCH"

// ServingTrial returns the last stage. It has the member's TLS files and shared settings, and none of
// its addresses, directories, logs and tuning. The second stage has checked those that it replaces.
func ServingTrial(r *member.Reader, program string) host.Trial {
	c, _ := r.Resolve() // the caller has checked that
	t := AccessChecksOf(r).Required
	t.Program, t.Serve = program, true
	const peer = "unix://localhost:2"
	client := "unix://localhost:1"
	if servesClientsWithTLS(c.Values) {
		client = "unixs://localhost:1"
	}
	values := settings.Values{}
	for name, value := range c.Values {
		k := settings.Lookup(name)
		kept := k.Class == settings.ClusterWide || k.Class == settings.PerMember && k.Type == settings.File
		if kept && !k.MayDiffer() && k.Type != settings.URLs && k.Variable() != "" {
			values[name] = value
		}
	}
	maps.Copy(values, settings.Values{
		"name": "trial", "data-dir": "data", "force-new-cluster": "true", "unsafe-no-fsync": "true",
		"listen-client-urls": client, "advertise-client-urls": client,
		"listen-peer-urls": peer, "initial-advertise-peer-urls": peer, "initial-cluster": "trial=" + peer,
		"heartbeat-interval": "10", "election-timeout": "100",
		"logger": "zap", // the default logger of etcd 3.4 does not print host.TrialServes
	})
	for _, name := range values.Names() {
		t.Env = append(t.Env, settings.Lookup(name).Variable()+"="+values[name])
	}
	for _, e := range r.Start().Env {
		if e.Name == unsupportedArch {
			t.Env = append(t.Env, e.Name+"="+e.Value)
		}
	}
	return t
}

// WhyNoServingTrial says why the last stage cannot run for a member, as far as that is known in advance.
func WhyNoServingTrial(r *member.Reader) string {
	c, _ := r.Resolve() // settings-readable reports the error
	for _, file := range slices.Sorted(slices.Values(filesReadAtStart(c.Values))) {
		if !path.IsAbs(file) {
			return "the settings name " + file + ", and a trial start cannot use a relative path"
		}
	}
	if r.Start().User == "" {
		return "the user of " + r.Layout.Unit + " is not known"
	}
	return ""
}

// A NextStart is a start of etcd that is to be tried.
type NextStart struct {
	Files            *member.Reader // as they will be
	Program, Version string         // of the binary
	Serve            bool           // include the last stage
	WithData         bool           // in it, start on a copy of the member's data
}

// DenialIn says which file the user of a trial may not use, or returns "".
func DenialIn(facts host.Facts) string {
	if len(facts.Trials) == 0 || facts.Trials[0].Status != host.TrialDenied {
		return ""
	}
	return guard.LastOutputLine(facts.Trials[0].Said)
}

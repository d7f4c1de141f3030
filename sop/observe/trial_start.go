package observe

import (
	"cmp"
	"context"
	"fmt"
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
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/plan"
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

// versionTrial is parsingTrial for a version of etcd that is installed, or kept beside that one.
func versionTrial(r *member.Reader, version string) (host.Trial, bool) {
	if at := view.VersionedPath(r.Layout.Binary, version); r.Facts.Programs[at].Version == version {
		return parsingTrial(r, at)
	}
	t, possible := parsingTrial(r, r.Layout.Binary)
	return t, possible && r.Facts.Etcd.Version == version
}

// parsingTrial returns the first two stages. It has only etcd's variables, since others may be secrets.
func parsingTrial(r *member.Reader, program string) (t host.Trial, possible bool) {
	conf := r.Facts.Files[r.Layout.Conf]
	if !conf.Exists || conf.Problem != "" {
		return t, false
	}
	t = accessChecksOf(r).required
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

// servingTrial returns the last stage. It has the member's TLS files and shared settings, and none of
// its addresses, directories, logs and tuning. The second stage has checked those that it replaces.
func servingTrial(r *member.Reader, program string) host.Trial {
	c, _ := r.Resolve() // the caller has checked that
	t := accessChecksOf(r).required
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

// whyNoServingTrial says why the last stage cannot run for a member, as far as that is known in advance.
func whyNoServingTrial(r *member.Reader) string {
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

// TryAccess runs the first stage, and looks up the prerequisites of a start. That is enough for a
// member that has started with the same files.
func (s *Observer) TryAccess(ctx context.Context, v view.View, r *member.Reader) (guard.TrialResult, error) {
	result, _, err := s.TryAccessAndVersion(ctx, v, r, "")
	return result, err
}

// TryAccessAndVersion is TryAccess, and asks for the version of a program in the same round trip.
func (s *Observer) TryAccessAndVersion(ctx context.Context, v view.View, r *member.Reader, program string) (guard.TrialResult, string, error) {
	needs, access := prerequisitesOf(r), accessChecksOf(r)
	q := needs.question()
	q.Etcd = program
	access.ask(&q)
	var facts host.Facts
	var err error
	if program != "" || len(q.Trials)+len(q.Sums)+len(q.Users)+len(q.Groups) > 0 {
		if facts, err = s.QueryHost(ctx, v, r.Host, q); err != nil {
			return guard.TrialResult{}, "", err
		}
	}
	version := facts.Etcd.Version
	if unknown := needs.unknownAccount(facts); unknown != "" {
		return guard.TrialResult{Fault: view.FaultPrerequisite, Found: unknown}, version, nil
	}
	if denial := denialIn(facts); denial != "" {
		return guard.TrialResult{Fault: view.FaultAccess, Found: denial}, version, nil
	}
	if obstacle := needs.obstacle(facts); obstacle != "" {
		return guard.TrialResult{Fault: view.FaultPrerequisite, Found: obstacle}, version, nil
	}
	t, unchecked := access.required, access.whyUnchecked(facts, health.DataNeedsRoot(v, r.Host))
	if t.Reads, t.Writes = nil, needs.dirsOfNewLogs(facts); len(t.Writes) > 0 && len(q.Trials) > 0 {
		facts, err = s.QueryHost(ctx, v, r.Host, host.Question{Trials: []host.Trial{t}})
		if denial := denialIn(facts); denial != "" {
			return guard.TrialResult{Fault: view.FaultPrerequisite, Found: "etcd cannot create the file in log-outputs: " + denial}, version, nil
		}
	}
	return guard.TrialResult{Unchecked: unchecked}, version, err
}

// denialIn says which file the user of a trial may not use, or returns "".
func denialIn(facts host.Facts) string {
	if len(facts.Trials) == 0 || facts.Trials[0].Status != host.TrialDenied {
		return ""
	}
	return guard.LastOutputLine(facts.Trials[0].Said)
}

// TryStart makes a trial start on a host. It leaves the prerequisites to TryAccess. The error is that of
// the host, and not of etcd.
func (s *Observer) TryStart(ctx context.Context, v view.View, n NextStart) (guard.TrialResult, error) {
	result, err := s.runStages(ctx, v, n)
	if err != nil || result.Fault != view.NoFault {
		return result, err
	}
	taken, err := s.findPortInUse(ctx, v, n.Files)
	return cmp.Or(taken, result), err
}

func (s *Observer) runStages(ctx context.Context, v view.View, n NextStart) (guard.TrialResult, error) {
	name := n.Files.Host
	t, possible := parsingTrial(n.Files, n.Program)
	if !possible {
		return guard.TrialResult{Unchecked: n.Files.Layout.Conf + " cannot be read"}, nil
	}
	tried, err := s.RunTrial(ctx, v, name, t)
	if result := guard.ParsingResult(n.Version, tried); err != nil || result != (guard.TrialResult{}) {
		return result, err
	}
	if !n.Serve { // etcd opens most files only after its data directory
		return s.findMissingFile(ctx, v, name, t.Reads)
	}
	if why := whyNoServingTrial(n.Files); why != "" {
		return guard.TrialResult{Unchecked: why}, nil
	}
	if len(accessChecksOf(n.Files).granted) > 0 {
		if access, err := s.TryAccess(ctx, v, n.Files); err != nil || access.Unchecked != "" {
			return access, err
		}
	}
	t = servingTrial(n.Files, n.Program)
	if !n.WithData {
		return s.tryServing(ctx, v, n, t)
	}
	in, withData := view.InstallationOn(v, name), t
	withData.DataDir, withData.WALDir = cmp.Or(in.NextDataDir, in.DataDir), in.NextWALDir
	first, err := s.tryServing(ctx, v, n, withData)
	if err != nil || first == (guard.TrialResult{}) {
		return first, err
	}
	if empty, err := s.tryServing(ctx, v, n, t); err != nil || empty.Fault != view.NoFault {
		return empty, err
	}
	if first.Fault == view.NoFault && !first.CopyIsDamaged {
		return first, nil
	}
	return s.tryServing(ctx, v, n, withData) // the member writes while its data is copied
}

func (s *Observer) findMissingFile(ctx context.Context, v view.View, name string, files []string) (guard.TrialResult, error) {
	in := view.InstallationOn(v, name)
	// These have their own diagnoses and repairs.
	files = slices.DeleteFunc(files, func(file string) bool { return file == in.CA || file == in.Cert || file == in.Key })
	facts, err := s.QueryHost(ctx, v, name, host.Question{Sums: files})
	for _, file := range files {
		if _, exists := facts.Sums[file]; err == nil && !exists {
			return guard.TrialResult{Fault: view.FaultServing, Found: "the settings name " + file + ", which does not exist"}, nil
		}
	}
	return guard.TrialResult{}, err
}

// RunTrial runs one trial on a host.
func (s *Observer) RunTrial(ctx context.Context, v view.View, name string, t host.Trial) (host.Tried, error) {
	h, err := s.HostConn(v.Spec(name))
	if err != nil {
		return host.Tried{}, err
	}
	timeout := s.Deadlines[plan.Inspecting]
	if t.Serve {
		timeout = s.Deadlines[plan.Starting] + host.TrialServeTimeout
	}
	ctx, stop := context.WithTimeout(ctx, timeout)
	defer stop()
	facts, err := h.Look(ctx, host.Question{Trials: []host.Trial{t}})
	if len(facts.Trials) == 0 {
		return host.Tried{}, cmp.Or(err, fmt.Errorf("%s has not run the trial start", name))
	}
	return facts.Trials[0], err
}

func (s *Observer) tryServing(ctx context.Context, v view.View, n NextStart, t host.Trial) (guard.TrialResult, error) {
	tried, err := s.RunTrial(ctx, v, n.Files.Host, t)
	if err != nil {
		return guard.TrialResult{}, err
	}
	return guard.ServingResult(n.Version, t.DataDir != "", tried), nil
}

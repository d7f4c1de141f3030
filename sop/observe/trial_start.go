package observe

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/observe/ask"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// TryAccess runs the first stage, and looks up the prerequisites of a start. That is enough for a
// member that has started with the same files.
func (s *Observer) TryAccess(ctx context.Context, v view.View, r *member.Reader) (guard.TrialResult, error) {
	result, _, err := s.TryAccessAndVersion(ctx, v, r, "")
	return result, err
}

// TryAccessAndVersion is TryAccess, and asks for the version of a program in the same round trip.
func (s *Observer) TryAccessAndVersion(ctx context.Context, v view.View, r *member.Reader, program string) (guard.TrialResult, string, error) {
	needs, access := ask.PrerequisitesOf(r), ask.AccessChecksOf(r)
	q := needs.Question()
	q.Etcd = program
	access.Ask(&q)
	var facts host.Facts
	var err error
	if program != "" || len(q.Trials)+len(q.Sums)+len(q.Users)+len(q.Groups) > 0 {
		if facts, err = s.QueryHost(ctx, v, r.Host, q); err != nil {
			return guard.TrialResult{}, "", err
		}
	}
	version := facts.Etcd.Version
	if unknown := needs.UnknownAccount(facts); unknown != "" {
		return guard.TrialResult{Fault: view.FaultPrerequisite, Found: unknown}, version, nil
	}
	if denial := ask.DenialIn(facts); denial != "" {
		return guard.TrialResult{Fault: view.FaultAccess, Found: denial}, version, nil
	}
	if obstacle := needs.Obstacle(facts); obstacle != "" {
		return guard.TrialResult{Fault: view.FaultPrerequisite, Found: obstacle}, version, nil
	}
	t, unchecked := access.Required, access.WhyUnchecked(facts, health.DataNeedsRoot(v, r.Host))
	if t.Reads, t.Writes = nil, needs.DirsOfNewLogs(facts); len(t.Writes) > 0 && len(q.Trials) > 0 {
		facts, err = s.QueryHost(ctx, v, r.Host, host.Question{Trials: []host.Trial{t}})
		if denial := ask.DenialIn(facts); denial != "" {
			return guard.TrialResult{Fault: view.FaultPrerequisite, Found: "etcd cannot create the file in log-outputs: " + denial}, version, nil
		}
	}
	return guard.TrialResult{Unchecked: unchecked}, version, err
}

// TryStart makes a trial start on a host. It leaves the prerequisites to TryAccess. The error is that of
// the host, and not of etcd.
func (s *Observer) TryStart(ctx context.Context, v view.View, n ask.NextStart) (guard.TrialResult, error) {
	result, err := s.runStages(ctx, v, n)
	if err != nil || result.Fault != view.NoFault {
		return result, err
	}
	taken, err := s.findPortInUse(ctx, v, n.Files)
	return cmp.Or(taken, result), err
}

func (s *Observer) runStages(ctx context.Context, v view.View, n ask.NextStart) (guard.TrialResult, error) {
	name := n.Files.Host
	t, possible := ask.ParsingTrial(n.Files, n.Program)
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
	if why := ask.WhyNoServingTrial(n.Files); why != "" {
		return guard.TrialResult{Unchecked: why}, nil
	}
	if len(ask.AccessChecksOf(n.Files).Granted) > 0 {
		if access, err := s.TryAccess(ctx, v, n.Files); err != nil || access.Unchecked != "" {
			return access, err
		}
	}
	t = ask.ServingTrial(n.Files, n.Program)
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

func (s *Observer) tryServing(ctx context.Context, v view.View, n ask.NextStart, t host.Trial) (guard.TrialResult, error) {
	tried, err := s.RunTrial(ctx, v, n.Files.Host, t)
	if err != nil {
		return guard.TrialResult{}, err
	}
	return guard.ServingResult(n.Version, t.DataDir != "", tried), nil
}

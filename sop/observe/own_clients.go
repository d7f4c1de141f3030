package observe

import (
	"context"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/servicelog"
	"github.com/etcdrill/etcdrill/internal/version"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/clients"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/probe"
	"github.com/etcdrill/etcdrill/sop/observe/ask"
	"github.com/etcdrill/etcdrill/sop/view"
)

// RepeatWithPatronictl repeats the probes of Patronis with their own client, which takes a second or two
// each. It leaves out the probes that have failed, and the hosts that cannot run patronictl.
func (s *Observer) RepeatWithPatronictl(ctx context.Context, v view.View, probes []view.ClientProbe) []view.ClientProbe {
	byHost := map[string][]view.ClientProbe{}
	var hosts []string
	for _, p := range probes {
		if !MayRepeatWithPatronictl(v, p) {
			continue
		}
		if byHost[p.Host] == nil {
			hosts = append(hosts, p.Host)
		}
		byHost[p.Host] = append(byHost[p.Host], p)
	}
	results := make([][]view.ClientProbe, len(hosts))
	s.ForEachHost(ctx, len(hosts), func(i int) {
		for _, p := range byHost[hosts[i]] {
			if own, ran := s.runPatronictl(ctx, v, p); ran {
				results[i] = append(results[i], own)
			}
		}
	}, func(int) {})
	return slices.Concat(results...)
}

// MayRepeatWithPatronictl reports whether Patroni's own client could show more than a probe has.
func MayRepeatWithPatronictl(v view.View, p view.ClientProbe) bool {
	if p.Kind != clients.Patroni || p.Idle {
		return false
	}
	if p.Outcome == probe.NotChecked { // sshd may forbid forwarding
		return v.Linear && view.MemberStateOn(v, p.MemberHost).Alive && p.Link != probe.LinkFails
	}
	return p.Outcome == probe.Accepted
}

func (s *Observer) runPatronictl(ctx context.Context, v view.View, p view.ClientProbe) (own view.ClientProbe, ran bool) {
	h := v.HostOrZero(p.Host)
	instances := h.PatroniInstances()
	at := slices.IndexFunc(instances, func(i clients.PatroniInstance) bool { return i.Path == p.File })
	if at < 0 {
		return p, false
	}
	trial, isPossible := instances[at].PatronictlTrial(h.Facts, p.Endpoint)
	if !isPossible {
		return p, false
	}
	result, ran := probe.PatronictlResult(s.runTrial(ctx, v, p.Host, trial), p.Outcome)
	secrets := servicelog.SecretsIn(instances[at].ConfigurationText(h.Facts))
	p.ByPatronictl = true
	p.Outcome, p.Stage, p.Link = result.Outcome, result.Stage, result.Link
	p.Reason = servicelog.Mask(result.Reason, secrets...)
	return p, ran
}

func (s *Observer) runTrial(ctx context.Context, v view.View, name string, t host.Trial) host.Tried {
	facts, err := s.QueryHost(ctx, v, name, host.Question{Trials: []host.Trial{t}})
	if err != nil || len(facts.Trials) != 1 {
		return host.Tried{Status: host.TrialImpossible}
	}
	return facts.Trials[0]
}

// ReadPatroniVersions adds HostView.InstalledPatronis if etcd lists its members only after a login. What counts
// is the version that starts next, and a Patroni that cannot list the members never gets to report its own.
func (s *Observer) ReadPatroniVersions(ctx context.Context, v view.View) view.View {
	needsLogin := func(l view.Look) bool { return version.Etcd(l.Version).IsKnownToHave(version.ListsMembersAfterLogin) }
	if isEnabled, _ := v.AuthEnabled(); !isEnabled || !v.Linear || !slices.ContainsFunc(v.Looks, needsLogin) {
		return v
	}
	hosts := slices.Clone(v.Hosts)
	s.ForEachHost(ctx, len(hosts), func(n int) {
		versions := map[string]string{}
		for _, i := range hosts[n].PatroniInstances() {
			if hosts[n].Reachable() && i.Unreadable == nil && !ask.IsIdle(hosts[n], i.Client) {
				versions[i.Path] = s.installedVersion(ctx, v, hosts[n], i)
			}
		}
		hosts[n].InstalledPatronis = versions
	}, func(int) {})
	v.Hosts = hosts
	return v
}

// installedVersion takes the running version if that is new enough, or if the host cannot say more.
func (s *Observer) installedVersion(ctx context.Context, v view.View, h view.HostView, i clients.PatroniInstance) string {
	running, _ := view.InstanceStatus(v, h, i) // without an answer, it has no version
	if running.LogsIn() {
		return running.Version
	}
	tried := s.runTrial(ctx, v, h.Name, i.VersionTrial(h.Facts))
	if installed, isVersion := version.Parse(strings.TrimSpace(tried.Said)); isVersion && tried.Status == 0 {
		return installed.String()
	}
	return running.Version
}

// A TLSStrictness says whether the Patronis on a host verify certificates by OpenSSL's strict rules.
type TLSStrictness int

// The values of TLSStrictness, from the least strict.
const (
	TLSLenient TLSStrictness = iota
	TLSUnknown
	TLSStrict
)

// ReadTLSStrictness asks the Python of some Patronis, which are given by host. The strictest one counts.
func (s *Observer) ReadTLSStrictness(ctx context.Context, v view.View, hosts []string,
	instances map[string][]clients.PatroniInstance) []TLSStrictness {
	all := make([]TLSStrictness, len(hosts))
	s.ForEachHost(ctx, len(hosts), func(n int) {
		for _, i := range instances[hosts[n]] {
			trial := i.StrictTLSTrial(v.HostOrZero(hosts[n]).Facts)
			switch isStrict, isKnown := clients.IsStrictTLS(s.runTrial(ctx, v, hosts[n], trial)); {
			case !isKnown:
				all[n] = max(all[n], TLSUnknown)
			case isStrict:
				all[n] = TLSStrict
			}
		}
	}, func(n int) { all[n] = TLSUnknown })
	return all
}

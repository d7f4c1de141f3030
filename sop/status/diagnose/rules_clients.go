package diagnose

import (
	"slices"
	"strings"
	"sync"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/engine"
	"github.com/etcdrill/etcdrill/sop/internal/health/census"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/status/diagnose/clientadvice"
	"github.com/etcdrill/etcdrill/sop/status/predict"
	"github.com/etcdrill/etcdrill/sop/view"
)

// clientRules are about the files and programs that list the members.
func clientRules() []Rule {
	return []Rule{
		{ID: "update-pending", Severity: advice.SeverityWarning, explains: []string{safeguard.ReferencesReachable, safeguard.ReferencesEditable}, detect: updatesPending,
			isUnfinishedChange: true,
			Cause: advice.KnownCause("The members were changed while this host could not be updated, " +
				"so its files list the old ones.")},
		{ID: "endpoints-outdated", Severity: advice.SeverityWarning, detect: endpointsOutdated,
			Cause: advice.KnownCause("A file lists endpoints that differ from the cluster's voters.")},
		{ID: "endpoints-without-member", Severity: advice.SeverityWarning, detect: listsWithoutMember,
			Cause: advice.KnownCause("A client's file lists no current member, and no proxy that is known to lead " +
				"to one. Unless it uses another cluster, the client cannot reach etcd after its next start.")},
		{ID: "addresses-outdated", Severity: advice.SeverityWarning, detect: outdatedAddresses,
			Cause: advice.KnownCause("A host has a new address, and a setting of Patroni, " +
				"PostgreSQL or vip-manager still has the old one.")},
		{ID: "former-host-unreachable", Severity: advice.SeverityInfo, detect: findingsOfNotes(view.UnreachableFormerHosts, ""),
			Cause: advice.KnownCause("The host of a removed member had Patroni or another client, " +
				"and its files cannot be checked.")},
		{ID: "host-unreachable", Severity: advice.SeverityWarning, explains: []string{safeguard.ReferencesReachable, safeguard.Reachable}, detect: hostsUnreachable,
			Cause: advice.KnownCause("SSH, sudo or a program on the host fails, " +
				"so its files cannot be checked or updated.")},
		{ID: "vip-duplicate", Severity: advice.SeverityError, detect: duplicateVIPs,
			Cause: advice.KnownCause("A host has not released the virtual IP, " +
				"so connections can reach the wrong instance.")},
		{ID: "vip-misplaced", Severity: advice.SeverityWarning, detect: vipsMisplaced,
			Cause: advice.KnownCause("The virtual IP does not follow the PostgreSQL leader.")},
		{ID: "endpoints-overridden", Severity: advice.SeverityInfo, detect: findingsOfNotes(step.DescribeOverrides, ""),
			Cause: advice.KnownCause("A variable or an option overrides the endpoints in a client's file, " +
				"so that file is not updated.")},
	}
}

// findingsOfNotes makes a finding of each note, for failures of a running cluster that no command repairs.
func findingsOfNotes(notes func(view.View) []advice.Note, manual string) func(view.View) []advice.Finding {
	return func(v view.View) (all []advice.Finding) {
		if !v.Exists() {
			return nil
		}
		for _, n := range plan.WriteNotes(v, notes(v)...) {
			f := advice.FindingOf(n)
			f.Instruct(manual)
			all = append(all, f)
		}
		return all
	}
}

// listsWithoutMember adds etcdctl's environment on the members to the files of other clients. reloadConfig
// leaves it alone if it lists no member, because it may then be meant for another cluster.
func listsWithoutMember(v view.View) []advice.Finding {
	var all []advice.Finding
	site := sync.OnceValue(func() clientadvice.SiteClients { return clientadvice.ClientsOf(v) })
	for _, f := range step.ListsWithoutMember(v) {
		c := site().WithFile(f.Host, f.Client.File)
		if c.Results.IsLockedOut(v) || hasWrongEndpoints(v, f.Host, f.Client.File) {
			continue // that is an outage, which another rule reports
		}
		if c.WorksThroughUncheckedProxy() {
			f.Severity = advice.SeverityInfo
			f.Instruct("Patroni has its key in this etcd, so its proxy works.")
		}
		all = append(all, f)
	}
	for _, r := range census.MembersWhere(v, census.Member.IsConsistent) {
		file := v.HostOrZero(r.Host).Facts.Files[config.EnvPath]
		env, _ := config.ParseClientEnv(file.Content) // one that cannot be read lists nothing
		isOfOtherMember := plan.LeavesLoginFiles(v, r.Host)
		if len(env.Endpoints) == 0 || isOfOtherMember || census.NamesCluster(v, r.Host, env.Endpoints) {
			continue
		}
		if !config.MeetsCluster(env.Endpoints, plan.OtherClusterURLs(v)) {
			all = append(all, advice.Finding{
				Host:     r.Host,
				Severity: advice.SeverityInfo,
				Message: config.EnvPath + " on " + r.Host + " lists no current member, only " +
					strings.Join(env.Endpoints, ", "),
				Advice: advice.Steps{advice.Do(advice.Run(advice.TargetClientEnv).With(advice.FlagInstall)).OnlyIf("etcdctl there is meant to use this cluster")},
			})
		}
	}
	return all
}

func vipsMisplaced(v view.View) []advice.Finding {
	all := findingsOfNotes(step.VIPManagerProblems, "Check the state and the log of vip-manager's unit on that host.")(v)
	for i, f := range all {
		h := v.HostOrZero(f.Parts[0].Host)
		if c := (clientadvice.SiteClient{Client: plan.VIPManagerClient(h), Host: h}); c.Unit != "" {
			all[i].Advise(advice.Do(c.Systemctl("restart")).Afterwards())
			all[i].CausedBy = []advice.Program{{Host: h.Name, Client: c.Subject().Name}}
		}
	}
	misplaced := slices.DeleteFunc(step.MisplacedVIPs(v), isDuplicateVIP)
	if len(misplaced) == 0 || !v.Exists() {
		return all
	}
	f := advice.FindingOf(describeVIPs(misplaced)...)
	f.Errors = misplaced
	f.Recommend(step.SkippingClients(v, advice.Run(advice.TargetReloadConfig).With(advice.FlagVIPs), ""))
	for _, pg := range v.Wanted.Postgres {
		isMisplaced := step.VIPOf(v, pg.Host) != "" && step.VIPHealthy(pg.Host, pg.Cluster)(v) != nil
		if isMisplaced && !slices.Contains(f.PostgresClusters, pg.Cluster) {
			f.PostgresClusters = append(f.PostgresClusters, pg.Cluster)
		}
	}
	var stopped []string
	for _, h := range v.Hosts {
		if ip := step.VIPOf(v, h.Name); v.HasAddress(h.Name, ip) && !v.UnitRuns(h.Name, plan.VIPManagerClient(h).Unit) {
			stopped = append(stopped, h.Name)
		}
	}
	if len(stopped) > 0 {
		f.Instruct("Start vip-manager on " + strings.Join(stopped, ", ") + ": nothing else removes the VIP there.")
		f.Advise(f.Remedy().Afterwards())
	}
	return append(all, f)
}

// removeIfGone advises to take a host that does not answer out of the inventory, and names the risk.
func removeIfGone(v view.View) string {
	return "If it is permanently gone, remove it from " + v.Inventory.Path + ". " +
		"The host may still be running: etcdrill then no longer stops its etcd or updates its clients, which can lose access to etcd"
}

func updatesPending(v view.View) (all []advice.Finding) {
	for _, h := range engine.PendingUpdates(v) {
		f := advice.Finding{Host: h, Message: "an update of the endpoint lists on " + h + " is pending"}
		switch {
		case !v.HostOrZero(h).Reachable():
			f.Message += ", and it cannot be reached: " + unreachableBecause(v, h)
			f.AddText(advice.Say("Bring the host back, and run %s. ", advice.ReloadConfig()).Add(removeIfGone(v) + "."))
		case engine.NeedsManualEdit(v, h):
			f.Instruct("Edit the list by hand. The voters are " + strings.Join(v.VoterURLs(), ",") + ".")
			for _, s := range step.UpdateEndpoints(v, plan.EndpointChange{}).Needs {
				if r := predict.FirstRefusal(v, []plan.Safeguard{s}, nil); r != nil && r.Host == h && s.Name == safeguard.ReferencesEditable {
					f.Message += ": " + r.Found
				}
			}
		default:
			f.Recommend(step.ReloadAdvice(v)...)
		}
		all = append(all, f)
	}
	return all
}

// An outdatedFile is a file on a host that reloadConfig would change, or a client that has
// not read its file since.
type outdatedFile struct {
	host, why string
	unused    bool // it is a member's initial-cluster, which etcd ignores while it has data
}

// findOutdatedFiles leaves out the configuration of a member that is down: its failure has
// another cause.
func findOutdatedFiles(v view.View) (all []outdatedFile) {
	for _, step := range step.UpdateEndpoints(v, plan.EndpointChange{ReloadsPatroni: true}).Steps() {
		if step.ID == plan.StepRollBackVIPManager || step.ID == plan.StepRestartAfterRollback { // these judge the VIP, not the file
			continue
		}
		if step.ID == plan.StepDaemonReload { // any edit of the unit makes it due
			continue
		}
		if h, ok := v.Host(step.Host); !ok || !h.Reachable() || step.Act == nil {
			continue
		}
		err := step.Until(v)
		isInvalid := step.ID == plan.StepRefreshConfig && view.InstallationOn(v, step.Host).Problem != nil // another rule reports that
		if err == nil || plan.IsHiddenError(err) || isInvalid {
			continue
		}
		f := outdatedFile{host: step.Host, why: err.Error(), unused: step.ID == plan.StepRefreshConfig}
		if a, ok := step.Act.(plan.Refresh); ok && f.unused {
			if !view.MemberStateOn(v, f.host).Alive || listsWantedPeers(v, f.host, a) {
				continue
			}
		}
		all = append(all, f)
	}
	return all
}

// listsWantedPeers reports whether a refresh would change only initial-cluster-state, which most tools leave at new.
func listsWantedPeers(v view.View, host string, a plan.Refresh) bool {
	conf, _ := view.InstallationOn(v, host).Configured()
	wanted := plan.WantedPeers(a, v)
	isMissing := func(p config.Peer) bool { return !slices.Contains(conf.Initial, p) }
	return len(conf.Initial) == len(wanted) && !slices.ContainsFunc(wanted, isMissing)
}

func endpointsOutdated(v view.View) (all []advice.Finding) {
	// The lists are right only once the members are.
	if !v.Linear || len(strayMembers(v)) > 0 || slices.ContainsFunc(v.MemberStates(), func(s view.MemberState) bool { return s.HasWrongPeerURL(v) }) {
		return nil
	}
	var used []advice.Note
	var unused, hosts []string
	for _, f := range findOutdatedFiles(v) {
		switch {
		case slices.Contains(engine.PendingUpdates(v), f.host):
		case f.unused:
			unused = append(unused, f.why)
		default:
			used = append(used, advice.Note{Host: f.host, Details: f.why})
			hosts = append(hosts, f.host)
		}
	}
	switch hosts = slices.Compact(hosts); {
	case len(hosts) > 0:
		f := advice.FindingOf(slices.CompactFunc(used, advice.Note.SaysTheSame)...)
		if len(hosts) == 1 {
			f.Host = hosts[0]
		}
		f.Recommend(step.ReloadAdvice(v)...)
		return []advice.Finding{f}
	case len(unused) > 0:
		return []advice.Finding{{Severity: advice.SeverityInfo,
			Message: strings.Join(unused, "; ") + "; etcd reads this only if its data directory is empty",
			Advice:  advice.Steps{advice.Do(step.ReloadAdvice(v)...)}}}
	}
	return nil
}

func hostsUnreachable(v view.View) (all []advice.Finding) {
	for _, h := range v.Hosts {
		if h.Reachable() {
			continue
		}
		_, wanted := v.Wanted.Host(h.Name)
		isMemberDown := wanted && v.Exists() && !view.MemberStateOn(v, h.Name).Alive
		hasOwnRule := isMemberDown || plan.IsFormerHost(v, h.Name) || slices.Contains(engine.PendingUpdates(v), h.Name)
		if !hasOwnRule {
			state := " cannot be reached: "
			if h.RefusesAccess() {
				state = " is up, but was not inspected: "
			}
			f := advice.Finding{Host: h.Name, Message: h.Name + state + unreachableBecause(v, h.Name)}
			ifDown := "repair SSH access to the host. " + removeIfGone(v)
			if mayBeInPlannedOutage(v) {
				ifDown = "switch the host on if it is off for the planned outage, and otherwise check SSH"
			}
			f.Advise(advice.Say("To go on, " + view.AccessAdvice(h, ifDown) + "."))
			all = append(all, f)
		}
	}
	return all
}

func hasWrongEndpoints(v view.View, name, file string) bool {
	return slices.ContainsFunc(clientadvice.PatronisWithWrongEndpoints(v), func(r census.Instance) bool {
		return r.Host == name && r.Config.Path == file
	})
}

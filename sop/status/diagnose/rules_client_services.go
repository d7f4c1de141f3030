package diagnose

import (
	"cmp"
	"slices"

	"github.com/etcdrill/etcdrill/internal/servicelog"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/facts"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/health/census"
	"github.com/etcdrill/etcdrill/sop/internal/health/service"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/activity"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/clients"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/probe"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/status/diagnose/clientadvice"
	"github.com/etcdrill/etcdrill/sop/view"
)

// notStreaming is a trouble of PostgreSQL that etcd has no part in, so it is only a note.
const notStreaming = "has a replica that receives no WAL"

// troubledClients uses only what every status observes, so a healthy cluster is asked nothing more.
func troubledClients(v view.View, hosts ...view.HostView) (all []clientadvice.TroubledClient) {
	if !v.Linear {
		return nil
	}
	inconsistent := append(clientadvice.InstancesWith(v, census.NotListening, census.NoKey), clientadvice.PatronisWithWrongEndpoints(v)...)
	for _, h := range hosts {
		for _, c := range clientadvice.StartedClients(h) {
			t, mayUseCluster := checkClient(v, h, c)
			hasFailedProbe := slices.ContainsFunc(v.ClientProbes(), func(p view.ClientProbe) bool {
				return p.Host == h.Name && p.File == c.Path && (p.Outcome == probe.Rejected || p.Outcome == probe.Unreachable)
			})
			isIdle := t.IsDisabled && !t.Runs() && !t.HasExited()
			isBlockedForRepair := view.FenceOf(h, c.Unit).Stopped && !t.Runs()
			seemsToFail := mayUseCluster && !isIdle && !isBlockedForRepair && (t.Trouble != "" || hasFailedProbe)
			t.IsInconsistent = slices.ContainsFunc(inconsistent, func(r census.Instance) bool {
				return r.Host == h.Name && r.Config.Client == c
			})
			if seemsToFail || t.IsInconsistent {
				all = append(all, t)
			}
		}
	}
	return all
}

func checkClient(v view.View, h view.HostView, c clients.Client) (t clientadvice.TroubledClient, mayUseCluster bool) {
	q := host.Service{Name: cmp.Or(c.Unit, c.Path), Unit: c.Unit, PID: c.MainPID(h.Facts), Logs: c.LogFiles(h.Facts)}
	t = clientadvice.TroubledClient{Client: c, Proof: servicelog.Error, IsDisabled: h.Facts.Units[c.Unit].Enabled == "disabled"}
	if c.Kind == clients.Patroni {
		i := c.Patroni(h.Facts)
		q.Dirs, t.Prefix, mayUseCluster = []string{i.DataDir}, i.Prefix, plan.InstanceMayUseCluster(v, h, i)
		t.Trouble, t.Proof = patroniTrouble(v, h, i)
	} else {
		pg, _ := v.Wanted.PostgresOn(h.Name)
		access, isAssumed := facts.ClientAccess(v, h, c)
		mayUseCluster = isAssumed || len(access.Endpoints) == 0 || census.NamesCluster(v, h.Name, access.Endpoints) ||
			h.IsBehindProxy(c.Path)
		t.WrongSetting = census.TriggerDifference(v, h, c)
		if t.WrongSetting != "" || (c == plan.VIPManagerClient(h) && step.VIPHealthy(h.Name, pg.Cluster)(v) != nil) {
			t.Trouble = "may not keep the VIP on the leader"
		}
		if t.Trouble == "" && c == plan.VIPManagerClient(h) && wasEditedByHand(v, h) {
			t.Trouble = "runs with its earlier settings" // that counts only if it logs errors
		}
	}
	t.Service = service.On(h.Name, h.Facts, c.Kind.Title(), q)
	t.Configuration = c.ConfigurationText(h.Facts)
	t.QuotesReplication = t.Trouble == notStreaming
	switch {
	case t.IsSuspended():
		t.Trouble = "is suspended"
	case t.HasExited():
		t.Trouble = "has failed"
	case t.Trouble != "" && t.ExitsRepeatedly():
		t.Trouble = "exits after each start"
	}
	if t.Trouble != "" && c.Kind != clients.Patroni {
		t.WrongSetting = cmp.Or(invalidVIPFile(h, c), t.WrongSetting)
	}
	return t, mayUseCluster
}

// wasEditedByHand reports whether vip-manager's file has changed since its start, and not by a run of etcdrill.
func wasEditedByHand(v view.View, h view.HostView) bool {
	pid := h.Facts.Units[plan.VIPManagerClient(h).Unit].PID
	isOfProcess := func(e view.VIPEdit) bool { return e.PID == pid && e.BootID == h.Facts.BootID }
	return plan.VIPFileChangedExternally(h) && !slices.ContainsFunc(v.Admin.Clients.VIP[h.Name], isOfProcess)
}

// invalidVIPFile says why a vip-manager that does not run cannot read its file. It logs nothing about that.
func invalidVIPFile(h view.HostView, c clients.Client) string {
	file := h.Facts.Files[c.Path]
	_, err := config.ParseVIPManager(file.Content)
	if err == nil || !file.Exists || file.Problem != "" || h.RunsClient(c) {
		return ""
	}
	return servicelog.Mask(c.Path+" on "+h.Name+": "+err.Error(), servicelog.SecretsIn(string(file.Content))...)
}

func patroniTrouble(v view.View, h view.HostView, i clients.PatroniInstance) (trouble string, proof servicelog.Level) {
	state := v.InstanceState(h, i)
	// A start or a copy that fails again and again looks like one that has just begun, apart from the errors in the log.
	mayFailRepeatedly := state.Activity == activity.WithoutData || state.Activity == activity.TakingBaseBackup
	isAtWork := isUnderWay(state) && state.Activity != activity.Stopped && state.Lasted > 0
	switch m, err := view.InstanceStatus(v, h, i); {
	case isAtWork:
	case err != nil:
		return "does not answer", servicelog.Error
	case state.Activity == activity.Failed, mayFailRepeatedly && !m.Paused:
		return "reports the state " + m.State, servicelog.Error
	case !state.IsConfirmed && !m.Paused:
		return "reports the state " + m.State, servicelog.Fatal
	case m.Unlocked && m.Paused && clientadvice.ReportedLoss(h, m, clientadvice.AccessNotChecked) == "":
		return "sees no leader key", servicelog.Fatal // the pause explains that, whatever it logged while etcd was down
	case m.Unlocked:
		return "sees no leader key", servicelog.Error
	case clientadvice.ReportedLoss(h, m, clientadvice.AccessNotChecked) != "":
		return clientadvice.ReportedLoss(h, m, clientadvice.AccessNotChecked), servicelog.Error
	case state.IsConfirmed && state.Activity == activity.Replica && m.ReportsReplication() && m.Replication == "":
		return notStreaming, servicelog.Fatal
	}
	return "", servicelog.Error
}

// troubledClientsOf returns a finding's client, or all those on its host if it names none.
func troubledClientsOf(v view.View, f advice.Finding) []clientadvice.TroubledClient {
	return slices.DeleteFunc(troubledClients(v, v.HostOrZero(f.Host)), func(c clientadvice.TroubledClient) bool {
		return f.Client.File != "" && f.Client.File != c.Client.Path
	})
}

// causeOnClientsHost returns the cause that the evidence about a finding's client states, or "".
func causeOnClientsHost(v view.View, f advice.Finding) string {
	for _, c := range troubledClientsOf(v, f) {
		if cause := c.Cause().Cause; cause != "" {
			return cause
		}
		if c.LogsErrors() {
			return "The likely cause is the error that " + c.Program + " has logged."
		}
	}
	return ""
}

func clientEvidence(v view.View, f advice.Finding) (seen []advice.Note) {
	for _, c := range troubledClientsOf(v, f) {
		seen = append(seen, c.Evidence()...)
		if c.IsInconsistent && len(c.Quotes()) == 0 {
			seen = append(seen, c.LastLines()...)
		}
	}
	return seen
}

// clientWarnings is the evidence about the clients on some hosts that log nothing worse than a warning.
// The others get a finding of their own.
func clientWarnings(v view.View, hosts []string) (seen []advice.Note) {
	for _, c := range troubledClients(v, v.Hosts...) {
		quotes := c.Quotes()
		onlyWarns := len(quotes) > 0 && quotes[0].Level == servicelog.Warning && len(c.Symptoms()) == 0
		if onlyWarns && slices.Contains(hosts, c.Host) {
			seen = append(seen, c.Evidence()...)
		}
	}
	return seen
}

// failingClientRule covers the failures of clients that have no rule of their own.
func failingClientRule() Rule {
	return Rule{ID: "client-fails", Severity: advice.SeverityError,
		meaning: "Patroni or vip-manager has exited, is suspended, or does not work and logs errors. " +
			"As a note, it also names a vip-manager that still runs with earlier TLS files.",
		Cause: advice.UnknownCause()}
}

// unexplainedClientFailures reports each client whose host shows a failure, unless a diagnosis has that evidence.
func unexplainedClientFailures(v view.View, known []Diagnosed) (all []advice.Finding) {
	for _, c := range troubledClients(v, v.Hosts...) {
		evidence := c.Evidence()
		if c.WrongSetting != "" {
			evidence = append(evidence, advice.SeenOn(c.Host, c.WrongSetting)...)
		}
		isProven := c.Cause().Cause != "" || c.HasExited() || c.ExitsRepeatedly() || c.LogsErrors() || c.WrongSetting != ""
		isShown := func(d Diagnosed) bool {
			return d.Severity != advice.SeverityInfo && slices.ContainsFunc(d.Evidence, evidence[0].SaysTheSame)
		}
		if c.Trouble == "" || !isProven || len(evidence) == 0 || slices.ContainsFunc(known, isShown) {
			continue
		}
		f := clientadvice.ClientsOf(v).FailureFinding(c)
		f.Evidence = evidence
		if c.HasExited() && c.IsDisabled {
			f.Severity = advice.SeverityInfo
		}
		if c.Trouble == notStreaming { // the text of a note has only its message
			f.Severity = advice.SeverityInfo
			f.Message += "; " + evidence[0].Details
		}
		all = append(all, withoutCommandsIfNote(f))
	}
	return append(all, clientadvice.UnloadedTLSFiles(v, all)...)
}

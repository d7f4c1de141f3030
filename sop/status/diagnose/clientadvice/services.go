package clientadvice

import (
	"slices"

	"github.com/etcdrill/etcdrill/internal/servicelog"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/health/service"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/clients"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A TroubledClient is a Patroni or a vip-manager that seems to fail while etcd serves.
type TroubledClient struct {
	service.Service
	Client clients.Client
	Prefix string // of a Patroni's keys
	// Trouble says how it seems to fail. It is empty if only a probe has failed, which has its own rules.
	Trouble string
	// Proof is the level of a logged error that makes the trouble a failure, and not a passing state.
	Proof          servicelog.Level
	IsDisabled     bool
	IsInconsistent bool // by its row in the census
	// WrongSetting is a setting that may explain the trouble; empty if none was found.
	WrongSetting string
}

// StartedClients returns the clients that have a unit or a process, even if their file is missing.
func StartedClients(h view.HostView) (all []clients.Client) {
	for _, c := range h.FoundClients {
		if c.Kind != clients.Other && (c.Unit != "" || c.PID != 0) && h.Reachable() {
			all = append(all, c)
		}
	}
	for _, c := range []clients.Client{clients.Usual(clients.Patroni), clients.Usual(clients.VIPManager)} {
		isFound := slices.ContainsFunc(all, func(o clients.Client) bool { return o.Unit == c.Unit })
		hasFailed := h.Facts.Units[c.Unit].Active == "failed" && !c.IsOnlyInstalled(h.Facts)
		if !isFound && h.Reachable() && hasFailed {
			all = append(all, c)
		}
	}
	return all
}

// LogsErrors reports whether the client's log proves its trouble.
func (c TroubledClient) LogsErrors() bool {
	quotes := c.Quotes()
	return len(quotes) > 0 && quotes[0].Level >= c.Proof
}

// FailureFinding is the finding for a client whose service fails.
func (s SiteClients) FailureFinding(t TroubledClient) advice.Finding {
	c := s.WithFile(t.Host, t.Client.Path)
	f := advice.Finding{Host: t.Host, Client: c.Subject(), Message: t.String() + " " + t.Trouble}
	access := AccessByFile(s.view)[ClientFile{t.Host, c.Path}]
	hasOtherCause := access == AccessFails || t.WrongSetting != "" || t.Cause().Cause != ""
	isRunningVIPManager := c.Kind == clients.VIPManager && t.Runs()
	waitsForEtcd := t.Runs() && c.Row.Answer.IsAbsent() && access == accessWorks
	if (isRunningVIPManager || waitsForEtcd) && !hasOtherCause && s.explainByUnloadedFile(&f, c) {
		return f
	}
	switch {
	case t.WrongSetting != "":
		f.Cause = advice.KnownCause("The likely cause is the fault in its file.")
		f.Instruct("Correct that file.")
	case t.LogsErrors():
		f.Instruct(t.RemoveCause())
	case t.HasExited() && t.HasLogs() && len(t.Quotes()) == 0:
		f.Instruct("Check its settings, such as the names of files and network interfaces.")
	}
	ExplainBy(&f, t.Cause())
	switch {
	case t.HasExited() && !t.HasLogs() && t.Cause().Cause == "": // only root may be able to read them
		f.Recommend(advice.StatusAsRoot())
		s.RestartOf(c).Offer(&f, "you have removed the cause of its exit")
	case t.IsSuspended():
	case t.HasExited(), c.Kind != clients.Patroni:
		s.RestartOf(c).follow(&f)
	default:
		s.RestartOf(c).Offer(&f, "Patroni does not recover by itself after that")
	}
	return f
}

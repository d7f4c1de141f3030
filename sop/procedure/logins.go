package procedure

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/internal/version"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/logins"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/clients"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/dcs"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/plan/show"
	"github.com/etcdrill/etcdrill/sop/view"
)

// SetUpLogins returns the stage that lets etcdctl log in on some hosts.
func SetUpLogins(v view.View, hosts []string) plan.Stage {
	var steps []plan.Step
	for _, h := range hosts {
		steps = append(steps, step.SetUpLogin(v, h)...)
	}
	return Stage("set up etcdctl's login", step.InParallel(steps)...)
}

// UnknownClients returns that safeguard. It waits a moment, because a command such as etcdctl ends by itself.
func UnknownClients(v view.View, holds plan.Condition) plan.Safeguard {
	s := plan.Waivable(plan.Check(safeguard.UnknownClients, holds))
	s.WaitsUpTo = plan.Looking
	for _, m := range v.LivingVoters() {
		s.OtherHosts = append(s.OtherHosts, v.HostOf(m))
	}
	return s
}

// endsPatronisPassword reports whether a step changes a password that a Patroni has.
func endsPatronisPassword(v view.View, s plan.Step) bool {
	login, _ := plan.EffectOf[plan.ChangesLogin](s.Act, v)
	isPatroni := func(c plan.ClientCredentials) bool { return c.Client.Kind == clients.Patroni }
	return login.ReplacesPassword && slices.ContainsFunc(plan.AccountOf(v, login.User).Clients, isPatroni)
}

// PatronisLogIn requires that every Patroni with a user is compatible with an etcd release.
// With authentication enabled, etcd 3.5.28 and later return the member list only to
// authenticated clients. With authentication disabled, etcd 3.6 and later report that with a
// different message, and an older Patroni does not start (patroni#3573, patroni#3525). There
// is one safeguard per host, so that each can be waived separately.
func PatronisLogIn(v view.View, all []plan.ClientCredentials, with version.Version, authEnabled bool) []plan.Safeguard {
	needsLogin := authEnabled && with.Has(version.ListsMembersAfterLogin)
	if !needsLogin && !with.Has(version.RewordsAuthNotEnabled) {
		return nil
	}
	listsOnlyToRoot := func(l view.Look) bool { return version.Etcd(l.Version).IsKnownToHave(version.ListsMembersOnlyToRoot) }
	if authEnabled && slices.ContainsFunc(v.Looks, listsOnlyToRoot) {
		return nil // no Patroni can start, and so show its version, until etcd has another release
	}
	var needs []plan.Safeguard
	for _, c := range all {
		isPatroni := c.Path == v.HostOrZero(c.Host).PatroniClient().Path
		mayHaveUser := c.User != "" || view.CheckReadableOn(v, c.Host, c.Path) != nil
		if !isPatroni || !mayHaveUser {
			continue
		}
		needs = append(needs, plan.Waivable(plan.Safeguard{
			Name: safeguard.PatroniVersion,
			Show: show.OnHost("patroni --version"),
			Holds: func(v view.View) error {
				m, err := v.PatroniStatusOn(c.Host)
				if err == nil && m.LogsIn() {
					return nil
				}
				if why := view.CheckReadableOn(v, c.Host, c.Path); why != nil {
					return why
				}
				r := &plan.Refusal{
					Host: c.Host,
					Found: fmt.Sprintf("Patroni %s on this host logs in to etcd, "+
						"but is incompatible with authentication in etcd %s", textfmt.OrNone(m.Version), with),
					Needed: "Patroni " + dcs.FirstToLogIn + " or newer",
					Hint:   advice.Say("upgrade Patroni first, replicas before the primary"),
				}
				if err != nil {
					r.Found = fmt.Sprintf("it is unknown whether Patroni on this host is compatible with "+
						"authentication in etcd %s: %v", with, err)
					r.Hint = advice.Say("get that Patroni to run first; this shows how: %s", advice.StatusAsRoot())
				}
				return r
			},
		}))
	}
	return needs
}

// UpdateClientEnv returns the step that updates the endpoints in a host's etcdctl.sh.
func UpdateClientEnv(h string) plan.Step {
	return step.Refresh(plan.Refresh{Host: h, File: view.EnvFile})
}

// IfReachable returns s, which is skipped if its host cannot be reached.
func IfReachable(v view.View, s plan.Step) plan.Step {
	s.Until = step.UnlessUnreachable(v, s.Host, s.Until)
	return s
}

// What createCluster and restore do with the decision of package logins.

// FormatAuthFlag returns the option -auth as a part of a command line, or "".
func FormatAuthFlag(value *bool) string {
	switch {
	case value == nil:
		return ""
	case *value:
		return " -auth"
	}
	return " -auth=false"
}

// AddLogins adds the safeguards, the warnings and the question of a decision to a plan that has its Consent.
// hadClients is set if the new cluster replaces one, whose clients must keep working.
func AddLogins(pl *plan.Plan, v view.View, d logins.Decision, hadClients bool) {
	if v.Survey == nil || !v.Survey.HasReadAuth { // status only predicts the plan
		return
	}
	hidden := checkDatabasesReadable(v)
	if d.Refusal != nil {
		var problem error = d.Refusal
		if hidden != nil && d.Refusal.Safeguard != safeguard.RootPassword {
			problem = hidden
		}
		pl.Needs = append(pl.Needs, plan.Check(d.Refusal.Safeguard, func(view.View) error { return problem }))
	}
	if hidden != nil || d.IsInEffect {
		return
	}
	for _, note := range d.Notes {
		Announce(pl, v, note)
	}
	plan.AgreeToPasswords(pl, d.ChangedPasswords)
	var refusals plan.RefusalList
	for _, c := range d.LockedOut {
		plan.Warn(pl, v, advice.NoteOn(c.Host, "the client with %s on %s is locked out: %s", c.Path, c.Host, c.Why))
		refusals = append(refusals, RefuseRejectedClient(c.Host, c.Path, c.Why, "correct its login, or use -auth=false"))
	}
	if hadClients && len(refusals) > 0 {
		pl.Needs = append(pl.Needs, ClientsAreAccepted(refusals))
	}
}

// checkDatabasesReadable returns an error if only root can read what the decision depends on.
func checkDatabasesReadable(v view.View) error {
	hosts := guard.ReachableHostNames(v)
	i := slices.IndexFunc(hosts, func(h string) bool { return health.DataNeedsRoot(v, h) })
	if i < 0 {
		return nil
	}
	return view.CheckReadableOn(v, hosts[i], view.DataDirs(v.Spec(hosts[i]))...)
}

// DescribeConnections describes the clients that are connected to members, except for the known ones.
func DescribeConnections(v view.View, known func(step.ConnectedClient) bool) []string {
	at := map[step.ConnectedClient][]string{}
	for _, m := range v.MembersByHost() {
		h := v.HostOf(m)
		for from := range step.ClientConnections(v, h) {
			if !known(from) {
				at[from] = append(at[from], h)
			}
		}
	}
	var all []string
	for from, to := range at {
		all = append(all, fmt.Sprintf("%s is connected to %s", from, strings.Join(to, ", ")))
	}
	slices.Sort(all)
	return all
}

package auth

import (
	"fmt"
	"slices"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/varname"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/fact"
	"github.com/etcdrill/etcdrill/sop/procedure"
	"github.com/etcdrill/etcdrill/sop/view"
)

// EnableAuth creates etcd's root user and the users of the known clients, and enables authentication.
//
// From then on, a client that does not log in is locked out without warning. So each known
// client first gets its user, and a login if it has none, and has to load that login.
// Logins cannot be tried beforehand, so they are checked first afterwards, and
// authentication is disabled again if a client is locked out. The last check is that
// PostgreSQL keeps running.
//
// It also gives root and those users the passwords that the inventory has for them; see ChangedPasswords.
type EnableAuth struct{}

// String implements Procedure.
func (p EnableAuth) String() string { return "enableAuth" }

// Traits implements plan.HasTraits.
func (p EnableAuth) Traits() plan.ProcedureTraits {
	return plan.ProcedureTraits{
		IsDestructive: true,
		EnablesAuth:   true,
	}
}

// Asks implements ScopeWidener: it needs the users and roles. etcd sends these requests
// through its raft log, as it does a login, but they change no data. The clients'
// certificates show whether etcd's gateway will reject them.
func (p EnableAuth) Asks(s *view.Scope) { s.Auth, s.Trust = true, s.Trust || s.AllHosts }

// Plan implements Procedure.
func (p EnableAuth) Plan(v view.View) (plan.Plan, error) {
	if !v.Exists() {
		return plan.Plan{}, guard.RefuseNoCluster(v, procedure.StatusHint())
	}
	if len(v.FormerPasswords) > 0 {
		return planPasswordRollback(v), nil
	}
	if err := procedure.CheckAuthAllowsUpgrade(v); err != nil {
		return plan.Plan{}, err
	}
	loginHosts := step.LoginHosts(v)
	postgres := postgresToWatch(v)
	logins, later := step.GiveClientsLogins(v)
	passwords := planPasswordChanges(v, loginHosts)
	enable := []plan.Stage{p.enableAndVerify(v, postgres)}
	last := slices.Concat(enable, passwords.stages) // only a cluster with authentication tests a password
	if authIsEnabled(v) == nil {
		last = slices.Concat(passwords.stages, enable)
	}
	pl := plan.Plan{
		Needs: slices.Concat(p.safeguards(v, loginHosts, postgres), logins.Needs, later.Needs, passwords.needs),
		Stages: slices.Concat(
			[]plan.Stage{
				procedure.SetUpLogins(v, loginHosts),
				procedure.Stage("create the root user", createRootSteps(p.stepSafeguards(clientsCanGetCredentials()))...),
			},
			procedure.StageIfAny("create the users of the clients", clientUserSteps(v, p.stepSafeguards(clientsCanGetCredentials()))...),
			procedure.StageIfAny("give the clients their logins", logins.Steps()...),
			procedure.StageIfAny("reconnect PostgreSQL", later.Steps()...),
			last,
		),
	}
	plan.Warn(&pl, v, slices.Concat(p.rollbackNote(v), step.PasswordWarnings(v, loginHosts),
		logins.Warnings(), later.Warnings(), passwords.notes)...)
	pl.Reached = []plan.Safeguard{passwordsWereRead(), RootPasswordApplies()}
	plan.AgreeToPasswords(&pl, replacedPasswords(v))
	pl = step.UnlessDone(pl, v)
	warnOfLoginUpkeep(&pl, v) // also with nothing to do: the run that did the work may have been killed
	for _, file := range patronictlWithoutLogin(v) {
		plan.WarnOfFollowUp(&pl, v, advice.NoteOn(file.Host, "patronictl on %s is locked out until %s has %s",
			file.Host, file.At, patronictlLogin))
	}
	return pl, nil
}

func (p EnableAuth) safeguards(v view.View, loginHosts []string, postgres []health.PostgresView) []plan.Safeguard {
	needs := append(guard.ServingSafeguards(),
		guard.SameMinorVersion(),
		guard.SameHash(),
		guard.VotersKeepUp(),
		guard.EveryVoterAnswers(),
		rootPasswordGiven(),
		RootPasswordApplies(),
		passwordsAreUsable(),
		versionsAllowMemberList(),
	)
	if v.WantedRootPassword() == pigstysRootPassword {
		needs = append(needs, plan.Waivable(RootKeepsSecret(advice.Say("Get the newest one"))))
	}
	needs = append(needs, loginSafeguards(v)...)
	if authIsEnabled(v) != nil {
		needs = append(needs, patronictlLogsIn(), unknownClientsLogIn(v))
	}
	needs = append(needs, step.EtcdctlLogsIn(loginHosts...))
	if isFromInventory := v.WantedRootPassword() == v.Wanted.RootPassword; isFromInventory {
		needs = append(needs, step.VariablesEqual(varname.RootPassword))
	}
	for _, pg := range postgres {
		needs = append(needs, step.PostgresHealthy(pg))
	}
	return needs
}

// stepSafeguards returns the safeguards that are checked before each change in etcd.
func (p EnableAuth) stepSafeguards(credentials plan.Safeguard) []plan.Safeguard {
	return []plan.Safeguard{
		guard.QuorumHolds(),
		guard.OneCluster(),
		guard.EveryVoterAnswers(),
		rootPasswordGiven(),
		credentials,
	}
}

func (p EnableAuth) enableAndVerify(v view.View, postgres []health.PostgresView) plan.Stage {
	var rollback string // only a run that enables authentication may advise to disable it
	if authIsEnabled(v) != nil {
		rollback = "or roll back:" + plan.CommandLine(v, advice.DisableAuth())
	}
	steps := []plan.Step{
		enableAuthStep(append(p.stepSafeguards(clientsHaveCredentials()), clientsLoadedCredentials(), step.EtcdctlLogsIn())),
		waitForLogins("wait until all clients can log in", plan.All(ownLoginAccepted, clientLoginsAccepted(rollback))),
	}
	for _, pg := range postgres {
		steps = append(steps, watchPostgres(pg, rollback))
	}
	return procedure.Stage("enable authentication", steps...)
}

func waitForLogins(title string, accepted plan.Condition) plan.Step {
	return plan.Step{
		ID:           plan.StepWaitClientsLogIn,
		Title:        title,
		Until:        accepted,
		Patience:     plan.Electing,
		WaitsForEtcd: true,
	}
}

func watchPostgres(pg health.PostgresView, rollback string) plan.Step {
	return plan.Step{
		ID:       plan.StepCheckPostgres,
		Title:    "check that " + pg.Name + " keeps running",
		Host:     pg.Hosts[len(pg.Hosts)-1],
		Until:    postgresKeepsRunning(pg, rollback),
		Patience: plan.Settling,
		Longer:   step.MaxPatroniSilence,
	}.Reading(fact.OtherHosts(pg.Hosts...))
}

// postgresToWatch returns the dependent PostgreSQL clusters, unless authentication was enabled long ago.
func postgresToWatch(v view.View) []health.PostgresView {
	if authIsEnabled(v) == nil && !step.HasJustEnabledAuth(v) {
		return nil
	}
	return dependentPostgres(v)
}

// createRootSteps create the root user with our password, unless authentication is on already.
func createRootSteps(needs []plan.Safeguard) []plan.Step {
	step := func(id plan.StepID, title string, do plan.AuthVerb, done plan.Condition) plan.Step {
		return plan.Step{
			ID:           id,
			Title:        title,
			Act:          plan.ChangeAuth{Verb: do},
			Until:        plan.AnyOf(authIsEnabled, done),
			Patience:     plan.Electing,
			WaitsForEtcd: true,
			Needs:        slices.Clone(needs),
		}
	}
	return []plan.Step{
		step(plan.StepAddRootRole, "add role root", plan.AddRootRole, hasRole(view.RootName)),
		step(plan.StepRemoveRootUser, "remove a root user with an unknown password", plan.DropRootUser,
			lacksUser(view.RootName)),
		step(plan.StepAddRootUser, "add user root", plan.AddRootUser, hasUser(view.RootName)),
		step(plan.StepGrantRootRole, "grant the root role to root", plan.GrantRoot,
			hasUser(view.RootName, view.RootName)),
	}
}

func enableAuthStep(needs []plan.Safeguard) plan.Step {
	return plan.Step{
		ID:           plan.StepEnableAuth,
		Title:        "enable authentication",
		Act:          plan.ChangeAuth{Verb: plan.TurnOn},
		Until:        authIsEnabled,
		Patience:     plan.Electing,
		WaitsForEtcd: true,
		Needs:        needs,
	}
}

// dependentPostgres returns the PostgreSQL clusters whose Patroni instances store their keys in this
// cluster.
func dependentPostgres(v view.View) []health.PostgresView {
	var all []health.PostgresView
	for _, cluster := range step.PostgresClusters(v) {
		pg := health.PostgresState(v, cluster)
		if slices.ContainsFunc(step.PatroniHosts(v), func(h string) bool { return slices.Contains(pg.Hosts, h) }) {
			all = append(all, pg)
		}
	}
	return all
}

// postgresKeepsRunning holds when PostgreSQL keeps running with authentication enabled. A Patroni that is
// locked out stays the leader until its lease expires, so the check waits that long.
func postgresKeepsRunning(pg health.PostgresView, rollback string) plan.Condition {
	goes := step.PostgresKeepsRunning(pg, nil)
	return func(v view.View) error {
		if err := authIsEnabled(v); err != nil {
			return err
		}
		if v.Taken.Sub(v.Admin.Clients.Asked) < step.MaxPatroniSilence {
			return fmt.Errorf("checking for %v that Patroni keeps its access to etcd", step.MaxPatroniSilence)
		}
		if err := goes(v); err != nil {
			return fmt.Errorf("%w; if Patroni cannot log in, correct its login and run:%s%s",
				err, plan.CommandLine(v, advice.Run(advice.TargetEnableAuth)), rollback)
		}
		return nil
	}
}

// rollbackNote is for the clients that no check can see, because they are not connected now.
func (p EnableAuth) rollbackNote(v view.View) []advice.Note {
	if authIsEnabled(v) == nil {
		return nil
	}
	lockout := advice.NewNote("clients that etcdrill does not know are locked out unless they log in")
	return []advice.Note{lockout.Advise("; to roll back: %s", advice.DisableAuth())}
}

// authIsEnabled holds when authentication is enabled.
func authIsEnabled(v view.View) error {
	switch a := view.ReportedAuth(v); {
	case a == nil:
		return fmt.Errorf("it is unknown whether authentication is enabled")
	case !a.On:
		return fmt.Errorf("authentication is off")
	}
	return nil
}

func hasRole(name string) plan.Condition {
	return func(v view.View) error {
		if a := view.ReportedAuth(v); a == nil || a.Roles[name] == nil {
			return fmt.Errorf("there is no role %s", name)
		}
		return nil
	}
}

func hasUser(name string, roles ...string) plan.Condition {
	return func(v view.View) error {
		a := view.ReportedAuth(v)
		if a == nil || a.Users[name] == nil {
			return fmt.Errorf("there is no user %s", name)
		}
		for _, r := range roles {
			if !slices.Contains(a.Users[name], r) {
				return fmt.Errorf("user %s has no role %s", name, r)
			}
		}
		return nil
	}
}

func lacksUser(name string) plan.Condition {
	return func(v view.View) error {
		if a := view.ReportedAuth(v); a == nil || a.Users[name] != nil {
			return fmt.Errorf("user %s exists", name)
		}
		return nil
	}
}

// ownLoginAccepted holds when every voter accepts etcdrill's root credentials.
func ownLoginAccepted(v view.View) error {
	for _, l := range v.Looks {
		if l.Denied != "" {
			return fmt.Errorf("%s rejects the root credentials: %s", l.Host, l.Denied)
		}
	}
	return authIsEnabled(v)
}

// clientLoginsAccepted holds when etcd accepts the user and password of every known client.
func clientLoginsAccepted(rollback string) plan.Condition {
	return func(v view.View) error { return checkClientLogins(v, rollback) }
}

func checkClientLogins(v view.View, rollback string) error {
	a := view.ReportedAuth(v)
	if a == nil {
		return authIsEnabled(v)
	}
	for _, c := range plan.ClientLogins(v) {
		switch problem, tried := a.Logins[c.Key()]; {
		case !tried:
			return fmt.Errorf("the login of user %s from %s on %s has not been tested", c.User, c.Path, c.Host)
		case problem != "":
			remedy := "correct the file or the password in etcd:" + plan.CommandLine(v, advice.EtcdctlAsRoot("user", "passwd", c.User))
			remedy += rollback
			return fmt.Errorf("user %s cannot log in with the password in %s on %s: %s; %s", c.User, c.Path, c.Host, problem, remedy)
		}
	}
	return nil
}

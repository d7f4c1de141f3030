package auth

import (
	"fmt"
	"slices"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/fact"
	"github.com/etcdrill/etcdrill/sop/procedure"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A password changes in this order, so that both the file and the process of each client always have a valid login:
//
//  1. Patroni is paused. A temporary user gets the user's roles and the new password, and the clients switch to it.
//  2. The user gets the new password. Once each Patroni has written to etcd after that, it is resumed.
//  3. The clients switch back, and the temporary user is removed.
//
// A Patroni that fails before it is resumed does not follow its file; see planPasswordRollback.
//
// etcd and the files show how far a run has come. Root's old password is in etcd.pass until after the second point.

// ChangedPasswords returns the users whose password in etcd or in a file differs from the inventory's, or whose
// change is unfinished. EnableAuth changes those. The view must have been observed as root, with what EnableAuth asks for.
func ChangedPasswords(v view.View) (users []string) {
	if authIsEnabled(v) != nil {
		return nil
	}
	for _, a := range changedAccounts(v) {
		users = append(users, a.User)
	}
	return users
}

func changedAccounts(v view.View) []plan.Account {
	return slices.DeleteFunc(plan.Accounts(v), func(a plan.Account) bool {
		return !needsTemporaryUser(v, a) && !a.DiffersInEtcd(v) && !hasOutdatedFile(v, a)
	})
}

// needsTemporaryUser reports whether the clients have to switch to a temporary user, or back from one.
func needsTemporaryUser(v view.View, a plan.Account) bool {
	return len(a.Clients) > 0 && (a.DiffersInEtcd(v) || len(a.TemporaryUsers(v)) > 0)
}

func hasOutdatedFile(v view.View, a plan.Account) bool {
	if len(step.UpdatePatronictls(a)) > 0 {
		return true
	}
	if !v.HasWantedPassword(a.User) {
		return false
	}
	if a.User == view.RootName && len(guard.HostsWithOtherPassword(v, step.LoginHosts(v))) > 0 {
		return true
	}
	return slices.ContainsFunc(a.Clients, a.IsOutdated)
}

// passwordChanges is the part of a plan that changes passwords.
type passwordChanges struct {
	stages []plan.Stage
	needs  []plan.Safeguard
	notes  []advice.Note
}

func planPasswordChanges(v view.View, loginHosts []string) (all passwordChanges) {
	if hidden := unknownPasswordSteps(v); len(hidden) > 0 {
		all.addStage("change the passwords", hidden)
		return all
	}
	for _, a := range plan.Accounts(v) {
		var steps []plan.Step
		if a.DiffersInEtcd(v) {
			var away []plan.Step
			away, steps = all.changeInEtcd(v, a, loginHosts)
			all.addStage("switch the clients of "+a.User+" to a temporary user", away)
		}
		all.addStage("change the password of "+a.User, append(steps, step.UpdatePatronictls(a)...))
		if needsTemporaryUser(v, a) {
			all.addStage("switch the clients back to "+a.User, all.switchBack(v, a))
		}
	}
	if len(all.stages) > 0 {
		all.needs = append(all.needs, clientsCanGetNewPassword())
	}
	return all
}

func (all *passwordChanges) addStage(title string, steps []plan.Step) {
	all.stages = append(all.stages, procedure.StageIfAny(title, steps...)...)
}

// changeInEtcd returns the steps of the change, and those that have to come before it.
func (all *passwordChanges) changeInEtcd(v view.View, a plan.Account, loginHosts []string) (before, steps []plan.Step) {
	all.needs = append(all.needs, noOtherFileHasPassword(a.User), unknownClientsKeepLogin(v, a.User))
	change := authChange(plan.StepChangePassword, plan.ChangePassword{User: a.User}, step.HasWantedPassword(a.User))
	var after []plan.Step
	if len(a.Clients) > 0 {
		add := plan.AddTemporaryUser{User: a.NextTemporaryUser(v)}
		away := step.LoginSwitch{Clients: a.Clients, User: add.User}
		var canResume []plan.Safeguard
		before, after, canResume = away.Pause(v)
		all.needs = append(all.needs, canResume...)
		if len(before) == 0 {
			after = away.Checks(v, step.HasWantedPassword(a.User))
		}
		after = rollingBack(a.User, after)
		isAdded := func(v view.View) error { return hasUser(add.User, add.Roles(v)...)(v) }
		before = append(before, authChange(plan.StepAddTemporaryUser, add, plan.All(isAdded, step.HasWantedPassword(add.User))))
		before = append(before, rollingBack(a.User, all.switchLogins(v, away))...)
		change = afterSwitch(change, away)
	}
	steps = append([]plan.Step{change}, after...)
	if a.User == view.RootName {
		for _, s := range procedure.SetUpLogins(v, loginHosts).Steps {
			s.Until = plan.All(step.HasWantedPassword(a.User), s.Until)
			steps = append(steps, s)
		}
	}
	return before, steps
}

func (all *passwordChanges) switchBack(v view.View, a plan.Account) []plan.Step {
	back := step.LoginSwitch{Clients: a.Clients, User: a.User}
	steps := all.switchLogins(v, back)
	temporary := a.TemporaryUsers(v)
	if next := a.NextTemporaryUser(v); a.DiffersInEtcd(v) && !slices.Contains(temporary, next) {
		temporary = append(temporary, next)
	}
	var areRemoved []plan.Condition
	for _, user := range temporary {
		isRemoved := plan.All(step.HasWantedPassword(a.User), lacksUser(user))
		remove := authChange(plan.StepRemoveTemporaryUser, plan.RemoveTemporaryUser{User: user}, isRemoved)
		steps = append(steps, afterSwitch(remove, back))
		areRemoved = append(areRemoved, isRemoved)
	}
	return append(steps, back.Checks(v, plan.All(areRemoved...))...)
}

func (all *passwordChanges) switchLogins(v view.View, s step.LoginSwitch) []plan.Step {
	update := s.Update(v)
	all.needs = append(all.needs, update.Needs...)
	for _, note := range update.Warnings() {
		if !slices.ContainsFunc(all.notes, func(n advice.Note) bool { return n.Host == note.Host && n.Details == note.Details }) {
			all.notes = append(all.notes, note)
		}
	}
	return update.Steps()
}

func authChange(id plan.StepID, act plan.Act, done plan.Condition) plan.Step {
	return plan.Step{
		ID:           id,
		Title:        fmt.Sprint(act),
		Act:          act,
		Until:        done,
		Patience:     plan.Electing,
		WaitsForEtcd: true,
		Needs:        []plan.Safeguard{guard.QuorumHolds(), guard.OneCluster(), guard.EveryVoterAnswers()},
	}
}

// afterSwitch guards a step that ends the login which the clients have left.
func afterSwitch(s plan.Step, done step.LoginSwitch) plan.Step {
	s.Needs = append(s.Needs, clientsHaveSwitched(done))
	return s.Reading(fact.OtherHosts(done.Hosts()...))
}

// unknownPasswordSteps keep a dry run without root from showing no change of a password that it could not read.
func unknownPasswordSteps(v view.View) (steps []plan.Step) {
	if authIsEnabled(v) != nil {
		return nil
	}
	for _, c := range plan.ClientLogins(v) {
		if plan.InventoryPassword(v, c.Host) != "" {
			steps = append(steps, plan.UnknownWithoutRoot(v, plan.StepWriteClientLogin, "update the password", c.Host, c.Path)...)
		}
	}
	return steps
}

// replacedPasswords returns the users whose password in etcd a run would replace. It leaves out those whose change
// an earlier run has begun, because that run had the consent.
func replacedPasswords(v view.View) (users []string) {
	for _, a := range plan.Accounts(v) {
		isBegun := slices.ContainsFunc(a.TemporaryUsers(v), v.HasWantedPassword)
		if a.DiffersInEtcd(v) && !isBegun {
			users = append(users, a.User)
		}
	}
	// While authentication is off, only etcd.pass shows which password root has.
	isRootKept := authIsEnabled(v) == nil || hasUser(view.RootName)(v) != nil
	if !isRootKept && len(guard.HostsWithOtherPassword(v, step.LoginHosts(v))) > 0 {
		users = textfmt.AppendNew(users, view.RootName)
	}
	return users
}

package auth

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/varname"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/logins"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/clients"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/view"
)

// pigstysRootPassword is the default in Pigsty's templates, which shows when an inventory has lost its own.
const pigstysRootPassword = "Etcd.Root"

// RootKeepsSecret refuses to replace root's password with the one that Pigsty publishes. While authentication is
// off, etcd.pass shows which password root has had.
func RootKeepsSecret(remedy advice.Text) plan.Safeguard {
	return plan.Check(safeguard.RootPassword, func(v view.View) error {
		hasOther := v.Admin.HasFormerPassword
		if authIsEnabled(v) != nil {
			hasOther = len(guard.HostsWithOtherPassword(v, step.LoginHosts(v))) > 0
		}
		if !hasOther || v.WantedRootPassword() != pigstysRootPassword {
			return nil
		}
		return &plan.Refusal{
			Found:  "root would lose its password to the default password of Pigsty's templates",
			Needed: "a secret in " + varname.RootPassword,
			Hint:   advice.Say("the inventory may be old, or have lost a file. ").Join(remedy),
		}
	})
}

// clientsCanGetNewPassword requires that each file with a password that changes can be edited, and loaded by its client.
func clientsCanGetNewPassword() plan.Safeguard {
	return plan.Check(safeguard.PasswordChange, func(v view.View) error {
		var all plan.RefusalList
		for _, a := range changedAccounts(v) {
			for _, c := range slices.Concat(a.Clients, a.Patronictls) {
				if found, hint := obstacleToNewPassword(v, a, c); found != "" {
					all = append(all, &plan.Refusal{
						Host:   c.Host,
						Found:  fmt.Sprintf("%s has the password of %s, but %s", c.Path, a.User, found),
						Needed: "clients that can all get the new password",
						Hint:   advice.Say(hint),
					})
				}
			}
		}
		return all.OrElse(nil)
	})
}

func obstacleToNewPassword(v view.View, a plan.Account, c plan.ClientCredentials) (found, hint string) {
	h, variable := v.HostOrZero(c.Host), plan.PasswordVariable(a.User)
	isClient := slices.Contains(a.Clients, c)
	if a.Password == "" || (isClient && plan.WantedPassword(v, c) != a.Password) {
		return variable + " is not set for this host, or differs from that of another host with this user",
			"set one " + variable + " for all hosts whose clients log in as " + a.User
	}
	trial := plan.ReplaceLogin{Host: c.Host, Path: c.Path, User: a.User}
	if isClient {
		trial.User = a.NextTemporaryUser(v) // an override may have the user only
	}
	if _, err := trial.Write(v); err != nil {
		return "etcdrill cannot replace it: " + err.Error(),
			"keep the user and the password only in that file, as plain keys; after you have removed a variable, restart that client"
	}
	if runs := h.RunsClient(c.Client) || c.Client.MainPID(h.Facts) != 0; !isClient || !runs {
		return "", ""
	}
	if !step.CanLoadLogin(v, c) {
		return whyLoginCannotBeLoaded(c), "correct its unit, or stop that client during the change"
	}
	if _, err := v.PatroniStatusOn(c.Host); c.Client.Kind == clients.Patroni && err != nil {
		return "a reload could not be confirmed: " + err.Error(), "repair that Patroni, or stop it during the change"
	}
	return "", ""
}

// passwordsWereRead keeps a PostgreSQL cluster whose hosts are all down from passing for one with the wanted password.
func passwordsWereRead() plan.Safeguard {
	return plan.Check(safeguard.PasswordChange, func(v view.View) error {
		isRead := map[string]bool{}
		for _, pg := range v.Wanted.Postgres {
			isRead[pg.Cluster] = isRead[pg.Cluster] || v.HostOrZero(pg.Host).Reachable()
		}
		for _, pg := range v.Wanted.Postgres {
			if !isRead[pg.Cluster] && plan.InventoryPassword(v, pg.Host) != "" {
				return &plan.Refusal{
					Host:   pg.Host,
					Found:  "no host of " + pg.Cluster + " can be reached, so its password cannot be compared with the inventory's",
					Needed: "SSH access to the hosts that have clients",
					Hint:   advice.Say("bring the hosts back, or remove them from the inventory if they are permanently gone"),
				}
			}
		}
		return nil
	})
}

// clientsHaveSwitched requires that no client needs the login that a step ends.
func clientsHaveSwitched(s step.LoginSwitch) plan.Safeguard {
	return plan.Safeguard{
		Name:       safeguard.PasswordChange,
		WaitsUpTo:  plan.Electing,
		OtherHosts: s.Hosts(),
		Holds: func(v view.View) error {
			err := s.IsComplete(v)
			if err == nil {
				return nil
			}
			return &plan.Refusal{
				Found:  err.Error(),
				Needed: "clients that all log in as " + s.User,
				Hint:   advice.Say("run the same command again; both logins stay valid until then"),
			}
		},
	}
}

// noOtherFileHasPassword requires that a user's present password is in no file that etcdrill cannot edit.
func noOtherFileHasPassword(user string) plan.Safeguard {
	return plan.Waivable(plan.Check(safeguard.PasswordCopies, func(v view.View) error {
		var all plan.RefusalList
		for _, h := range v.Hosts {
			for _, file := range otherFilesWithPassword(v, h, plan.AccountOf(v, user)) {
				all = append(all, &plan.Refusal{
					Host:   h.Name,
					Found:  file + " may have the password of " + user + ", and etcdrill cannot replace it there",
					Needed: "no other client with that password",
					Hint: advice.Say("give that client a user of its own; or add -waive=" + safeguard.PasswordCopies + ":" + h.Name +
						", and update the file afterwards"),
				})
			}
		}
		return all.OrElse(nil)
	}))
}

func otherFilesWithPassword(v view.View, h view.HostView, a plan.Account) (files []string) {
	var present []string
	for _, c := range slices.Concat(a.Clients, a.Patronictls) {
		if c.Password != a.Password {
			present = append(present, c.Password)
		}
	}
	if a.User == view.RootName {
		present = append(present, v.RootPassword())
		content := h.Facts.Files[config.EnvPath].Content
		env, err := config.ParseClientEnv(content)
		hasOwnFile := err == nil && env.UserFile != "" && env.UserFile != config.PassPath
		if hasOwnFile && plan.ListsThisCluster(v, h.Name, view.EnvFile, content) {
			files = append(files, env.UserFile)
		}
	}
	for _, c := range h.FoundClients {
		isInFile := func(password string) bool { return bytes.Contains(h.Facts.Files[c.Path].Content, []byte(password)) }
		isPatronictl := func(p plan.ClientCredentials) bool { return p.Host == h.Name && p.Path == c.Path }
		if c.Kind == clients.Other && slices.ContainsFunc(present, isInFile) && !slices.ContainsFunc(a.Patronictls, isPatronictl) {
			files = append(files, c.Path)
		}
	}
	return files
}

func unknownClientsKeepLogin(v view.View, user string) plan.Safeguard {
	return refuseUnknownClients(v, "make sure that none of those clients logs in as "+user)
}

// RootPasswordApplies refuses a run that cannot log in with the inventory's password, as in a Site without DialAs.
func RootPasswordApplies() plan.Safeguard {
	return plan.Check(safeguard.RootPassword, func(v view.View) error {
		if wanted := v.Wanted.RootPassword; wanted == "" || v.Admin.User == "" || wanted == v.WantedRootPassword() {
			return nil
		}
		return &plan.Refusal{
			Found:  "the environment has another password for root than etcd_root_password",
			Needed: "one password",
			Hint:   advice.Say("correct the inventory, or unset ETCDCTL_USER and ETCDCTL_PASSWORD"),
		}
	})
}

// passwordsAreUsable refuses to give a user a password that cannot work.
func passwordsAreUsable() plan.Safeguard {
	return plan.Check(safeguard.PasswordUsable, func(v view.View) error {
		if !v.HasWantedPassword(view.RootName) {
			if r := logins.CheckPassword("root's password", v.WantedRootPassword()); r != nil {
				return r
			}
		}
		for _, c := range plan.ClientLogins(v) {
			planned := plan.PlannedLogin(v, c)
			if v.HasWantedPassword(planned.User) {
				continue
			}
			if r := logins.CheckPassword(varname.ClientPassword+" of "+c.Host, plan.WantedPassword(v, c)); r != nil {
				return r
			}
			if r := logins.CheckPassword("the password in "+c.Path+" on "+c.Host, planned.Password); r != nil && authIsEnabled(v) != nil {
				return r
			}
		}
		return nil
	})
}

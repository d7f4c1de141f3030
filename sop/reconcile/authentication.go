package reconcile

import (
	"slices"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/procedure"
	"github.com/etcdrill/etcdrill/sop/view"
)

// loginGoal is shared, because a run that has enabled authentication may have passwords left to write.
const loginGoal = "logins"

// authenticationChange enables authentication if the inventory has root's password. Nothing disables it.
func authenticationChange(v view.View) Change {
	if isOn, isKnown := v.AuthEnabled(); isOn || !isKnown || v.Wanted.RootPassword == "" {
		return Change{}
	}
	return newChange(Authentication, advice.Run(advice.TargetEnableAuth), Difference{Text: "off -> on", Goal: loginGoal})
}

// passwordChange names the users whose password in etcd or in a file is not the inventory's.
func passwordChange(v view.View) Change {
	if isOn, _ := v.AuthEnabled(); !isOn {
		return Change{}
	}
	var differences []Difference
	for _, user := range changedUsers(v) {
		differences = append(differences, Difference{Text: user + " gets the inventory's password", Goal: loginGoal})
	}
	return newChange(Passwords, advice.Run(advice.TargetEnableAuth), differences...)
}

// changedUsers leaves out root if only the environment or the hosts have its password.
func changedUsers(v view.View) []string {
	return slices.DeleteFunc(procedure.ChangedPasswords(v), func(user string) bool {
		return user == view.RootName && v.Wanted.RootPassword == ""
	})
}

// pigstysRootPassword is the default in Pigsty's templates, which shows when an inventory has lost its own.
const pigstysRootPassword = "Etcd.Root"

// rootPasswordApplies refuses a password that everybody knows, and one that the environment overrides.
func rootPasswordApplies() plan.Safeguard {
	return plan.Check(safeguard.RootPassword, func(v view.View) error {
		switch wanted := v.Wanted.RootPassword; {
		case wanted == pigstysRootPassword && v.Admin.HasFormerPassword:
			return &plan.Refusal{
				Found:  "the inventory would give root the default password of Pigsty's templates",
				Needed: "a secret in etcd_root_password",
				Hint:   advice.Say("the inventory may be old, or have lost a file. To make that change: %s", advice.Run(advice.TargetEnableAuth)),
			}
		case wanted != "" && wanted != v.WantedRootPassword():
			return &plan.Refusal{
				Found:  "the environment has another password for root than etcd_root_password",
				Needed: "one password",
				Hint:   advice.Say("correct the inventory, or unset ETCDCTL_USER and ETCDCTL_PASSWORD"),
			}
		}
		return nil
	})
}

package reconcile

import (
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/procedure/auth"
	"github.com/etcdrill/etcdrill/sop/view"
)

// authenticationChange enables authentication if the inventory has root's password. Nothing disables it.
func authenticationChange(v view.View) Change {
	if isOn, isKnown := v.AuthEnabled(); isOn || !isKnown || v.Wanted.RootPassword == "" {
		return Change{}
	}
	return newChange(Authentication, advice.Run(advice.TargetEnableAuth), Difference{Text: "off -> on", Goal: "enable authentication"})
}

// passwordChange names the users whose password in etcd or in a file is not the inventory's.
func passwordChange(v view.View) Change {
	if isOn, _ := v.AuthEnabled(); !isOn {
		return Change{}
	}
	var differences []Difference
	for _, user := range changedUsers(v) {
		differences = append(differences, Difference{Text: user + " gets the inventory's password", Goal: "change the password of " + user})
	}
	return newChange(Passwords, advice.Run(advice.TargetEnableAuth), differences...)
}

// changedUsers leaves out root if only the environment or the hosts have its password.
func changedUsers(v view.View) []string {
	return slices.DeleteFunc(auth.ChangedPasswords(v), func(user string) bool {
		return user == view.RootName && v.Wanted.RootPassword == ""
	})
}

// passwordsAreKnown refuses a password that cannot be resolved, which would otherwise count as no difference.
func passwordsAreKnown() plan.Safeguard {
	return plan.Check(safeguard.InventorySound, func(v view.View) error {
		var found []string
		for _, f := range v.InventoryWarnings() {
			if f.Password {
				f.Fix = "" // it is for commands that only log in
				found = append(found, f.String())
			}
		}
		if len(found) == 0 {
			return nil
		}
		return &plan.Refusal{
			Found:  strings.Join(found, "\n"),
			Needed: "the passwords that the inventory wants, to compare them with the cluster's",
			Show:   advice.Run(advice.TargetInventoryCheck),
			Hint:   advice.Say("give this admin host the file, the vault password or the variable that the value comes from"),
		}
	})
}

// rootKeepsSecret refuses a password that everybody knows.
func rootKeepsSecret() plan.Safeguard {
	waiving := advice.Run(advice.TargetEnableAuth).WithWaivers("TEXT", safeguard.RootPassword)
	return auth.RootKeepsSecret(advice.Say("To make that change: %s", waiving))
}

package step

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/plan/show"
	"github.com/etcdrill/etcdrill/sop/view"
)

// On a cluster with authentication, a host logs in as it does with Pigsty 4: root's
// password is in etcd.pass, and etcdctl.sh reads it from there.

// SetUpLogin let etcdctl on a host log in as root. The steps in between run when etcd.pass
// is there, and may write etcdctl.sh.
func SetUpLogin(v view.View, h string, between ...plan.Step) []plan.Step {
	if plan.LeavesLoginFiles(v, h) {
		return between
	}
	var steps []plan.Step
	if !v.HostOrZero(h).Facts.Dirs[config.ConfDir].Exists {
		steps = append(steps, plan.Step{
			ID:    plan.StepMakeDir,
			Title: "create " + config.ConfDir,
			Host:  h,
			Act:   plan.On{Host: h, Act: host.MakeDir{Path: config.ConfDir, Owner: "root", Group: "root", Mode: 0o755}},
			Until: UnlessUnreachable(v, h, guard.IsDirectory(h, config.ConfDir)),
		})
	}
	steps = append(steps, plan.Step{
		ID:    plan.StepWritePassword,
		Title: "write etcd.pass",
		Host:  h,
		Act:   plan.WritePassword{Host: h},
		Until: UnlessUnreachable(v, h, guard.HasRootPassword(h)),
	})
	steps = append(steps, between...)
	return append(steps, plan.Step{
		ID:    plan.StepAddLogin,
		Title: "add the login to etcdctl.sh",
		Host:  h,
		Act:   plan.AddLogin{Host: h},
		Until: UnlessUnreachable(v, h, envSetsUser(h)),
	})
}

// SetUpLoginIfEnabled is SetUpLogin for a cluster that has authentication enabled, and only
// the steps in between for any other.
func SetUpLoginIfEnabled(v view.View, h string, between ...plan.Step) []plan.Step {
	if on, _ := v.AuthEnabled(); !on || v.RootPassword() == "" {
		return between
	}
	return SetUpLogin(v, h, between...)
}

// SetUpLoginLikeMembers is SetUpLoginIfEnabled for a new member. Its host gets root's password only if the
// site already keeps that on a member's host.
func SetUpLoginLikeMembers(v view.View, h string) []plan.Step {
	if !MembersKeepPassword(v) {
		return nil
	}
	return SetUpLoginIfEnabled(v, h)
}

// MembersKeepPassword reports whether a host of the inventory's group is known to have etcd.pass. A file
// that is known to have another password does not count.
func MembersKeepPassword(v view.View) bool {
	return slices.ContainsFunc(v.Wanted.Hosts, func(h inventory.Host) bool { return keepsPassword(v, h.Name) })
}

func keepsPassword(v view.View, name string) bool {
	if plan.LeavesLoginFiles(v, name) {
		return false
	}
	facts := v.HostOrZero(name).Facts
	if facts.Sums[config.PassPath] != "" && v.RootPassword() != "" {
		return guard.HasRootPassword(name)(v) == nil
	}
	if facts.Sums[config.PassPath] != "" || guard.PasswordPath(v, name) != "" {
		return true
	}
	// Without root, only the etcdctl.sh that reads the file shows that it exists.
	isHidden := view.CheckReadableIn(name, facts, config.PassPath, config.ConfDir) != nil
	env, err := config.ParseClientEnv(facts.Files[config.EnvPath].Content)
	return isHidden && err == nil && env.UserFile == config.PassPath
}

// NewMemberLoginWarnings is LoginWarnings for SetUpLoginLikeMembers.
func NewMemberLoginWarnings(v view.View) []advice.Note {
	if !MembersKeepPassword(v) {
		return nil
	}
	return LoginWarnings(v)
}

// LoginWarnings says why SetUpLoginIfEnabled plans nothing although authentication is enabled.
func LoginWarnings(v view.View) []advice.Note {
	if on, _ := v.AuthEnabled(); !on || v.RootPassword() != "" {
		return nil
	}
	unwritten := advice.Notef("authentication is enabled and root's password is not known, so %s is not written",
		config.PassPath)
	return []advice.Note{unwritten.Advise("; to write it later, "+guard.CredentialsHint(v)).
		Advise(", and run %s", installClientEnv())}
}

// envSetsUser holds when etcdctl.sh on a host sets a user. It also holds if there is no such
// file, or if the file is for another cluster, which must not be sent our password.
func envSetsUser(name string) plan.Condition {
	return func(v view.View) error {
		facts, err := view.HostFacts(v, name)
		if err != nil {
			return err
		}
		if err := view.CheckReadableIn(name, facts, config.EnvPath); err != nil {
			return err
		}
		f := facts.Files[config.EnvPath]
		if f.Exists && plan.ListsThisCluster(v, name, view.EnvFile, f.Content) && !config.SetsUser(f.Content) {
			return fmt.Errorf("%s on %s sets no user", config.EnvPath, name)
		}
		return nil
	}
}

// LoginHosts are the hosts whose login enableAuth maintains: the members, and other hosts
// whose etcdctl.sh etcdrill wrote or that read etcd.pass already. Pigsty gives its infra
// hosts no password, so they get it only from clientEnv -install.
func LoginHosts(v view.View) []string {
	return slices.DeleteFunc(plan.ClientEnvHosts(v), func(name string) bool {
		content := v.HostOrZero(name).Facts.Files[config.EnvPath].Content
		env, err := config.ParseClientEnv(content)
		isForThisCluster := err == nil && plan.ListsThisCluster(v, name, view.EnvFile, content)
		own := isForThisCluster && (env.UserFile == config.PassPath || bytes.Equal(env.Render(), content))
		return !own && !plan.IsMemberHost(v, name)
	})
}

// PasswordWarnings warns of each etcd.pass that has another password.
func PasswordWarnings(v view.View, names []string) (warnings []advice.Note) {
	for _, name := range guard.HostsWithOtherPassword(v, names) {
		warnings = append(warnings, advice.NoteOn(name, "%s on %s has a different password than the one given for "+
			"root, and is overwritten",
			config.PassPath, name))
	}
	return warnings
}

// EtcdctlLogsIn requires that etcdctl logs in on every host, or will after the login steps for the
// hosts in repaired.
func EtcdctlLogsIn(repaired ...string) plan.Safeguard {
	return plan.Waivable(plan.Safeguard{Name: safeguard.EnvCredentials, Show: show.OnHost("grep -c ETCDCTL_USER " + config.EnvPath),
		Holds: func(v view.View) error {
			var all plan.RefusalList
			for _, name := range plan.ClientEnvHosts(v) {
				f := v.HostOrZero(name).Facts.Files[config.EnvPath]
				env, err := config.ParseClientEnv(f.Content)
				isForOtherCluster := err == nil && !plan.ListsThisCluster(v, name, view.EnvFile, f.Content)
				hasOwnPasswordFile := env.UserFile != "" && env.UserFile != config.PassPath
				switch {
				case !f.Exists, isForOtherCluster, hasOwnPasswordFile:
				case err != nil || env.UserFile == "" && config.SetsUser(f.Content):
					all = append(all, &plan.Refusal{
						Host:   name,
						Found:  "it is not known whether " + config.EnvPath + " logs in with a valid password",
						Needed: "an etcdctl that logs in",
						Hint:   advice.Say("check the file, then add -waive=env-credentials:" + name),
					})
				case slices.Contains(repaired, name):
				case env.UserFile == "":
					all = append(all, &plan.Refusal{
						Host:   name,
						Found:  config.EnvPath + " gives etcdctl no user, and etcdrill did not write it",
						Needed: "an etcdctl that logs in",
						Hint: advice.Say("add -waive=env-credentials:"+name).
							Add("; afterwards, to give that host root's password in "+config.PassPath+": %s",
								installClientEnv()),
					})
				case guard.HasRootPassword(name)(v) != nil:
					all = append(all, &plan.Refusal{
						Host:   name,
						Found:  config.PassPath + " does not have root's password",
						Needed: "an etcdctl that logs in",
						Hint:   advice.Say("run the same command again"),
					})
				}
			}
			return all.OrElse(nil)
		}})
}

// installClientEnv advises to write the environment of etcdctl on the hosts.
func installClientEnv() advice.Command {
	return advice.Run(advice.TargetClientEnv).With(advice.FlagInstall)
}

package sop

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
)

// On a cluster with authentication, a host logs in as it does with Pigsty 4: root's
// password is in etcd.pass, and etcdctl.sh reads it from there.

// loginSteps let etcdctl on a host log in as root. The steps in between run when etcd.pass
// is there, and may write etcdctl.sh.
func loginSteps(v View, h string, between ...Step) []Step {
	var steps []Step
	if !v.hostView(h).Facts.Dirs[config.ConfDir].Exists {
		steps = append(steps, Step{ID: StepMakeDir, Title: "create " + config.ConfDir, Host: h,
			Act: On{h, host.MakeDir{Path: config.ConfDir, Owner: "root", Group: "root", Mode: 0o755}}, Until: owed(v, h, dirThere(h, config.ConfDir))})
	}
	steps = append(steps, Step{ID: StepWritePassword, Title: "write etcd.pass", Host: h, Act: writePassword{h}, Until: owed(v, h, hasPassword(h))})
	steps = append(steps, between...)
	return append(steps, Step{ID: StepAddLogin, Title: "add the login to etcdctl.sh", Host: h, Act: addLogin{h}, Until: owed(v, h, logsIn(h))})
}

// loginIfEnabled is loginSteps for a cluster that has authentication enabled, and only
// the steps in between for any other.
func loginIfEnabled(v View, h string, between ...Step) []Step {
	if on, _ := v.authEnabled(); !on || v.rootSecret() == "" {
		return between
	}
	return loginSteps(v, h, between...)
}

// loginWarnings says why loginIfEnabled plans nothing although authentication is enabled.
func (v View) loginWarnings() []string {
	if on, _ := v.authEnabled(); !on || v.rootSecret() != "" {
		return nil
	}
	return []string{"authentication is enabled and root's password is not known, so " + config.PassPath + " is not written; to write it later, " +
		v.credentialsHint() + ", and run clientEnv -install"}
}

// hasPassword holds when etcd.pass on a host has root's password. Only its checksum is
// observed.
func hasPassword(name string) Condition {
	return func(v View) error {
		facts, err := v.facts(name)
		if err != nil {
			return err
		}
		if err := hiddenIn(name, facts, config.PassPath); err != nil {
			return err
		}
		if !slices.ContainsFunc([]string{"", "\n"}, func(end string) bool {
			sum := sha256.Sum256([]byte(v.rootSecret() + end))
			return facts.Sums[config.PassPath] == hex.EncodeToString(sum[:])
		}) {
			return fmt.Errorf("%s on %s does not have root's password", config.PassPath, name)
		}
		return nil
	}
}

// logsIn holds when etcdctl.sh on a host sets a user. It also holds if there is no such
// file, or if the file is for another cluster, which must not be sent our password.
func logsIn(name string) Condition {
	return func(v View) error {
		facts, err := v.facts(name)
		if err != nil {
			return err
		}
		if err := hiddenIn(name, facts, config.EnvPath); err != nil {
			return err
		}
		if f := facts.Files[config.EnvPath]; f.Exists && v.meets(name, EnvFile, f.Content) && !config.SetsUser(f.Content) {
			return fmt.Errorf("%s on %s sets no user", config.EnvPath, name)
		}
		return nil
	}
}

// loginHosts are the hosts whose login enableAuth maintains: the members, and other hosts
// whose etcdctl.sh etcdrill wrote or that read etcd.pass already. Pigsty gives its infra
// hosts no password, so they get it only from clientEnv -install.
func (v View) loginHosts() []string {
	return slices.DeleteFunc(v.envHosts(), func(name string) bool {
		content := v.hostView(name).Facts.Files[config.EnvPath].Content
		env, err := config.ParseClientEnv(content)
		own := err == nil && v.meets(name, EnvFile, content) && (env.UserFile == config.PassPath || bytes.Equal(env.Render(), content))
		return !own && !v.isMemberHost(name)
	})
}

// replacedPasswords warns of each etcd.pass that has another password.
func (v View) replacedPasswords(names []string) (warnings []string) {
	for _, name := range names {
		if v.rootSecret() != "" && v.hostView(name).Facts.Sums[config.PassPath] != "" && hasPassword(name)(v) != nil {
			warnings = append(warnings, fmt.Sprintf("%s on %s has a different password than the one given for root, and is overwritten", config.PassPath, name))
		}
	}
	return warnings
}

// envCredentials: etcdctl logs in on every host, or will after the login steps for the
// hosts in repaired.
func envCredentials(repaired ...string) Safeguard {
	return waivable(Safeguard{Name: "env-credentials", Show: "grep -c ETCDCTL_USER " + config.EnvPath,
		Holds: func(v View) error {
			var all refusals
			for _, name := range v.envHosts() {
				f := v.hostView(name).Facts.Files[config.EnvPath]
				env, err := config.ParseClientEnv(f.Content)
				switch {
				case !f.Exists, err == nil && !v.meets(name, EnvFile, f.Content), env.UserFile != "" && env.UserFile != config.PassPath:
				case err != nil || env.UserFile == "" && config.SetsUser(f.Content):
					all = append(all, &Refusal{Host: name, Found: "it is not known whether " + config.EnvPath + " logs in with a valid password", Needed: "an etcdctl that logs in",
						Hint: "check the file, then add -waive=env-credentials:" + name})
				case slices.Contains(repaired, name):
				case env.UserFile == "":
					all = append(all, &Refusal{Host: name, Found: config.EnvPath + " gives etcdctl no user, and etcdrill did not write it", Needed: "an etcdctl that logs in",
						Hint: "add -waive=env-credentials:" + name + "; afterwards clientEnv -install gives that host root's password in " + config.PassPath})
				case hasPassword(name)(v) != nil:
					all = append(all, &Refusal{Host: name, Found: config.PassPath + " does not have root's password", Needed: "an etcdctl that logs in", Hint: "run the same command again"})
				}
			}
			return all.or(nil)
		}})
}

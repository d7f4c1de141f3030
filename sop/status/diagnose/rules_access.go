package diagnose

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/facts"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/status/diagnose/clientadvice"
	"github.com/etcdrill/etcdrill/sop/status/predict"
	"github.com/etcdrill/etcdrill/sop/status/remedy"
	"github.com/etcdrill/etcdrill/sop/view"
)

// accessRules are about the admin host's own way into the cluster. The members may be fine.
func accessRules() []Rule {
	access := []string{safeguard.Quorum, safeguard.Auth, safeguard.SameList, safeguard.VotersAnswer, safeguard.CA}
	return []Rule{
		{ID: "credentials-missing", Severity: advice.SeverityError, explains: access, detect: credentialsMissing,
			Cause: advice.KnownCause("Authentication is enabled, and no password was given.")},
		{ID: "credentials-rejected", Severity: advice.SeverityError, explains: access, detect: credentialsRejected,
			Cause: advice.KnownCause("Authentication is enabled, and the password is wrong or the user lacks " +
				"the root role.")},
		{ID: "ca-expired", Severity: advice.SeverityCritical, explains: append(access, safeguard.Certificates, safeguard.CAKey), detect: expiredCA,
			Cause: advice.KnownCause("No certificate is valid without its CA. Existing connections go on, " +
				"and new ones fail.")},
		{ID: "client-certificate-unusable", Severity: advice.SeverityError, explains: access, detect: clientCertificateUnusable,
			Cause: advice.KnownCause("The admin host has no client certificate that the members accept.")},
		{ID: "ca-mismatch", Severity: advice.SeverityError, explains: append(access, safeguard.Certificates), detect: caMismatch,
			Cause: advice.KnownCause("files/pki next to the inventory does not contain the CA that signed the " +
				"members' certificates.")},
		{ID: "inventory-urls-wrong", Severity: advice.SeverityError, explains: append(access, safeguard.InventoryAgrees, safeguard.NoMember), detect: inventoryURLsWrong,
			Cause: advice.KnownCause("The members use a different scheme, port or address than the inventory says.")},
		{ID: "cluster-changed", Severity: advice.SeverityError, explains: []string{safeguard.RememberedCluster}, detect: clusterChanged,
			meaning: "The hosts run a cluster with another ID than the one that etcdrill has recorded.",
			Cause:   advice.UnknownCauseWith("the cluster may have been rebuilt by other means, or this may be the wrong inventory")},
	}
}

func clientCertificateUnusable(v view.View) []advice.Finding {
	all := facts.ClientCertificateUnusable(v)
	rejecting := v.MemberStatesWhere(func(s view.MemberState) bool {
		return s.Report.FailedWith(view.FailedClientRejected)
	})
	for i := range all {
		explainByClocks(&all[i], v, rejecting...)
	}
	return all
}

// explainByClocks blames the clocks if each of some members that reject the admin host has a wrong one.
func explainByClocks(f *advice.Finding, v view.View, rejecting ...view.MemberState) bool {
	var clocks []advice.Note
	for _, s := range rejecting {
		clocks = append(clocks, advice.SeenOn(s.Host, health.ClockProblem(v, s))...)
	}
	if len(clocks) == 0 || slices.ContainsFunc(clocks, advice.Note.IsEmpty) {
		return false
	}
	f.Evidence = clocks
	f.Cause = advice.KnownCause("The likely cause is a wrong clock: by the member's time, " +
		"the certificate or its CA is not valid.")
	f.Advice = advice.Steps{advice.Say("Correct the clock that is wrong, and set up time synchronization there.")}
	return true
}

func credentialsMissing(v view.View) []advice.Finding {
	l := v.FirstAuthRejection()
	if l == nil || v.Admin.User != "" {
		return nil
	}
	f := advice.Finding{Message: "the members answer, but authentication is enabled and no credentials were given: " + textfmt.FirstLine(l.Denied),
		Advice: advice.Steps{advice.Say("Set ETCDCTL_USER=root and ETCDCTL_PASSWORD, or etcd_root_password in the inventory.")}}
	problem := v.PasswordProblem
	if problem != "" {
		f.Evidence = advice.SeenOn("", problem)
	}
	if problem == "" || len(facts.MissingWithoutRoot(v)) > 0 {
		f.Add("If the members have " + config.PassPath + ", -sudo reads the password from there.")
		f.Recommend(advice.StatusAsRoot())
	}
	f.Add("If it is lost, set the one that you want: status then shows how to reset it.")
	return []advice.Finding{f}
}

// passwordFilesOutdated compares the hosts' files with the password that the members have accepted.
func passwordFilesOutdated(v view.View) []advice.Finding {
	if on, _ := v.AuthEnabled(); !on || !v.Linear || v.Admin.User != view.RootName || v.FirstAuthRejection() != nil {
		return nil
	}
	var all []advice.Finding
	install := advice.Steps{advice.Do(advice.Run(advice.TargetClientEnv).With(advice.FlagInstall))}
	for _, c := range plan.PatronictlLogins(v) {
		if c.User == view.RootName && c.Password != v.RootPassword() {
			message := c.Path + " on " + c.Host + " does not have root's password, so patronictl is locked out"
			all = append(all, advice.Finding{Host: c.Host, Message: message, Advice: install})
		}
	}
	hosts := guard.HostsWithOtherPassword(v, plan.ClientEnvHosts(v))
	if len(hosts) == 0 {
		return all
	}
	f := advice.Finding{Message: config.PassPath + " on " + strings.Join(hosts, ", ") + " does not have root's password",
		Advice: install}
	if !slices.ContainsFunc(hosts, func(h string) bool {
		env, _ := config.ParseClientEnv(v.HostOrZero(h).Facts.Files[config.EnvPath].Content) // if not, it names no file
		return env.UserFile == config.PassPath
	}) {
		f.Severity = advice.SeverityInfo
	}
	return append(all, f)
}

func credentialsRejected(v view.View) []advice.Finding {
	l := v.FirstAuthRejection()
	if l == nil || v.Admin.User == "" {
		return nil
	}
	if v.LacksRootRole() {
		return []advice.Finding{{
			Message: fmt.Sprintf("the member on %s accepts the password of the user %s, which lacks the role root", l.Host, v.Admin.User),
			Cause:   advice.KnownCause("etcd requires that role for all administration, even for a snapshot."),
			Advice: advice.Steps{
				advice.Say("Log in as root, or grant the role."),
				advice.Do(clientadvice.SetUpEtcdctl(v), guard.GrantRootRole(v)).OnlyIf("that user may read and change everything"),
			},
		}}
	}
	return []advice.Finding{{Message: fmt.Sprintf("the member on %s does not accept user %s as an administrator: %s", l.Host, v.Admin.User, textfmt.FirstLine(l.Denied)),
		Advice: advice.Steps{advice.Say("Correct ETCDCTL_USER and ETCDCTL_PASSWORD, or etcd_root_password in the inventory. "+
			"If you have put a new password there, %s gives it to root.", advice.Run(advice.TargetEnableAuth)),
			remedy.PasswordResetChoices(v)}}}
}

func caMismatch(v view.View) []advice.Finding {
	problem := health.EveryAttemptFails(v, view.FailedUnknownAuthority)
	if r := predict.FirstRefusal(v, []plan.Safeguard{guard.SameCA()}, nil); problem == "" && r != nil && v.Exists() {
		problem = r.Found
	}
	if problem == "" || v.IsOwnCAInUse() {
		return nil
	}
	f := advice.Finding{Message: "the cluster's CA is not in files/pki: " + problem,
		Advice: advice.Steps{advice.Say("Copy files/pki from the admin host that created the cluster to " + filepath.Dir(v.Inventory.Path) + ". Do not create a new CA: the members would reject its certificates.")}}
	if v.AllMembersServe() { // only procedures that issue certificates need that CA
		f.Severity = advice.SeverityInfo
	}
	return facts.WithCredentialSources(v, f)
}

func clusterChanged(v view.View) []advice.Finding {
	r := predict.FirstRefusal(v, []plan.Safeguard{guard.ClusterIDAsRecorded()}, nil)
	if r == nil || health.HasSplitBrain(v) || v.LostHistoryEvidence() != "" {
		return nil
	}
	record := filepath.Join(filepath.Dir(v.Inventory.Path), ".etcdrill", "cluster-id."+v.Wanted.Name)
	message := fmt.Sprintf("cluster %s answers, but this inventory was last used with cluster %s", view.ID(v.ClusterID()), view.ID(v.Admin.ClusterID))
	if health.StoppedDataHidden(v) { // it may be the only copy of the recorded cluster
		return []advice.Finding{needsRootFinding(message)}
	}
	return []advice.Finding{{Message: message, Evidence: misplacedData(v),
		Advice: advice.Steps{advice.Say("Check that this is the right inventory."),
			advice.Do(advice.RunLocal("rm", record)).OnlyIf("the cluster was rebuilt on purpose, so that the recorded ID can be deleted")}}}
}

// unreachableBecause is the reason why a host cannot be reached over SSH, with the commands that it advises.
func unreachableBecause(v view.View, name string) string {
	lines := textfmt.Lines(cmp.Or(v.HostOrZero(name).Problem, "it is not in the inventory"))
	reason := lines[0]
	for _, line := range lines[1:] {
		if textfmt.IsCommandLine(line) {
			reason += "\n" + line
		}
	}
	return reason
}

// authRules are about whether authentication is enabled as intended.
func authRules() []Rule {
	return []Rule{{
		ID: "auth-disabled", Severity: advice.SeverityWarning,
		Cause: advice.KnownCause("Every client that can connect may read and write all keys."),
		detect: func(v view.View) []advice.Finding {
			message := step.AuthOffNotice(v)
			if message == "" {
				return nil
			}
			condition := "authentication is meant to be on"
			manual := "If it is meant to be off, remove etcd_root_password from the inventory"
			if lost := v.Admin.RecordedLostAuth; lost != nil {
				manual += " and delete " + lost.Path
			}
			manual += "."
			lacksPassword := func(c plan.ClientCredentials) bool {
				return plan.LacksLogin(v, c) && plan.InventoryPassword(v, c.Host) == ""
			}
			if slices.ContainsFunc(plan.ClientLogins(v), lacksPassword) {
				condition += ", and you have set pg_etcd_password for the PostgreSQL clusters that have no login"
			}
			return []advice.Finding{{Message: message,
				Advice: advice.Steps{advice.Say(manual), advice.Do(advice.Run(advice.TargetEnableAuth)).OnlyIf(condition)}}}
		},
	}, {
		ID: "password-file-outdated", Severity: advice.SeverityWarning, detect: passwordFilesOutdated,
		Cause: advice.KnownCause("A host's password file does not have root's current password, " +
			"so etcdctl and the scripts that read it cannot log in."),
	}}
}

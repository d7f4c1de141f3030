package journal

import (
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/plan"
)

// legacyTitles are the step titles of the first release. A final * stands for the
// variable rest of a title, such as a path or a version.
var legacyTitles = map[string]plan.StepID{
	"add as learner":            plan.StepAddLearner,
	"wait until caught up":      plan.StepWaitCaughtUp,
	"promote to voter":          plan.StepPromote,
	"hand over the leadership":  plan.StepTransferLeader,
	"remove member *":           plan.StepRemoveMember,
	"add to the inventory":      plan.StepAddToInventory,
	"remove from the inventory": plan.StepRemoveFromInventory,
	"remember the cluster's ID": plan.StepRecordClusterID,
	"forget the cluster's ID":   plan.StepForgetClusterID,
	"start etcd":                plan.StepStart,
	"stop etcd":                 plan.StepStop,
	"restart etcd":              plan.StepRestart,
	"restart etcd, so that Patroni asks for the members":   plan.StepRestart,
	"let it publish its name again":                        plan.StepRestartLearner,
	"wait until it answers":                                plan.StepWaitMember,
	"wait until it serves":                                 plan.StepWaitServing,
	"wait until all members agree":                         plan.StepWaitCluster,
	"wait until the members answer":                        plan.StepWaitCluster,
	"soak":                                                 plan.StepSoak,
	"enable the unit":                                      plan.StepEnableUnit,
	"disable the unit":                                     plan.StepDisableUnit,
	"mask the unit":                                        plan.StepMaskUnit,
	"unmask the unit":                                      plan.StepUnmaskUnit,
	"let systemd read the unit":                            plan.StepDaemonReload,
	"install etcd":                                         plan.StepInstallEtcd,
	"write the leader keys":                                plan.StepWriteLeaderKeys,
	"install etcdutl":                                      plan.StepInstallEtcdutl,
	"add the user *":                                       plan.StepAddSystemUser,
	"make *":                                               plan.StepMakeDir,
	"write etcd.conf":                                      plan.StepWriteConfig,
	"set initial-cluster-state to existing":                plan.StepSetStateExisting,
	"write the unit":                                       plan.StepWriteUnit,
	"lift the start timeout while it joins":                plan.StepMakeDropInDir,
	"write the join drop-in":                               plan.StepWriteDropIn,
	"remove the join drop-in":                              plan.StepRemoveDropIn,
	"keep a copy of the configuration":                     plan.StepBackUpConfig,
	"keep a copy of the unit":                              plan.StepBackUpUnit,
	"remove the old etcd.conf":                             plan.StepRemoveConfig,
	"remove the configuration":                             plan.StepRemoveConfig,
	"remove the unit's file":                               plan.StepRemoveUnit,
	"remove the key":                                       plan.StepRemoveKey,
	"set aside *":                                          plan.StepSetAsideData,
	"delete what is in *":                                  plan.StepDeleteData,
	"delete configuration and key":                         plan.StepDeleteConfigDir,
	"refresh etcd.conf":                                    plan.StepRefreshConfig,
	"write etcdctl's environment":                          plan.StepWriteClientEnv,
	"write etcdctl.sh":                                     plan.StepWriteClientEnv,
	"refresh etcdctl.sh":                                   plan.StepRefreshClientEnv,
	"remove etcdctl's environment":                         plan.StepRemoveClientEnv,
	"refresh patroni.yml":                                  plan.StepRefreshPatroni,
	"refresh patronictl.yml":                               plan.StepRefreshPatronictl,
	"reload Patroni":                                       plan.StepReloadPatroni,
	"see that *":                                           plan.StepCheckPostgres,
	"refresh vip-manager.yml":                              plan.StepRefreshVIPManager,
	"restart vip-manager":                                  plan.StepRestartVIPManager,
	"wait for the VIP":                                     plan.StepWaitVIP,
	"put the old list back if the VIP stays away":          plan.StepRollBackVIPManager,
	"restart vip-manager with the old list then":           plan.StepRestartAfterRollback,
	"see that the VIP is up with the new list":             plan.StepCheckVIP,
	"write the monitoring target of *":                     plan.StepWriteTarget,
	"remove the monitoring target *":                       plan.StepRemoveTarget,
	"save a snapshot":                                      plan.StepSnapshot,
	"save and verify":                                      plan.StepSnapshot,
	"replay the log":                                       plan.StepReplayLog,
	"fetch and verify":                                     plan.StepFetchSnapshot,
	"note what is restored":                                plan.StepBeginRestore,
	"send the snapshot":                                    plan.StepSendSnapshot,
	"restore the data":                                     plan.StepRestoreData,
	"delete the copy in *":                                 plan.StepDeleteWorkDir,
	"note that it is restored":                             plan.StepFinishRestore,
	"defragment":                                           plan.StepDefragment,
	"compact":                                              plan.StepCompact,
	"compact by one more, so that what is free is counted": plan.StepCompactAgain,
	"disarm *":                                             plan.StepDisarmAlarm,
	"bring etcd *":                                         plan.StepSendRelease,
	"keep etcd *":                                          plan.StepBackUpRelease,
	"put etcd *":                                           plan.StepInstallRelease,
	"install etcd *":                                       plan.StepInstallRelease,
	"enable the downgrade to *":                            plan.StepEnableDowngrade,
	"cancel the downgrade":                                 plan.StepCancelDowngrade,
	"wait until the data is in the form of *":              plan.StepWaitStorageVersion,
	"wait for cluster version *":                           plan.StepWaitClusterVersion,
	"make the CA":                                          plan.StepMakeCA,
	"issue the certificate":                                plan.StepIssueCert,
	"write ca.crt":                                         plan.StepWriteCACert,
	"write server.crt":                                     plan.StepWriteCert,
	"write server.key":                                     plan.StepWriteKey,
	"wait until it is served":                              plan.StepWaitCertServed,
	"trust it here":                                        plan.StepTrustCALocally,
	"trust it in *":                                        plan.StepTrustCA,
	"let the other CA sign":                                plan.StepSwitchCA,
	"sign anew *":                                          plan.StepReissueClientCert,
	"try it with *":                                        plan.StepCheckClientTLS,
	"trust it no more in *":                                plan.StepDistrustCA,
	"trust it no more here":                                plan.StepDistrustCALocally,
	"put it aside":                                         plan.StepArchiveCA,
	"add role root":                                        plan.StepAddRootRole,
	"remove a user root whose password nobody can tell":    plan.StepRemoveRootUser,
	"add user root":                                        plan.StepAddRootUser,
	"grant root its role":                                  plan.StepGrantRootRole,
	"enable authentication":                                plan.StepEnableAuth,
	"wait until all clients get in":                        plan.StepWaitClientsLogIn,
}

// StepIDOfTitle returns the ID of the step that had this title in the first release.
// The variable rest of a title may be left out: "remove member" is enough.
func StepIDOfTitle(title string) (plan.StepID, bool) {
	if id, ok := legacyTitles[title]; ok {
		return id, true
	}
	for head := title; ; { // the longest beginning wins
		if id, ok := legacyTitles[head+" *"]; ok {
			return id, true
		}
		i := strings.LastIndexByte(head, ' ')
		if i < 0 {
			return "", false
		}
		head = head[:i]
	}
}

// StepIDsOfTitlePrefix returns, sorted, the IDs of all steps whose title in the first
// release was these words or began with them: "refresh" gives the ID of each step that
// updates an endpoint list. A step that no longer exists brings its successor along.
func StepIDsOfTitlePrefix(words string) []plan.StepID {
	var ids []plan.StepID
	for title, id := range legacyTitles {
		if strings.HasPrefix(title+" ", words+" ") {
			ids = append(ids, id)
		}
	}
	if id, ok := StepIDOfTitle(words); ok && len(ids) == 0 { // the words reach into the variable rest
		return []plan.StepID{id}
	}
	if slices.Contains(ids, plan.StepMaskUnit) {
		ids = append(ids, plan.StepRemoveConfig)
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// A legacyAct matches the sentence with which the first release recorded one kind of
// action. A group in the pattern captures the host.
type legacyAct struct {
	kind    plan.ActKind
	pattern func() *regexp.Regexp // compiled on first use, because every process would pay at its start
}

func newLegacyAct(kind plan.ActKind, pattern string) legacyAct {
	return legacyAct{kind, sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile("^" + strings.Replace(pattern, "HOST", `(\S+)`, 1) + "$")
	})}
}

// legacyActs are tried in order.
var legacyActs = []legacyAct{
	newLegacyAct(plan.ActAddLearner, "add HOST as learner"),
	newLegacyAct(plan.ActPromote, "promote the learner on HOST"),
	newLegacyAct(plan.ActRemoveMember, `remove member \w+ on (\S*)`),
	newLegacyAct(plan.ActTransferLeader, "move the leadership (?:away )?from HOST(?: to .*)?"),
	newLegacyAct(plan.ActEnableDowngrade, "let the cluster go down to .*"),
	newLegacyAct(plan.ActCancelDowngrade, "cancel the downgrade"),
	newLegacyAct(plan.ActDefragment, "defragment the member on HOST"),
	newLegacyAct(plan.ActCompact, "compact to .*"),
	newLegacyAct(plan.ActDisarmAlarm, "disarm .*"),
	newLegacyAct(plan.ActAddRole, "add role root"),
	newLegacyAct(plan.ActRemoveUser, "remove user root"),
	newLegacyAct(plan.ActAddUser, "add user root"),
	newLegacyAct(plan.ActGrantRole, "grant role root to user root"),
	newLegacyAct(plan.ActEnableAuth, "enable authentication"),
	newLegacyAct(plan.ActSaveSnapshot, "save (?:a snapshot to .*|and verify a snapshot)"),
	newLegacyAct(plan.ActFetchSnapshot, "make a snapshot of .* on HOST"),
	newLegacyAct(plan.ActAddToInventory, "add HOST to the inventory"),
	newLegacyAct(plan.ActRemoveFromInventory, "remove HOST from the inventory"),
	newLegacyAct(plan.ActRecordClusterID, "remember the cluster's ID"),
	newLegacyAct(plan.ActForgetClusterID, "forget the cluster's ID"),
	newLegacyAct(plan.ActRecordRestore, "note (?:what is|that it is) restored"),
	newLegacyAct(plan.ActMakeCA, "make the CA"),
	newLegacyAct(plan.ActChangeCA, ".* in files/pki"),
	newLegacyAct(plan.ActIssueCert, "issue (?:the certificate of|another certificate for) HOST"),
	newLegacyAct(plan.ActEditTrust, "(?:take the CA out of|add the CA to) .* on HOST"),
	newLegacyAct(plan.ActReissueCert, "sign .* on HOST anew"),
	newLegacyAct(plan.ActRefreshEndpoints, "refresh the endpoints in .* on HOST"),
	newLegacyAct(plan.ActRollBackEndpoints, "put the old endpoints back into .* on HOST"),
	newLegacyAct(plan.ActReloadPatroni, "reload Patroni on HOST"),
	newLegacyAct(plan.ActSystemctl, `systemctl \S+ (?:`+regexp.QuoteMeta(config.VIPManagerUnit)+"|"+regexp.QuoteMeta(config.PatroniUnit)+") on HOST"),
	newLegacyAct(plan.ActStartEtcd, `systemctl start \S+ on HOST`),
	newLegacyAct(plan.ActStopEtcd, `systemctl stop \S+ on HOST`),
	newLegacyAct(plan.ActRestartEtcd, `systemctl restart \S+ on HOST`),
	newLegacyAct(plan.ActSystemctl, "systemctl .* on HOST"),
	newLegacyAct(plan.ActWriteFile, "write .* on HOST"),
	newLegacyAct(plan.ActRemoveFile, "remove .* on HOST"),
	newLegacyAct(plan.ActMakeDir, "make directory .* on HOST"),
	newLegacyAct(plan.ActSetAside, "set aside .* on HOST"),
	newLegacyAct(plan.ActDeleteWorkDir, `delete what is in .*/\.removed-.* on HOST`),
	newLegacyAct(plan.ActDelete, "delete what is in .* on HOST"),
	newLegacyAct(plan.ActInstallProgram, "(?:put program|copy program|install package) .* on HOST"),
	newLegacyAct(plan.ActSendFile, "put .* on HOST"),
	newLegacyAct(plan.ActRestoreData, "restore the data in .* on HOST"),
	newLegacyAct(plan.ActReplayLog, "bring a copy of .* on HOST"),
	newLegacyAct(plan.ActAddSystemUser, "add user .* on HOST"),
}

// legacyKind returns the kind and the host of an action that the first release recorded.
func legacyKind(sentence string) (plan.ActKind, string) {
	for _, a := range legacyActs {
		if m := a.pattern().FindStringSubmatch(sentence); m != nil {
			return a.kind, strings.Join(m[1:], "")
		}
	}
	return "", ""
}

var (
	legacyCluster   = regexp.MustCompile(`^cluster ([0-9a-f]+),`)
	legacySafeguard = map[State]*regexp.Regexp{
		Warned:  regexp.MustCompile(`^waived (\S+):`),
		Refused: regexp.MustCompile(`refused by safeguard ([^\s:]+)`),
	}
)

// upgraded fills in the fields that the first release did not write.
func (rec Record) upgraded() Record {
	if rec.StepID == "" && rec.Step > 0 {
		rec.StepID, _ = StepIDOfTitle(rec.Title)
	}
	if rec.ActKind == "" && rec.Act != "" {
		rec.ActKind, rec.ActHost = legacyKind(rec.Act)
	}
	if rec.Cluster == "" && rec.State == Began && rec.Step == 0 {
		rec.Cluster = firstSubmatch(legacyCluster, rec.Detail)
	}
	if rec.Safeguard == "" && rec.Step == 0 {
		if pattern, ok := legacySafeguard[rec.State]; ok {
			rec.Safeguard = firstSubmatch(pattern, rec.Detail)
		} else if rec.State == Waiting && !strings.Contains(rec.Title, " ") { // a safeguard's name is one word
			rec.Safeguard = rec.Title
		}
	}
	return rec
}

func firstSubmatch(pattern *regexp.Regexp, s string) string {
	if m := pattern.FindStringSubmatch(s); m != nil {
		return m[1]
	}
	return ""
}

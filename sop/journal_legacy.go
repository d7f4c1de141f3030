package sop

// The first release wrote no step IDs and no action kinds. This file derives them
// from the text that it wrote. The tables are frozen: do not update them when a
// title or a message is reworded, or when a step is added.

import (
	"regexp"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/config"
)

// legacyTitles are the step titles of the first release. A final * stands for the
// variable rest of a title, such as a path or a version.
var legacyTitles = map[string]StepID{
	"add as learner":            StepAddLearner,
	"wait until caught up":      StepWaitCaughtUp,
	"promote to voter":          StepPromote,
	"hand over the leadership":  StepTransferLeader,
	"remove member *":           StepRemoveMember,
	"add to the inventory":      StepAddToInventory,
	"remove from the inventory": StepRemoveFromInventory,
	"remember the cluster's ID": StepRecordClusterID,
	"forget the cluster's ID":   StepForgetClusterID,
	"start etcd":                StepStart,
	"stop etcd":                 StepStop,
	"restart etcd":              StepRestart,
	"restart etcd, so that Patroni asks for the members": StepRestart,
	"let it publish its name again":                      StepRestartLearner,
	"wait until it answers":                              StepWaitMember,
	"wait until it serves":                               StepWaitServing,
	"wait until all members agree":                       StepWaitCluster,
	"wait until the members answer":                      StepWaitCluster,
	"soak":                                               StepSoak,
	"enable the unit":                                    StepEnableUnit,
	"disable the unit":                                   StepDisableUnit,
	"mask the unit":                                      StepMaskUnit,
	"unmask the unit":                                    StepUnmaskUnit,
	"let systemd read the unit":                          StepDaemonReload,
	"install etcd":                                       StepInstallEtcd,
	"install etcdutl":                                    StepInstallEtcdutl,
	"add the user *":                                     StepAddSystemUser,
	"make *":                                             StepMakeDir,
	"write etcd.conf":                                    StepWriteConfig,
	"set initial-cluster-state to existing":              StepSetStateExisting,
	"write the unit":                                     StepWriteUnit,
	"lift the start timeout while it joins":              StepMakeDropInDir,
	"write the join drop-in":                             StepWriteDropIn,
	"remove the join drop-in":                            StepRemoveDropIn,
	"keep a copy of the configuration":                   StepBackUpConfig,
	"keep a copy of the unit":                            StepBackUpUnit,
	"remove the old etcd.conf":                           StepRemoveConfig,
	"remove the configuration":                           StepRemoveConfig,
	"remove the unit's file":                             StepRemoveUnit,
	"remove the key":                                     StepRemoveKey,
	"set aside *":                                        StepSetAsideData,
	"delete what is in *":                                StepDeleteData,
	"delete configuration and key":                       StepDeleteConfigDir,
	"refresh etcd.conf":                                  StepRefreshConfig,
	"write etcdctl's environment":                        StepWriteClientEnv,
	"write etcdctl.sh":                                   StepWriteClientEnv,
	"refresh etcdctl.sh":                                 StepRefreshClientEnv,
	"remove etcdctl's environment":                       StepRemoveClientEnv,
	"refresh patroni.yml":                                StepRefreshPatroni,
	"refresh patronictl.yml":                             StepRefreshPatronictl,
	"reload Patroni":                                     StepReloadPatroni,
	"see that *":                                         StepCheckPostgres,
	"refresh vip-manager.yml":                            StepRefreshVIPManager,
	"restart vip-manager":                                StepRestartVIPManager,
	"wait for the VIP":                                   StepWaitVIP,
	"put the old list back if the VIP stays away":        StepRollBackVIPManager,
	"restart vip-manager with the old list then":         StepRestartAfterRollback,
	"see that the VIP is up with the new list":           StepCheckVIP,
	"write the monitoring target of *":                   StepWriteTarget,
	"remove the monitoring target *":                     StepRemoveTarget,
	"save a snapshot":                                    StepSnapshot,
	"save and verify":                                    StepSnapshot,
	"replay the log":                                     StepReplayLog,
	"fetch and verify":                                   StepFetchSnapshot,
	"note what is restored":                              StepBeginRestore,
	"send the snapshot":                                  StepSendSnapshot,
	"restore the data":                                   StepRestoreData,
	"delete the copy in *":                               StepDeleteWorkDir,
	"note that it is restored":                           StepFinishRestore,
	"defragment":                                         StepDefragment,
	"compact":                                            StepCompact,
	"compact by one more, so that what is free is counted": StepCompactAgain,
	"disarm *":                  StepDisarmAlarm,
	"bring etcd *":              StepSendRelease,
	"keep etcd *":               StepBackUpRelease,
	"put etcd *":                StepInstallRelease,
	"install etcd *":            StepInstallRelease,
	"enable the downgrade to *": StepEnableDowngrade,
	"cancel the downgrade":      StepCancelDowngrade,
	"wait until the data is in the form of *": StepWaitStorageVersion,
	"wait for cluster version *":              StepWaitClusterVersion,
	"make the CA":                             StepMakeCA,
	"issue the certificate":                   StepIssueCert,
	"write ca.crt":                            StepWriteCACert,
	"write server.crt":                        StepWriteCert,
	"write server.key":                        StepWriteKey,
	"wait until it is served":                 StepWaitCertServed,
	"trust it here":                           StepTrustCALocally,
	"trust it in *":                           StepTrustCA,
	"let the other CA sign":                   StepSwitchCA,
	"sign anew *":                             StepReissueClientCert,
	"try it with *":                           StepCheckClientTLS,
	"trust it no more in *":                   StepDistrustCA,
	"trust it no more here":                   StepDistrustCALocally,
	"put it aside":                            StepArchiveCA,
	"add role root":                           StepAddRootRole,
	"remove a user root whose password nobody can tell": StepRemoveRootUser,
	"add user root":                 StepAddRootUser,
	"grant root its role":           StepGrantRootRole,
	"enable authentication":         StepEnableAuth,
	"wait until all clients get in": StepWaitClientsLogIn,
}

// StepIDOfTitle returns the ID of the step that had this title in the first release.
// The variable rest of a title may be left out: "remove member" is enough.
func StepIDOfTitle(title string) (StepID, bool) {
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
func StepIDsOfTitlePrefix(words string) []StepID {
	var ids []StepID
	for title, id := range legacyTitles {
		if strings.HasPrefix(title+" ", words+" ") {
			ids = append(ids, id)
		}
	}
	if id, ok := StepIDOfTitle(words); ok && len(ids) == 0 { // the words reach into the variable rest
		return []StepID{id}
	}
	if slices.Contains(ids, StepMaskUnit) {
		ids = append(ids, StepRemoveConfig)
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// A legacyAct matches the sentence with which the first release recorded one kind of
// action. A group in the pattern captures the host.
type legacyAct struct {
	kind    ActKind
	pattern *regexp.Regexp
}

func recordedAs(kind ActKind, pattern string) legacyAct {
	return legacyAct{kind, regexp.MustCompile("^" + strings.Replace(pattern, "HOST", `(\S+)`, 1) + "$")}
}

// legacyActs are tried in order.
var legacyActs = []legacyAct{
	recordedAs(ActAddLearner, "add HOST as learner"),
	recordedAs(ActPromote, "promote the learner on HOST"),
	recordedAs(ActRemoveMember, `remove member \w+ on (\S*)`),
	recordedAs(ActTransferLeader, "move the leadership (?:away )?from HOST(?: to .*)?"),
	recordedAs(ActEnableDowngrade, "let the cluster go down to .*"),
	recordedAs(ActCancelDowngrade, "cancel the downgrade"),
	recordedAs(ActDefragment, "defragment the member on HOST"),
	recordedAs(ActCompact, "compact to .*"),
	recordedAs(ActDisarmAlarm, "disarm .*"),
	recordedAs(ActAddRole, "add role root"),
	recordedAs(ActRemoveUser, "remove user root"),
	recordedAs(ActAddUser, "add user root"),
	recordedAs(ActGrantRole, "grant role root to user root"),
	recordedAs(ActEnableAuth, "enable authentication"),
	recordedAs(ActSaveSnapshot, "save (?:a snapshot to .*|and verify a snapshot)"),
	recordedAs(ActFetchSnapshot, "make a snapshot of .* on HOST"),
	recordedAs(ActAddToInventory, "add HOST to the inventory"),
	recordedAs(ActRemoveFromInventory, "remove HOST from the inventory"),
	recordedAs(ActRecordClusterID, "remember the cluster's ID"),
	recordedAs(ActForgetClusterID, "forget the cluster's ID"),
	recordedAs(ActRecordRestore, "note (?:what is|that it is) restored"),
	recordedAs(ActMakeCA, "make the CA"),
	recordedAs(ActChangeCA, ".* in files/pki"),
	recordedAs(ActIssueCert, "issue (?:the certificate of|another certificate for) HOST"),
	recordedAs(ActEditTrust, "(?:take the CA out of|add the CA to) .* on HOST"),
	recordedAs(ActReissueCert, "sign .* on HOST anew"),
	recordedAs(ActRefreshEndpoints, "refresh the endpoints in .* on HOST"),
	recordedAs(ActRollBackEndpoints, "put the old endpoints back into .* on HOST"),
	recordedAs(ActReloadPatroni, "reload Patroni on HOST"),
	recordedAs(ActSystemctl, `systemctl \S+ (?:`+regexp.QuoteMeta(config.VIPManagerUnit)+"|"+regexp.QuoteMeta(config.PatroniUnit)+") on HOST"),
	recordedAs(ActStartEtcd, `systemctl start \S+ on HOST`),
	recordedAs(ActStopEtcd, `systemctl stop \S+ on HOST`),
	recordedAs(ActRestartEtcd, `systemctl restart \S+ on HOST`),
	recordedAs(ActSystemctl, "systemctl .* on HOST"),
	recordedAs(ActWriteFile, "write .* on HOST"),
	recordedAs(ActRemoveFile, "remove .* on HOST"),
	recordedAs(ActMakeDir, "make directory .* on HOST"),
	recordedAs(ActSetAside, "set aside .* on HOST"),
	recordedAs(ActDeleteWorkDir, `delete what is in .*/\.removed-.* on HOST`),
	recordedAs(ActDelete, "delete what is in .* on HOST"),
	recordedAs(ActInstallProgram, "(?:put program|copy program|install package) .* on HOST"),
	recordedAs(ActSendFile, "put .* on HOST"),
	recordedAs(ActRestoreData, "restore the data in .* on HOST"),
	recordedAs(ActReplayLog, "bring a copy of .* on HOST"),
	recordedAs(ActAddSystemUser, "add user .* on HOST"),
}

// legacyKind returns the kind and the host of an action that the first release recorded.
func legacyKind(sentence string) (ActKind, string) {
	for _, a := range legacyActs {
		if m := a.pattern.FindStringSubmatch(sentence); m != nil {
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
		rec.Cluster = firstGroup(legacyCluster, rec.Detail)
	}
	if rec.Safeguard == "" && rec.Step == 0 {
		if pattern, ok := legacySafeguard[rec.State]; ok {
			rec.Safeguard = firstGroup(pattern, rec.Detail)
		} else if rec.State == Waiting && !strings.Contains(rec.Title, " ") { // a safeguard's name is one word
			rec.Safeguard = rec.Title
		}
	}
	return rec
}

func firstGroup(pattern *regexp.Regexp, s string) string {
	if m := pattern.FindStringSubmatch(s); m != nil {
		return m[1]
	}
	return ""
}

package moment

import (
	"regexp"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/target"
)

// The first release named steps by their titles. This file keeps such names working.

// legacyIDs returns the IDs of the steps that a title of the first release, or its first
// words, stood for.
func legacyIDs(title string) []plan.StepID {
	if id := plan.StepID(title); id == plan.StepCompact {
		return []plan.StepID{id, plan.StepCompactAgain} // both titles began with this word
	} else if id.Known() || target.IsCustomStep(id) {
		return []plan.StepID{id}
	}
	return journal.StepIDsOfTitlePrefix(title)
}

// hasDetailsOf reports whether a step's title has the paths, versions and other values
// of the title that a scenario names. "set aside /wal" does not match "set aside /data".
func hasDetailsOf(named, title string) bool {
	words := strings.Fields(named)
	id, _ := journal.StepIDOfTitle(named)
	for fixed := 1; fixed < len(words); fixed++ {
		if open, ok := journal.StepIDOfTitle(strings.Join(words[:fixed], " ") + " *"); !ok || open != id {
			continue
		}
		have := strings.Fields(strings.ReplaceAll(unstamped(title), ",", " "))
		return !slices.ContainsFunc(words[fixed:], func(w string) bool {
			w = strings.TrimSuffix(w, ",")
			plain := strings.Trim(w, "abcdefghijklmnopqrstuvwxyz") == ""
			return !plain && !slices.Contains(have, w)
		})
	}
	return true
}

// trailingID matches the member ID at the end of a removal step's title.
var trailingID = regexp.MustCompile(` [0-9a-f]{8,16}$`)

// LegacyPointStep is the part of a kill point's name that the first release made from
// the step's title.
func LegacyPointStep(m Moment) string {
	return Slug(trailingID.ReplaceAllString(unstamped(ReleasedTitle(m)), ""))
}

// ReleasedTitle returns the title that the moment's step had in the first release.
func ReleasedTitle(m Moment) string {
	if id, ok := journal.StepIDOfTitle(m.Title); ok && id == m.StepID {
		return m.Title
	}
	reworded := rewordedTitles()[m.StepID]
	if len(reworded) == 1 {
		return reworded[0]
	}
	return strings.NewReplacer(reworded...).Replace(m.Title)
}

// rewordedTitles lists the steps whose title differs from the first release. An entry is
// the old title or, if the title has a variable part, pairs of new and old words.
func rewordedTitles() map[plan.StepID][]string {
	refresh := []string{"update ", "refresh "}
	return map[plan.StepID][]string{
		plan.StepRemoveKey:            {"remove the key"},
		plan.StepWaitCaughtUp:         {"wait until caught up"},
		plan.StepTransferLeader:       {"hand over the leadership"},
		plan.StepRecordClusterID:      {"remember the cluster's ID"},
		plan.StepForgetClusterID:      {"forget the cluster's ID"},
		plan.StepRestart:              {"restart etcd, so that Patroni asks for the members"},
		plan.StepRestartLearner:       {"let it publish its name again"},
		plan.StepWaitMember:           {"wait until it answers"},
		plan.StepWaitServing:          {"wait until it serves"},
		plan.StepWaitCluster:          {"wait until all members agree"},
		plan.StepDaemonReload:         {"let systemd read the unit"},
		plan.StepMakeDir:              {"create ", "make "},
		plan.StepMakeDropInDir:        {"lift the start timeout while it joins"},
		plan.StepWriteDropIn:          {"write the join drop-in"},
		plan.StepBackUpConfig:         {"keep a copy of the configuration"},
		plan.StepBackUpUnit:           {"keep a copy of the unit"},
		plan.StepRemoveConfig:         {"remove the configuration"},
		plan.StepRemoveUnit:           {"remove the unit's file"},
		plan.StepDeleteData:           {"delete the contents of ", "delete what is in "},
		plan.StepRefreshConfig:        {"refresh etcd.conf"},
		plan.StepWriteConfig:          {"write etcd.conf"},
		plan.StepWriteCACert:          {"write ca.crt"},
		plan.StepWriteCert:            {"write server.crt"},
		plan.StepWriteKey:             {"write server.key"},
		plan.StepRefreshClientEnv:     refresh,
		plan.StepRefreshPatroni:       refresh,
		plan.StepRefreshPatronictl:    refresh,
		plan.StepRefreshVIPManager:    refresh,
		plan.StepCheckPostgres:        {"check that ", "see that ", " keeps running", " goes on"},
		plan.StepRollBackVIPManager:   {"put the old list back if the VIP stays away"},
		plan.StepRestartAfterRollback: {"restart vip-manager with the old list then"},
		plan.StepCheckVIP:             {"see that the VIP is up with the new list"},
		plan.StepReplayLog:            {"replay the log"},
		plan.StepBeginRestore:         {"note what is restored"},
		plan.StepFinishRestore:        {"note that it is restored"},
		plan.StepCompactAgain:         {"compact by one more, so that what is free is counted"},
		plan.StepSendRelease:          {"copy ", "bring "},
		plan.StepBackUpRelease:        {"back up ", "keep "},
		plan.StepWaitStorageVersion:   {"wait for storage version ", "wait until the data is in the form of "},
		plan.StepMakeCA:               {"make the CA"},
		plan.StepWaitCertServed:       {"wait until it is served"},
		plan.StepTrustCALocally:       {"trust it here"},
		plan.StepTrustCA:              {"add the CA to ", "trust it in "},
		plan.StepSwitchCA:             {"let the other CA sign"},
		plan.StepReissueClientCert:    {"reissue ", "sign anew "},
		plan.StepCheckClientTLS:       {"test TLS with ", "try it with "},
		plan.StepDistrustCA:           {"remove the CA from ", "trust it no more in "},
		plan.StepDistrustCALocally:    {"trust it no more here"},
		plan.StepArchiveCA:            {"put it aside"},
		plan.StepRemoveRootUser:       {"remove a user root whose password nobody can tell"},
		plan.StepGrantRootRole:        {"grant root its role"},
		plan.StepWaitClientsLogIn:     {"wait until all clients get in"},
	}
}

var anyStamp = regexp.MustCompile(StampPattern)

// unstamped replaces the timestamps in a title with STAMP, as scenarios write them.
func unstamped(title string) string { return anyStamp.ReplaceAllString(title, "STAMP") }

// Slug turns a title into lower-case words joined by hyphens.
func Slug(title string) string {
	mapped := strings.Map(func(r rune) rune {
		if r >= 'a' && r <= 'z' || r >= '0' && r <= '9' {
			return r
		}
		return '-'
	}, strings.ToLower(title))
	return strings.Trim(regexp.MustCompile("-+").ReplaceAllString(mapped, "-"), "-")
}

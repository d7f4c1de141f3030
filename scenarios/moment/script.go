package moment

import (
	"slices"
	"strings"
)

// etcdctlCalls are the commands of etcdctl that are moments of their own, and whether they
// change the cluster.
func etcdctlCalls() map[string]bool {
	return map[string]bool{
		"member add": true, "member promote": true, "member remove": true, "member update": true, "member list": false,
		"move-leader": true, "defrag": true, "compaction": true, "alarm disarm": true, "alarm list": false,
		"endpoint health": false, "endpoint status": false, "endpoint hashkv": false, "snapshot save": false,
		"auth enable": true, "auth disable": true, "put": true, "del": true, "txn": true, "get": false,
	}
}

// CallSteps returns the steps that stand for a script's calls, and whether they may change
// the cluster.
func CallSteps() map[string]bool {
	steps := map[string]bool{"ssh": true, "scp": false, "sftp": false, "etcdrill": true, "etcdctl-other": false}
	for call, changes := range etcdctlCalls() {
		steps[etcdctlStep(call)] = changes
	}
	return steps
}

func etcdctlStep(call string) string { return "etcdctl-" + strings.ReplaceAll(call, " ", "-") }

// CallStep returns the step of a command line, and the one of the hosts that it connects to.
func CallStep(line string, hosts []string) (step, host string) {
	program, args, _ := strings.Cut(line, " ")
	words := strings.Fields(args)
	if program == "etcdctl" {
		calls := etcdctlCalls()
		for i := range words {
			for _, call := range []string{words[i], strings.Join(words[i:min(i+2, len(words))], " ")} {
				if _, ok := calls[call]; ok {
					return etcdctlStep(call), ""
				}
			}
		}
		return "etcdctl-other", ""
	}
	for _, word := range words {
		word = word[strings.IndexByte(word, '@')+1:]
		if i := slices.IndexFunc(hosts, func(h string) bool { return word == h || strings.HasPrefix(word, h+":") }); i >= 0 {
			return program, hosts[i]
		}
	}
	return program, ""
}

// The events that a cluster shows. Faults of a script are bound to them.
const (
	MemberAdded    = "member-added" // as a learner or as a voter
	LearnerAdded   = "learner-added"
	MemberStarted  = "member-started" // a new member has joined for the first time
	LearnerStarted = "learner-started"
	Promoted       = "promoted"
	MemberRemoved  = "member-removed"
	LeaderChanged  = "leader-changed"
)

// EventNames returns the names of all events of a cluster.
func EventNames() []string {
	return []string{MemberAdded, LearnerAdded, MemberStarted, LearnerStarted, Promoted, MemberRemoved, LeaderChanged}
}

// OutputPattern returns the regular expression of a step that is written as /PATTERN/.
func OutputPattern(step string) (pattern string, ok bool) {
	if len(step) < 3 || step[0] != '/' || step[len(step)-1] != '/' {
		return "", false
	}
	return step[1 : len(step)-1], true
}

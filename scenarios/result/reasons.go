package result

import (
	"cmp"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/lab/check"
)

// The names under which a summary has the causes of a violation. Only the last is also a check.
const (
	WrongMemberCheck = "wrong-member" // a script has removed one member, and the data of another
	LogsCheck        = "logs"         // why etcd does not start or join on a host, from the logs of all hosts
	DiagnosisCheck   = "status"       // what status found
	ClientsCheck     = "clients"      // why etcd rejects the clients, from their files or their errors
)

// RerunWarning names the warning that a command which has stopped cannot be run again.
const RerunWarning = "can-run-again"

// causeRank orders checkers from that of the most specific cause, 0, to those that may find consequences.
func causeRank(checker string) int {
	causes := []string{
		WrongMemberCheck, LogsCheck, DiagnosisCheck, ClientsCheck, OneClusterCheck, BackupCheck, RestartCheck, WritesCheck, ClientURLCheck,
		QuorumCheck, LeaseCheck, GatewayCheck, check.NoAckedWriteLost().Name,
	}
	if i := slices.Index(causes, checker); i >= 0 {
		return i
	}
	return len(causes)
}

// namesCause reports whether a finding is more specific than a failed command or a consequence.
func namesCause(f Finding) bool { return causeRank(f.Checker) < causeRank("") }

// findingOf returns the finding behind an entry of Summary.Reasons, or the zero value.
func findingOf(s *Summary, reason string) Finding {
	if i := slices.IndexFunc(s.Blamed, func(f Finding) bool { return reasonOf(f) == reason }); i >= 0 {
		return s.Blamed[i]
	}
	return Finding{}
}

// Conclude finishes the reasons of a run. A check that a violation kept from deciding is marked as
// skipped, and is no further reason. The most specific cause comes first.
func Conclude(s *Summary) {
	// Comparing the hashes needs a write, also in a scenario that expects writes to fail.
	rejectsWrites := CheckFailed(s, WritesCheck)
	isConsequence := func(f Finding) bool {
		undecided := f.Verdict == Unknown || f.Verdict == Infra && f.Checker != ""
		return undecided && (s.Verdict == Violation || rejectsWrites && f.Checker == check.HashesAgree().Name)
	}
	for i, f := range s.Checks {
		if isConsequence(f) {
			s.Checks[i].Verdict = Skipped
		}
	}
	for _, f := range s.Blamed {
		if isConsequence(f) {
			s.Reasons = slices.DeleteFunc(s.Reasons, func(reason string) bool { return reason == reasonOf(f) })
		}
	}
	blamed := len(s.Blamed)
	if s.Blamed = slices.DeleteFunc(s.Blamed, isConsequence); blamed > 0 && len(s.Blamed) == 0 && s.Verdict == Unknown {
		s.Verdict = Pass
		RequireViolations(s)
	}
	if s.Verdict != Violation {
		return
	}
	rank := func(reason string) int {
		if f := findingOf(s, reason); f.Verdict == Violation {
			return causeRank(f.Checker)
		}
		return causeRank("") + 1
	}
	slices.SortStableFunc(s.Reasons, func(a, b string) int { return cmp.Compare(rank(a), rank(b)) })
}

// Undecide turns the violations of some checks into one reason why the verdict is unknown.
func Undecide(s *Summary, why string, checks []string) {
	isVoid := func(f Finding) bool {
		return f.Verdict != Pass && f.Verdict != Skipped && slices.Contains(checks, f.Checker)
	}
	if !slices.ContainsFunc(s.Blamed, isVoid) {
		return
	}
	for i, f := range s.Checks {
		if isVoid(f) {
			s.Checks[i].Verdict, s.Checks[i].Reason = Unknown, why
		}
	}
	others := slices.DeleteFunc(s.Blamed, isVoid)
	s.Verdict, s.Blamed, s.Reasons = Pass, nil, nil
	Blame(s, Unknown, "%s", why)
	for _, f := range others {
		BlameFinding(s, f)
	}
}

// AddHint adds a line to the first reason of a violation. An empty hint adds nothing.
func AddHint(s *Summary, hint string) {
	if hint == "" || s.Verdict != Violation || len(s.Reasons) == 0 {
		return
	}
	first := findingOf(s, s.Reasons[0])
	Reword(s, first, first.Reason+"\nhint: "+hint)
}

// Reword gives a finding another reason, if the summary has that finding.
func Reword(s *Summary, f Finding, reason string) {
	reworded := f
	reworded.Reason = reason
	replaceFinding(s, f, reworded)
}

func replaceFinding(s *Summary, old, changed Finding) {
	i, at := slices.Index(s.Blamed, old), slices.Index(s.Reasons, reasonOf(old))
	if i >= 0 && at >= 0 {
		s.Blamed[i] = changed
		s.Reasons[at] = reasonOf(changed)
	}
}

// StartsWithCause reports whether the first reason is a cause, under which the others are folded.
func StartsWithCause(s *Summary) bool {
	return len(s.Reasons) > 0 && namesCause(findingOf(s, s.Reasons[0]))
}

// FindingKind returns the part of a finding that is the same in every run: the checker, and the first
// line of the reason without the words that contain a digit.
func FindingKind(f Finding) string {
	line, _, _ := strings.Cut(strings.Replace(f.Reason, taskNote(f.Task), "", 1), "\n")
	words := slices.DeleteFunc(strings.Fields(line), func(w string) bool { return strings.ContainsAny(w, "0123456789") })
	return f.Checker + ": " + strings.Join(words, " ")
}

// RecoversCheck fails if the cluster is not healthy after the command.
const RecoversCheck = "cluster-recovers"

// WriteGapCheck fails if writes pause for longer than the scenario allows.
const WriteGapCheck = "max-write-gap"

// BackupCheck fails if the cluster lacks data that a script could have brought back after a disaster.
const BackupCheck = "backup-restored"

// OneClusterCheck fails if a script has left a second cluster, or has left members out after a disaster.
const OneClusterCheck = "one-cluster"

// QuorumCheck fails if the command cost the cluster its quorum.
const QuorumCheck = "quorum-kept"

// RestartCheck fails if a member does not start again with the files on its host.
const RestartCheck = "survives-restart"

// WritesCheck fails if the cluster accepts no write at the end.
const WritesCheck = "accepts-writes"

// ClientURLCheck fails if clients cannot reach a member that runs.
const ClientURLCheck = "client-urls-work"

// LeaseCheck fails if a client lost the key that it held with a long-lived lease.
const LeaseCheck = "lease-kept"

// GatewayCheck fails if etcd's HTTP gateway stopped serving clients.
const GatewayCheck = "gateway-works"

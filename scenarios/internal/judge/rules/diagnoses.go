package rules

import (
	"errors"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop"
)

// DiagnosisText describes a diagnosis in one line.
func DiagnosisText(d sop.Diagnosis) string { return sop.Plain(d.Message, true) + " [" + d.ID + "]" }

// breaksMember reports whether a diagnosis says why a member does not work.
func breaksMember(d sop.Diagnosis) bool {
	return strings.HasPrefix(d.ID, "tls-") && d.ID != "tls-expiring" || slices.Contains([]string{
		"split-cluster", "config-unusable", "peer-url-wrong", "client-url-wrong", "member-binary-unusable", "member-crash-loop", "member-wiped",
		"member-foreign", "member-data-damaged", "member-disk-full", "member-port-taken", "member-permission-denied",
	}, d.ID)
}

// IsSame reports whether two diagnoses are the same finding, perhaps at different times.
func IsSame(a, b sop.Diagnosis) bool { return a.ID == b.ID && a.Host == b.Host }

// isSymptom reports whether the message of a diagnosis says only what was seen. Its Cause says why, if status
// has found that out.
func isSymptom(d sop.Diagnosis) bool {
	return isOfClient(d) || slices.Contains([]string{
		"member-unstarted", "member-partitioned", "member-unresponsive", "peer-link-down", "client-url-unreachable",
		"cluster-unreachable",
	}, d.ID)
}

// isOfClient reports whether a diagnosis says that a running Patroni or vip-manager does not work.
func isOfClient(d sop.Diagnosis) bool {
	isFailure := d.Severity != sop.SeverityWarning
	return isFailure && (d.ID == "client-fails" || d.ID == "patroni-without-etcd")
}

// isRisk reports whether a diagnosis is about unsafe-no-fsync, which does harm only in a power cut.
func isRisk(d sop.Diagnosis) bool {
	return d.ID == "dangerous-setting" && d.Severity == sop.SeverityWarning
}

// IsCause reports whether a diagnosis explains failed checks. A member that is merely stopped or
// unreachable, for no known reason, is a consequence.
func IsCause(d sop.Diagnosis) bool {
	switch d.ID {
	case "dangerous-setting", "settings-rejected", "alarm-nospace", "addresses-changed", "ca-expired":
		return true
	}
	if isSymptom(d) {
		return !d.CauseUnknown
	}
	return breaksMember(d) || strings.HasPrefix(d.ID, "data-")
}

// isClue reports whether status does not know the cause of a failure, and has evidence such as a line of a log.
func isClue(d sop.Diagnosis) bool {
	return d.CauseUnknown && len(d.Evidence) > 0 && d.Severity != sop.SeverityWarning
}

// Lasts reports whether a member stays unhealthy until somebody acts.
func Lasts(d sop.Diagnosis) bool { return breaksMember(d) || d.ID == "member-stopped" }

// DangerOn returns the diagnosis of a setting with which the member on a host must not start.
func DangerOn(name string, found []sop.Diagnosis) error {
	for _, d := range found {
		if d.Host == name && d.ID == "dangerous-setting" && d.Severity == sop.SeverityCritical {
			return errors.New(DiagnosisText(d))
		}
	}
	return nil
}

// CauseOn returns the diagnosis that says why the member on a host does not work, with its evidence
// on further lines. The member's own fault comes first. It is empty if there is none.
func CauseOn(name string, found []sop.Diagnosis) string {
	for _, explains := range []func(d sop.Diagnosis) bool{
		func(d sop.Diagnosis) bool { return d.Host == name && Lasts(d) },
		func(d sop.Diagnosis) bool { return IsCause(d) && !isRisk(d) && !isOfClient(d) },
		func(d sop.Diagnosis) bool { return d.Host == name && isClue(d) && !isOfClient(d) },
	} {
		if i := slices.IndexFunc(found, explains); i >= 0 {
			return withEvidence(found[i])
		}
	}
	return ""
}

// CauseText describes a diagnosis as the reason of a violation. Further lines have what its message does not say.
func CauseText(d sop.Diagnosis) string {
	if isSymptom(d) || isClue(d) {
		return withEvidence(d)
	}
	return DiagnosisText(d)
}

func withEvidence(d sop.Diagnosis) string {
	lines := []string{DiagnosisText(d)}
	if isSymptom(d) && !d.CauseUnknown && d.Cause != "" {
		lines = append(lines, d.Cause)
	}
	return sop.Plain(strings.Join(append(lines, d.Evidence...), "\n"), true)
}

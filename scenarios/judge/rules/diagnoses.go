package rules

import (
	"errors"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/status/report"
)

// DiagnosisText describes a diagnosis in one line.
func DiagnosisText(d report.Diagnosis) string {
	return textfmt.Plain(d.Message, true) + " [" + d.ID + "]"
}

// breaksMember reports whether a diagnosis says why a member does not work.
func breaksMember(d report.Diagnosis) bool {
	return strings.HasPrefix(d.ID, "tls-") && d.ID != "tls-expiring" || slices.Contains([]string{
		"split-cluster", "config-unusable", "peer-url-wrong", "client-url-wrong", "member-binary-unusable", "member-crash-loop", "member-wiped",
		"member-foreign", "member-data-damaged", "member-disk-full", "member-port-taken", "member-permission-denied",
	}, d.ID)
}

// IsSame reports whether two diagnoses are the same finding, perhaps at different times.
func IsSame(a, b report.Diagnosis) bool { return a.ID == b.ID && a.Host == b.Host }

// isSymptom reports whether the message of a diagnosis says only what was seen. Its Cause says why, if status
// has found that out.
func isSymptom(d report.Diagnosis) bool {
	return isOfClient(d) || slices.Contains([]string{
		"member-unstarted", "member-partitioned", "member-unresponsive", "peer-link-down", "client-url-unreachable",
		"cluster-unreachable",
	}, d.ID)
}

// isOfClient reports whether a diagnosis says that a running Patroni or vip-manager does not work.
func isOfClient(d report.Diagnosis) bool {
	isFailure := d.Severity != advice.SeverityWarning
	return isFailure && (d.ID == "client-fails" || d.ID == "patroni-without-etcd")
}

// isRisk reports whether a diagnosis is about unsafe-no-fsync, which does harm only in a power cut.
func isRisk(d report.Diagnosis) bool {
	return d.ID == "dangerous-setting" && d.Severity == advice.SeverityWarning
}

// IsCause reports whether a diagnosis explains failed checks. A member that is merely stopped or
// unreachable, for no known reason, is a consequence.
func IsCause(d report.Diagnosis) bool {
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
func isClue(d report.Diagnosis) bool {
	return d.CauseUnknown && len(d.Evidence) > 0 && d.Severity != advice.SeverityWarning
}

// Lasts reports whether a member stays unhealthy until somebody acts.
func Lasts(d report.Diagnosis) bool { return breaksMember(d) || d.ID == "member-stopped" }

// DangerOn returns the diagnosis of a setting with which the member on a host must not start.
func DangerOn(name string, found []report.Diagnosis) error {
	for _, d := range found {
		if d.Host == name && d.ID == "dangerous-setting" && d.Severity == advice.SeverityCritical {
			return errors.New(DiagnosisText(d))
		}
	}
	return nil
}

// CauseOn returns the diagnosis that says why the member on a host does not work, with its evidence
// on further lines. The member's own fault comes first. It is empty if there is none.
func CauseOn(name string, found []report.Diagnosis) string {
	for _, explains := range []func(d report.Diagnosis) bool{
		func(d report.Diagnosis) bool { return d.Host == name && Lasts(d) },
		func(d report.Diagnosis) bool { return IsCause(d) && !isRisk(d) && !isOfClient(d) },
		func(d report.Diagnosis) bool { return d.Host == name && isClue(d) && !isOfClient(d) },
	} {
		if i := slices.IndexFunc(found, explains); i >= 0 {
			return withEvidence(found[i])
		}
	}
	return ""
}

// CauseText describes a diagnosis as the reason of a violation. Further lines have what its message does not say.
func CauseText(d report.Diagnosis) string {
	if isSymptom(d) || isClue(d) {
		return withEvidence(d)
	}
	return DiagnosisText(d)
}

func withEvidence(d report.Diagnosis) string {
	lines := []string{DiagnosisText(d)}
	if isSymptom(d) && !d.CauseUnknown && d.Cause != "" {
		lines = append(lines, d.Cause)
	}
	return textfmt.Plain(strings.Join(append(lines, textfmt.Strings(d.Evidence)...), "\n"), true)
}

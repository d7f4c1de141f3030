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

// IsCause reports whether a diagnosis explains failed checks. A member that is merely stopped or
// unreachable, for no known reason, is a consequence.
func IsCause(d sop.Diagnosis) bool {
	switch d.ID {
	case "dangerous-setting", "settings-rejected", "alarm-nospace", "addresses-changed", "ca-expired":
		return true
	case "member-unstarted", "member-partitioned", "member-unresponsive", "peer-link-down", "client-url-unreachable":
		return !strings.HasPrefix(d.Cause, "The cause is not known") // status has found evidence for one
	}
	return breaksMember(d) || strings.HasPrefix(d.ID, "data-")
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
	i := slices.IndexFunc(found, func(d sop.Diagnosis) bool { return d.Host == name && Lasts(d) })
	if i < 0 {
		i = slices.IndexFunc(found, IsCause)
	}
	if i < 0 {
		return ""
	}
	return strings.Join(append([]string{DiagnosisText(found[i])}, found[i].Evidence...), "\n")
}

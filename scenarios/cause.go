package scenarios

import (
	"cmp"
	"context"
	"encoding/json"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/lab/check"
	"github.com/etcdrill/etcdrill/sop"
)

// diagnose asks status why a cluster that failed a check is broken. The faults must be removed.
// A member that is merely stopped or unreachable is a consequence, and not a cause.
func (ev *evidence) diagnose(ctx context.Context) {
	if ev.summary.Verdict != Violation || len(ev.intended) == 0 || ev.summary.failed(restartCheck) {
		return
	}
	ctx, stop := context.WithTimeout(ctx, time.Minute)
	defer stop()
	o, err := ev.rig.Command(ctx, Command{Args: []string{"status", "-sudo", "-json"}, Out: ev.dir.path("operators", "diagnosis")})
	if err != nil {
		return // the failed checks are reported as they are
	}
	due, _ := needingAction(o)
	for _, d := range due {
		if strings.HasPrefix(d.ID, "tls-") || strings.HasPrefix(d.ID, "data-") || slices.Contains(rootCauses, d.ID) {
			ev.summary.blamed(Finding{Checker: diagnosisCheck, Verdict: Violation, Reason: sop.Plain(d.Message, true) + " [" + d.ID + "]"})
		}
	}
}

var rootCauses = []string{"split-cluster", "config-unusable", "peer-url-wrong", "dangerous-setting", "member-binary-unusable", "member-crash-loop",
	"member-wiped", "member-foreign", "member-data-damaged", "member-disk-full", "member-port-taken", "member-permission-denied"}

// diagnosisCheck is the name under which a summary has what status found.
const diagnosisCheck = "status"

// causeRank orders reasons from the most specific cause, 0, to those that may be consequences.
func causeRank(reason string) int {
	causes := []string{diagnosisCheck, restartCheck, quorumCheck, check.NoAckedWriteLost().Name}
	if i := slices.IndexFunc(causes, func(name string) bool { return strings.HasPrefix(reason, name+": ") }); i >= 0 {
		return i
	}
	return len(causes)
}

// causeFirst sorts the reasons of a violation. Those of one rank stay in the order in which they
// were found.
func (s *Summary) causeFirst() {
	if s.Verdict != Violation {
		return
	}
	inconclusive := func(reason string) bool {
		return slices.ContainsFunc(s.Blamed, func(f Finding) bool { return f.Verdict != Violation && strings.HasSuffix(reason, f.Reason) })
	}
	rank := func(reason string) int {
		if inconclusive(reason) {
			return causeRank("") + 1
		}
		return causeRank(reason)
	}
	slices.SortStableFunc(s.Reasons, func(a, b string) int { return cmp.Compare(rank(a), rank(b)) })
}

// explained reports whether the first reason is a cause, under which the others are folded.
func explained(reasons []string) bool {
	return len(reasons) > 0 && causeRank(reasons[0]) <= causeRank(quorumCheck+": ")
}

// failed reports whether a check found a violation.
func (s *Summary) failed(name string) bool {
	return slices.ContainsFunc(s.Checks, func(f Finding) bool { return f.Checker == name && f.Verdict == Violation })
}

var (
	terminalCode = regexp.MustCompile(`\x1b(\[[0-9;?]*[ -/]*[@-~]|\][^\a\x1b]*(\a|\x1b\\)|[()][A-Z0-9])`)
	// progressLine matches progress bars, the logs of etcd's client, and Ansible's routine lines.
	progressLine   = regexp.MustCompile(`\d+(\.\d+)?%.*(\[[=>\-_# ]{5,}\]|p/s|ETA)|^\{"level":"(info|warn)"|^(ok|changed|skipping): \[|^FAILED - RETRYING|^PLAY |^\S+ +: ok=\d+`)
	ansibleTask    = regexp.MustCompile(`^(?:TASK|RUNNING HANDLER) \[(.*)\] \**$`)
	ansibleFailure = regexp.MustCompile(`^(?:fatal|failed): \[([^\]]*)\].*? => (\{.*)$`)
)

// outputLines returns the lines of a command's output as a terminal would show them.
func outputLines(output string) (lines []string) {
	for line := range strings.Lines(terminalCode.ReplaceAllString(output, "")) {
		line = strings.TrimRight(line, " \r\n")
		if line = strings.TrimSpace(line[strings.LastIndexByte(line, '\r')+1:]); line != "" && !progressLine.MatchString(line) {
			lines = append(lines, line)
		}
	}
	return lines
}

// lastLines returns the end of a command's output.
func lastLines(output string) string {
	lines := outputLines(output)
	return strings.Join(lines[max(0, len(lines)-6):], "\n")
}

// scriptError continues a sentence about how a script ended: with Ansible's failed task or the
// script's last error, and then the end of its output on further lines.
func scriptError(o Outcome) string {
	end := strings.TrimSpace(lastLines(o.Stdout) + "\n" + lastLines(o.Stderr))
	if end == "" {
		return ""
	}
	headline := cmp.Or(failedTask(o.Stdout), end[strings.LastIndexByte(end, '\n')+1:])
	if end == headline {
		return ": " + headline
	}
	return ": " + headline + "\n" + end
}

// failedTask describes the last Ansible task that failed and was not ignored, if there is one.
func failedTask(output string) string {
	var task string
	var failures []string
	lines := outputLines(output)
	for i, line := range lines {
		if m := ansibleTask.FindStringSubmatch(line); m != nil {
			task = m[1]
		} else if m := ansibleFailure.FindStringSubmatch(line); m != nil {
			var result struct{ Msg, Stderr string }
			// The result may continue on further lines. If it is not JSON, the task's name has to do.
			_ = json.NewDecoder(strings.NewReader(m[2] + strings.Join(lines[i+1:min(i+200, len(lines))], "\n"))).Decode(&result)
			why := outputLines(cmp.Or(result.Stderr, result.Msg))
			failures = append(failures, strings.Join(append([]string{"Ansible task \"" + task + "\" failed on " + m[1]}, why[max(0, len(why)-1):]...), ": "))
		} else if line == "...ignoring" && len(failures) > 0 {
			failures = failures[:len(failures)-1]
		}
	}
	return strings.Join(failures[max(0, len(failures)-1):], "")
}

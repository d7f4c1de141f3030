package rig

import (
	"cmp"
	"encoding/json"
	"regexp"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/servicelog"
)

var (
	terminalCode = regexp.MustCompile(`\x1b(\[[0-9;?]*[ -/]*[@-~]|\][^\a\x1b]*(\a|\x1b\\)|[()][A-Z0-9])`)
	// seeStatus matches the advice with which systemctl ends an error.
	seeStatus = regexp.MustCompile(` ?See (system logs and )?["']systemctl (--user )?status .*`)
	// progressLine matches progress bars, the logs of etcd's client, and Ansible's routine lines.
	progressLine   = regexp.MustCompile(`\d+(\.\d+)?%.*(\[[=>\-_# ]{5,}\]|p/s|ETA)|^\{"level":"(info|warn)"|^(ok|changed|skipping): \[|^FAILED - RETRYING|^PLAY |^\S+ +: ok=\d+`)
	ansibleTask    = regexp.MustCompile(`^(?:TASK|RUNNING HANDLER) \[(.*)\] \**$`)
	ansibleFailure = regexp.MustCompile(`^(?:fatal|failed): \[([^\]]*)\].*? => (\{.*)$`)
)

// WithoutTerminalCodes removes colors and the like.
func WithoutTerminalCodes(output string) string { return terminalCode.ReplaceAllString(output, "") }

// OutputLines returns the lines of a command's output as a terminal would show them.
func OutputLines(output string) (lines []string) {
	for line := range strings.Lines(WithoutTerminalCodes(output)) {
		line = strings.TrimRight(seeStatus.ReplaceAllString(line, ""), " \r\n")
		if line = strings.TrimSpace(line[strings.LastIndexByte(line, '\r')+1:]); line != "" && !progressLine.MatchString(line) {
			lines = append(lines, withoutStack(line))
		}
	}
	return lines
}

// withoutStack reduces the JSON with which etcdctl and etcdutl exit to its message.
func withoutStack(line string) string {
	if !strings.HasPrefix(line, `{"level":"fatal"`) {
		return line
	}
	return cmp.Or(servicelog.LastFatal(line).Text, line)
}

// LastLines returns the end of a command's output.
func LastLines(output string) string {
	lines := OutputLines(output)
	return strings.Join(lines[max(0, len(lines)-6):], "\n")
}

// ScriptError continues a sentence about how a script ended: with Ansible's failed task or the
// script's last error, and then the end of its output on further lines.
func ScriptError(o Outcome) string {
	end := strings.TrimSpace(LastLines(o.Stdout) + "\n" + LastLines(o.Stderr))
	if end == "" {
		return ""
	}
	headline := cmp.Or(FailedTask(o.Stdout), end[strings.LastIndexByte(end, '\n')+1:])
	if end == headline {
		return ": " + headline
	}
	stdout, stderr := foldRepeats(LastLines(o.Stdout)), foldRepeats(LastLines(o.Stderr))
	if stdout != "" && stderr != "" { // their order is not known here
		stdout, stderr = "(standard output)\n"+stdout, "(standard error)\n"+stderr
	}
	return ": " + headline + "\n" + strings.TrimSpace(stdout+"\n"+stderr)
}

// foldRepeats shows a line that follows itself once.
func foldRepeats(text string) string {
	var lines []string
	var previous string
	for line := range strings.SplitSeq(text, "\n") {
		if line != "" && line == previous {
			lines[len(lines)-1] = line + " (repeated)"
			continue
		}
		lines, previous = append(lines, line), line
	}
	return strings.Join(lines, "\n")
}

// FailedTask describes the last Ansible task that failed and was not ignored, if there is one.
func FailedTask(output string) string {
	var task string
	var failures []string
	lines := OutputLines(output)
	for i, line := range lines {
		if m := ansibleTask.FindStringSubmatch(line); m != nil {
			task = m[1]
		} else if m := ansibleFailure.FindStringSubmatch(line); m != nil {
			var result struct{ Msg, Stderr string }
			// The result may continue on further lines. If it is not JSON, the task's name has to do.
			_ = json.NewDecoder(strings.NewReader(m[2] + strings.Join(lines[i+1:min(i+200, len(lines))], "\n"))).Decode(&result)
			message, _, _ := strings.Cut(result.Msg, "\n") // a program ends with its error, and a module begins with it
			why := OutputLines(cmp.Or(result.Stderr, message))
			failures = append(failures, strings.Join(append([]string{"Ansible task \"" + task + "\" failed on " + m[1]}, why[max(0, len(why)-1):]...), ": "))
		} else if line == "...ignoring" && len(failures) > 0 {
			failures = failures[:len(failures)-1]
		}
	}
	return strings.Join(failures[max(0, len(failures)-1):], "")
}

// ErrorMessage returns the error message in the output of etcdrill, with its line breaks. If
// there is none, it returns the last lines. The first line of the result identifies a finding,
// so it is never a progress line, which varies between runs.
func ErrorMessage(said string) string {
	const most = 6
	var lines []string
	for line := range strings.Lines(said) {
		if line = strings.TrimSpace(line); line != "" {
			lines = append(lines, line)
		}
	}
	if len(lines) == 0 {
		return "(no output)"
	}
	from := slices.IndexFunc(lines, func(line string) bool { return strings.HasPrefix(line, "Error: ") })
	if from < 0 {
		return "no error was printed; the last lines were\n" + strings.Join(lines[max(0, len(lines)-most):], "\n")
	}
	return strings.Join(lines[from:min(from+most, len(lines))], "\n")
}

package servicelog

import (
	"regexp"
	"slices"
)

// A StartFailure is a step at which systemd can fail before it has run a unit's program.
type StartFailure struct {
	Status    int    // the exit status with which systemd reports it
	Step      string // its name in systemd's messages
	Directive string // what it is about in the unit
}

var startFailures = []StartFailure{
	{200, "CHDIR", "WorkingDirectory="},
	{201, "NICE", "Nice="},
	{203, "EXEC", "ExecStart="},
	{205, "LIMITS", "the Limit...= directives"},
	{206, "OOM_ADJUST", "OOMScoreAdjust="},
	{208, "STDIN", "StandardInput="},
	{209, "STDOUT", "StandardOutput="},
	{210, "CHROOT", "RootDirectory="},
	{211, "IOPRIO", "IOSchedulingClass= and IOSchedulingPriority="},
	{214, "SETSCHEDULER", "CPUSchedulingPolicy= and CPUSchedulingPriority="},
	{215, "CPUAFFINITY", "CPUAffinity="},
	{216, "GROUP", "Group="},
	{217, "USER", "User="},
	{218, "CAPABILITIES", "CapabilityBoundingSet= and AmbientCapabilities="},
	{222, "STDERR", "StandardError="},
	{225, "NETWORK", "PrivateNetwork="},
	{226, "NAMESPACE", "ReadWritePaths= and the other paths of the sandbox"},
	{228, "SECCOMP", "SystemCallFilter="},
	{233, "RUNTIME_DIRECTORY", "RuntimeDirectory="},
	{238, "STATE_DIRECTORY", "StateDirectory="},
	{239, "CACHE_DIRECTORY", "CacheDirectory="},
	{240, "LOGS_DIRECTORY", "LogsDirectory="},
	{241, "CONFIGURATION_DIRECTORY", "ConfigurationDirectory="},
	{243, "CREDENTIALS", "LoadCredential="},
}

// StartFailureOf reports whether an exit status is systemd's own, and which step it stands for.
func StartFailureOf(status int) (StartFailure, bool) {
	return findStartFailure(func(f StartFailure) bool { return f.Status == status })
}

func findStartFailure(matches func(StartFailure) bool) (StartFailure, bool) {
	if i := slices.IndexFunc(startFailures, matches); i >= 0 {
		return startFailures[i], true
	}
	return StartFailure{}, false
}

var failedStep = regexp.MustCompile(`^Failed at step (\w+) spawning `)

// withDirective adds the directive to a message such as "Failed at step CHDIR spawning /usr/bin/etcd: No such
// file or directory", which reads as if the program were missing. At the step EXEC, it is.
func withDirective(message string) string {
	m := failedStep.FindStringSubmatch(message)
	if m == nil || m[1] == "EXEC" {
		return message
	}
	if f, isKnown := findStartFailure(func(f StartFailure) bool { return f.Step == m[1] }); isKnown {
		return message + " (the error is about " + f.Directive + " in the unit)"
	}
	return message
}

// IsOfSystemd reports whether the text of a Line says why systemd has not run the program.
func IsOfSystemd(text string) bool { return cannotExecute.MatchString(text) }

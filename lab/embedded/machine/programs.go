package machine

import "fmt"

// Markers in the program files of a root that this binary emulates. They begin the first line,
// or the comment that follows scriptStart.
const (
	marker      = "etcdrill embedded " // followed by the name of the program
	markerIdle  = marker + "idle"      // optionally followed by a version
	scriptStart = "#!/bin/sh\n# "
)

// builtIn returns the file of etcd, etcdctl or etcdutl in the version that is linked into this
// binary. The service manager reads its marker. A command on the host executes it, and finds
// the program among its tools.
func builtIn(name string) []byte {
	return fmt.Appendf(nil, "%s%s%s %s\nexec /run/lab/libexec/%[3]s \"$@\"\n", scriptStart, marker, name, EmbeddedVersion())
}

// IdleProgram is the content of a program file that only notifies the service manager of
// readiness and then waits to be stopped. It is a stub for services of which a lab host needs
// only the unit.
//
// Four flags simulate misbehaving services: --status=N exits at once with status N, --brief
// reports readiness and exits with status 0, --unready never reports readiness, and --stubborn
// ignores SIGTERM. A version after the last word of the file is reported as the program's
// version. Each SIGHUP is logged in the unit's journal as IdleReloaded.
const IdleProgram = markerIdle + "\n"

// IdleReloaded is the line that an IdleProgram prints on SIGHUP.
const IdleReloaded = "reloaded"

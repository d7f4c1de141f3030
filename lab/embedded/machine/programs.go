package machine

// Markers that start the program files in a root that this binary emulates.
const (
	markerEtcd    = "etcdrill embedded etcd "    // followed by a version
	markerEtcdutl = "etcdrill embedded etcdutl " // followed by a version
	markerIdle    = "etcdrill embedded idle"     // optionally followed by a version
)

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

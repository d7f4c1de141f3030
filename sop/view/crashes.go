package view

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/internal/servicelog"
	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/internal/version"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/settings"
	"github.com/etcdrill/etcdrill/sop/internal/memo"
)

// A CrashKind is why an etcd process exits.
type CrashKind int

const (
	CrashNone        CrashKind = iota // it runs, or was stopped
	CrashOther                        // the log names no known cause, or cannot be read
	CrashLostLog                      // it lost raft entries that it had acknowledged
	CrashDamaged                      // its files are damaged
	CrashConfig                       // it rejects its configuration
	CrashKeyMismatch                  // its certificate and key do not match
	CrashPort                         // it cannot listen
	CrashDiskFull                     // its disk is full
	CrashPermission                   // it may not open a file
)

// A Crash is the reason why a member's process exits, with the deciding line of its log.
type Crash struct {
	Kind CrashKind
	Line string    // empty if the log has none
	At   time.Time // by the host's clock; zero if the line has no time
}

func (c Crash) showsLostData() bool { return c.Kind == CrashLostLog || c.Kind == CrashDamaged }

const (
	// UnknownFlagError precedes the name of a flag that etcd does not have.
	UnknownFlagError    = "flag provided but not defined: -"
	readyToServe        = "ready to serve client requests"
	alreadyBootstrapped = "has already been bootstrapped"
)

// crashSignatures maps etcd's error texts to causes. The first match wins.
var crashSignatures = []struct {
	kind  CrashKind
	texts []string
}{
	{CrashDiskFull, []string{"no space left on device", "disk quota exceeded"}},
	{CrashPermission, []string{"permission denied", "read-only file system"}},
	// etcd reports these as errors of its WAL or its database, although the files are intact.
	{CrashOther, []string{"file already locked", "too many open files", "cannot allocate memory", "operation not permitted"}},
	{CrashPort, []string{"address already in use", "cannot assign requested address"}},
	{CrashKeyMismatch, []string{"private key does not match public key", "private key type does not match", "failed to find any pem data in key", "failed to parse private key"}},
	{CrashLostLog, []string{"tocommit(", alreadyBootstrapped}},
	{CrashDamaged, []string{
		"crc mismatch", "wal: ", "walpb: ", "snap: ", "proto:", "failed to read wal", "failed to open wal", "cannot be repaired", "failed to repair wal", "failed to find database snapshot file",
		"failed to recover v3 backend", "invalid database", "file size too small", "checksum error", "freepages: ", "page expected to be", "invalid page type",
		"unexpected fault address", "fatal error: fault", "sigbus", "found data inconsistency", "database file (",
	}},
	{CrashConfig, []string{
		"failed to verify flags", "flag provided but not defined", "unrecognized level", "invalid value ", "--election-timeout", "--heartbeat-interval", "auto-compaction", "compactionretention",
		"invalid auth options", "cipher suite", "tls version",
	}},
}

// HasServed reports whether a journal shows that etcd has served clients.
func HasServed(journal string) bool { return strings.Contains(journal, readyToServe) }

// Most diagnoses ask for the state of each member, and parsing a log is slow.
var lastFatalLine = memo.Of(func(journal string) (servicelog.Line, error) {
	return servicelog.LastFatal(servicelog.SinceLastExit(journal)), nil
})

// CrashFromLog finds out why the process of a unit exits. It reads no run before the last that has ended,
// and not past the last time that the member served: older errors were overcome.
func CrashFromLog(u host.Unit, journal string) Crash {
	looping := u.Active == "failed" || u.Sub == "auto-restart"
	if !looping && u.Active != "activating" {
		return Crash{}
	}
	progress := []string{readyToServe}
	if !looping { // it has read its data, and waits for a quorum
		progress = append(progress, "is starting a new election", "failed to publish local member")
	}
	for _, text := range progress {
		if at := strings.LastIndex(journal, text); at >= 0 {
			_, journal, _ = strings.Cut(journal[at:], "\n")
		}
	}
	deciding, _ := lastFatalLine(journal) // it has no error
	if failure, isOfSystemd := servicelog.StartFailureOf(u.Exit); isOfSystemd && looping && failure.Step != "EXEC" {
		return Crash{CrashOther, deciding.String(), deciding.At} // a denial is then not about a file of etcd
	}
	for _, s := range crashSignatures {
		if textfmt.ContainsAny(strings.ToLower(deciding.Text), s.texts...) {
			return Crash{s.kind, deciding.String(), deciding.At}
		}
	}
	if deciding.Text != "" || looping {
		return Crash{CrashOther, deciding.String(), deciding.At}
	}
	return Crash{}
}

// fileChangedSinceCrash returns the file whose change may have removed the cause of a member's last exit, or "".
func fileChangedSinceCrash(v View, s MemberState) string {
	foundNoData := strings.Contains(s.Crash.Line, alreadyBootstrapped) && s.Data == DataOwn // data-dir was wrong
	if s.Crash.Line == "" || slices.Contains([]CrashKind{CrashLostLog, CrashDamaged, CrashDiskFull}, s.Crash.Kind) && !foundNoData {
		return ""
	}
	in, files := InstallationOn(v, s.Host), v.HostOrZero(s.Host).Facts.Files
	read := slices.Concat([]string{in.Conf, s.Unit.Path}, s.Unit.DropIns, s.Unit.EnvFiles)
	changed := func(a, b string) int { return files[a].Changed.Compare(files[b].Changed) }
	if s.Crash.At.IsZero() && in.Problem == nil && (foundNoData || namesFormerSetting(v, s)) {
		return slices.MaxFunc(read, changed)
	}
	for _, key := range in.Next.Values.Names() {
		read = append(read, settings.Lookup(key).Files(in.Next.Values[key])...)
	}
	if last := slices.MaxFunc(read, changed); !s.Crash.At.IsZero() && files[last].Changed.After(s.Crash.At) {
		return last
	}
	return ""
}

// listenError matches the address in an error of bind.
var listenError = regexp.MustCompile(`listen tcp (\S+): bind: `)

// whyCauseIsGone checks the last error of a member that systemd has given up against the host as it is
// now. It returns "" unless the host shows that the cause has gone. A member that is restarted again
// and again needs no such check, because its last error is recent.
func whyCauseIsGone(v View, s MemberState) string {
	if s.Unit.Active != "failed" {
		return ""
	}
	h := v.HostOrZero(s.Host)
	switch bind := listenError.FindStringSubmatch(s.Crash.Line); {
	case s.Crash.Kind == CrashDiskFull && hasSpaceAgain(v, s):
		return "the disk has free space again"
	case s.Crash.Kind != CrashPort || bind == nil:
	case strings.Contains(s.Crash.Line, "in use"):
		port := EndpointPort(bind[1])
		if _, isTaken := h.Facts.Ports[port]; !isTaken && slices.Contains(h.LastQuestion.Ports, port) {
			return fmt.Sprintf("port %d is free again", port)
		}
	case slices.Contains(h.Facts.Addrs, HostOfURL(bind[1])):
		return "the host has the address " + HostOfURL(bind[1]) + " again"
	}
	return ""
}

// hasSpaceAgain reports whether the error is about a data directory that has room for a copy of its
// content and for two WAL segments.
func hasSpaceAgain(v View, s MemberState) bool {
	const twoSegments = 128_000_000
	return strings.Contains(s.Crash.Line, "no space left") && slices.ContainsFunc(DataDirs(v.Spec(s.Host)), func(dir string) bool {
		d := v.HostOrZero(s.Host).Facts.Dirs[dir]
		return strings.Contains(s.Crash.Line, dir+"/") && d.FreeBytes > d.UsedBytes+twoSegments
	})
}

var (
	rejectedValue = regexp.MustCompile(`(?:invalid value|unrecognized level:) "([^"\\]+)"`)
	commentLine   = regexp.MustCompile(`(?m)^\s*#.*`)
)

// namesFormerSetting reports whether etcd has rejected a flag or a value that its next start would not get.
// It prints these errors without a time.
func namesFormerSetting(v View, s MemberState) bool {
	start := v.SettingsReaderOn(s.Host).Start()
	if _, flag, isUnknown := strings.Cut(s.Crash.Line, UnknownFlagError); isUnknown {
		_, given := settings.Flags(start.Args)[flag]
		return !given
	}
	texts := slices.Clone(start.Args)
	for _, variable := range start.Env {
		texts = append(texts, variable.Value)
	}
	if in := InstallationOn(v, s.Host); in.Next.File != "" {
		texts = append(texts, commentLine.ReplaceAllString(string(v.HostOrZero(s.Host).Facts.Files[in.Conf].Content), ""))
	}
	rejected := rejectedValue.FindStringSubmatch(s.Crash.Line)
	return rejected != nil && !strings.Contains(strings.Join(texts, "\n"), rejected[1])
}

// BinaryProblem says why the etcd binary on a host cannot start its member: it is missing, or
// older than the format of the cluster's data. It is empty if there is no such evidence.
func BinaryProblem(v View, h string) string {
	facts := v.HostOrZero(h).Facts
	b, unit := facts.Etcd, facts.Units[v.UnitName(h)]
	if b.Path != "" && b.Version == "" && b.Problem == "" && unit.Active != "active" && slices.Contains(unit.Args, b.Path) {
		return fmt.Sprintf("%s does not exist on %s", b.Path, h)
	}
	installed, ok := version.ParseRelease(b.Version)
	if !ok {
		return ""
	}
	var problem string
	for _, m := range v.LivingVoters() { // the storage version rises only when an upgrade is complete
		storage, ok := version.ParseRelease(v.LookOf(m.ID).Storage)
		if !ok || installed.Compare(storage) >= 0 || v.LookOf(m.ID).Downgrading {
			return ""
		}
		problem = fmt.Sprintf("%s on %s is etcd %s, and the cluster's data needs %s", b.Path, h, b.Version, storage.Line())
	}
	return problem
}

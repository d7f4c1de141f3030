package sop

import (
	"cmp"
	"encoding/json"
	"regexp"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/host"
)

// A crashKind is why an etcd process exits.
type crashKind int

const (
	crashNone    crashKind = iota // it runs, or was stopped
	crashOther                    // the log names no known cause, or cannot be read
	crashLostLog                  // it lost raft entries that it had acknowledged
	crashDamaged                  // its files are damaged
	crashConfig                   // it rejects its configuration
	crashKey                      // its certificate and key do not match
	crashPort                     // it cannot listen
	crashDisk                     // its disk is full
	crashRights                   // it may not open a file
)

// A crash is the reason why a member's process exits, with the deciding line of its log.
type crash struct {
	kind crashKind
	line string // empty if the log has none
}

// crashSignatures maps etcd's error texts to causes. The first match wins.
var crashSignatures = []struct {
	kind  crashKind
	texts []string
}{
	{crashDisk, []string{"no space left on device", "disk quota exceeded"}},
	{crashRights, []string{"permission denied", "read-only file system"}},
	{crashPort, []string{"address already in use", "cannot assign requested address"}},
	{crashKey, []string{"private key does not match public key", "private key type does not match", "failed to find any pem data in key", "failed to parse private key"}},
	{crashLostLog, []string{"tocommit(", "has already been bootstrapped"}},
	{crashDamaged, []string{
		"crc mismatch", "wal: ", "walpb: ", "snap: ", "proto:", "failed to read wal", "failed to open wal", "cannot be repaired", "failed to repair wal", "failed to find database snapshot file",
		"failed to recover v3 backend", "invalid database", "file size too small", "checksum error", "freepages: ", "page expected to be", "invalid page type",
		"unexpected fault address", "fatal error: fault", "sigbus", "found data inconsistency", "database file (",
	}},
	{crashConfig, []string{
		"failed to verify flags", "unrecognized level", "invalid value ", "--election-timeout", "--heartbeat-interval", "auto-compaction", "compactionretention",
		"invalid auth options", "cipher suite", "tls version",
	}},
}

// crashOf finds out why the process of a unit exits. It reads the log backwards, and not
// past the last time that the member served: older errors were overcome.
func crashOf(u host.Unit, journal string) crash {
	looping := u.Active == "failed" || u.Sub == "auto-restart"
	if !looping && u.Active != "activating" {
		return crash{}
	}
	var deciding string
	for _, raw := range slices.Backward(strings.Split(journal, "\n")) {
		waits := strings.Contains(raw, "is starting a new election") || strings.Contains(raw, "failed to publish local member")
		if strings.Contains(raw, "ready to serve client requests") || waits && !looping { // the latter has read its data and waits for a quorum
			break
		}
		line, fatal := fatalLine(raw)
		if !fatal {
			continue
		}
		if deciding == "" {
			deciding = line
			continue
		}
		// A Go panic repeats only the message of the log entry before it, without its error.
		if message, panics := strings.CutPrefix(deciding, "panic: "); panics && strings.HasPrefix(line, message+": ") {
			deciding = line
		}
		break
	}
	for _, s := range crashSignatures {
		if mentions(strings.ToLower(deciding), s.texts...) {
			return crash{s.kind, deciding}
		}
	}
	if deciding != "" {
		return crash{crashOther, deciding}
	}
	if looping {
		return crash{kind: crashOther}
	}
	return crash{}
}

// plainFatal matches fatal lines that are not JSON: those of the Go runtime, of etcd's
// flag parser, main function and console format, and of systemd when it cannot execute the program.
var plainFatal = regexp.MustCompile(`^(panic: |fatal error: |unexpected fault address|flag provided but not defined|invalid value )|: (failed to (start|verify flags|list data)|listener failed)|\t(?i:fatal|panic)\t|Failed (at step|to (locate executable|execute|load environment))`)

// fatalLine reports whether a log line says why the process ended, and returns its text.
func fatalLine(raw string) (string, bool) {
	const most = 300
	var entry struct{ Level, Msg, Error string }
	line, fatal := strings.TrimSpace(raw), plainFatal.MatchString(raw)
	if json.Unmarshal([]byte(raw), &entry) == nil {
		// etcd reports a bad configuration or a failed start as a warning, and exits.
		fatal = entry.Level == "fatal" || entry.Level == "panic" || entry.Msg == "failed to verify flags" || entry.Msg == "failed to start etcd"
		line = strings.TrimSuffix(entry.Msg+": "+entry.Error, ": ")
	}
	if runes := []rune(line); len(runes) > most {
		line = string(runes[:most]) + "..."
	}
	return line, fatal
}

// String is the deciding line, for a message.
func (c crash) String() string { return cmp.Or(c.line, "its log does not show the cause") }

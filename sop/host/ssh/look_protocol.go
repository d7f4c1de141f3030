package ssh

import (
	"bytes"
	"errors"
	"path"
	"strconv"
	"strings"

	"github.com/etcdrill/etcdrill/sop/host"
)

// A result is one line that look.sh prints, "KIND INDEX WORD VALUE", with the raw content that follows it.
type result struct {
	index       int    // of the item in the question
	subject     string // that item; only update sets it
	word, value string
	content     []byte
}

func (r result) text() string { return string(r.content) }

type parser func(*reading, result) error

// protocol has the parser of each KIND and WORD. A test compares its keys with look.sh.
var protocol = map[string]parser{
	// The answer as a whole.
	"boot is":    always(func(a *reading, r result) { a.facts.BootID = r.value }),
	"script ran": func(a *reading, r result) error { return a.duration(r.value) },
	"clock is":   func(a *reading, r result) error { return a.clock(r.value) },

	// Files. Callers get parts of the heads, which may also be cached.
	"stats are":    func(a *reading, r result) error { return a.readStats(r.content) },
	"file real":    ofFile(func(f *host.File, r result) { f.Real = r.value }),
	"file problem": ofFile(fileProblem),
	"file read":    (*reading).fileInHeads,
	"file same":    (*reading).sameFile,
	"heads are":    always(func(a *reading, r result) { a.heads = bytes.Clone(r.content) }),
	"sum exists":   (*reading).unknownSum,
	"sum problem":  (*reading).unknownSum,
	"sum same":     (*reading).sameSum,
	"lengths are":  always(func(a *reading, r result) { a.lengths = strings.Fields(r.text()) }),
	"sums are":     always(func(a *reading, r result) { a.readSums(r.text()) }),
	"glob has":     (*reading).globMatch,
	"mentions are": (*reading).mentions,

	// Directories and file systems.
	"dir real":        ofDir(realDir),
	"dir link":        ofDir(func(d *host.Dir, r result) { d.WALLink = path.Clean(r.value) }),
	"dir problem":     ofDir(func(d *host.Dir, r result) { d.Problem = r.value }),
	"dir wal":         ofDir(walHead),
	"dir listed":      (*reading).dirInListing,
	"dir at":          (*reading).existingPart,
	"found are":       func(a *reading, r result) error { return a.found(r.content) },
	"spaces are":      (*reading).freeSpaces,
	"mounts are":      always((*reading).mountPoints),
	"filesystems are": always(func(a *reading, r result) { a.fileSystems(r.text()) }),

	// Units, processes and accounts.
	"units are":       (*reading).units,
	"units problem":   (*reading).unitsProblem,
	"unitfile is":     (*reading).unitFile,
	"unitfile unread": (*reading).unreadUnitFile,
	"journal is":      (*reading).journal,
	"proclinks are":   func(a *reading, r result) error { return a.proc.readLinks(r.content) },
	"procfiles are":   always(func(a *reading, r result) { a.proc.readFiles(r.content) }),
	"system name":     always(func(a *reading, r result) { a.facts.System.Hostname = r.value }),
	"system platform": always(func(a *reading, r result) { a.facts.System.Platform = r.value }),
	"system env":      always(func(a *reading, r result) { a.managerEnv = r.text() }),
	"system exited":   always((*reading).managerEnvironment),
	"user there":      (*reading).existingUser,
	"group missing":   (*reading).missingGroup,

	// Services that fail.
	"service zone":    ofService(serviceZone),
	"service unit":    ofService(func(s *serviceReading, r result) { s.readUnit(r.text()) }),
	"service journal": ofService(serviceJournal),
	"service kernel":  ofService(serviceJournal),
	"service file":    ofService(serviceLogFile),
	"service files":   ofService(serviceOpenFiles),
	"service disk":    ofService(serviceDisk),

	// Programs and packages.
	"program problem": ofProgram((*reading).programProblem),
	"program same":    ofProgram((*reading).sameVersion),
	"program exited":  ofProgram((*reading).printedVersion),
	"package dpkg":    always((*reading).etcdPackage),
	"package rpm":     always((*reading).etcdPackage),
	"offer is":        always(func(a *reading, r result) { a.facts.Offers = append(a.facts.Offers, r.value) }),
	"trial exited":    func(a *reading, r result) error { return a.trial(r.index, r.value, r.content) },

	// The network.
	"addrs ip":         always(func(a *reading, r result) { a.addresses(r.text(), true) }),
	"addrs hostname":   always(func(a *reading, r result) { a.addresses(r.text(), false) }),
	"listeners are":    func(a *reading, r result) error { return a.listeners(r.text()) },
	"holder of":        always((*reading).socketHolder),
	"callers are":      (*reading).callers,
	"outgoing are":     (*reading).outgoingConnections,
	"client runs":      always(func(a *reading, r result) { a.client = host.NewSocketOwner(r.index, split0(r.content)) }),
	"client ours":      always(func(a *reading, _ result) { a.client.IsEtcdrill = true }),
	"client holds":     always((*reading).clientSocket),
	"dials are":        func(a *reading, r result) error { return a.dials(r.text()) },
	"dial exited":      (*reading).singleDial,
	"handshake exited": (*reading).handshake,
	"http part":        always(func(a *reading, r result) { a.parts[r.index] += r.value }),
}

// line parses one result.
func (a *reading) line(l string, content []byte) error {
	if l == "" {
		return nil
	}
	kind, rest, _ := strings.Cut(l, " ")
	number, rest, _ := strings.Cut(rest, " ")
	word, value, _ := strings.Cut(rest, " ")
	index, err := strconv.Atoi(number)
	if err != nil {
		return err
	}
	parse, isKnown := protocol[kind+" "+word]
	if !isKnown {
		return errors.New("unknown kind of answer")
	}
	return parse(a, result{index: index, word: word, value: value, content: content})
}

// always returns a parser that accepts every result.
func always(parse func(*reading, result)) parser {
	return func(a *reading, r result) error {
		parse(a, r)
		return nil
	}
}

// update changes what is known of the requested item that a result is about.
func update[T any](known map[string]T, requested []string, r result, change func(*T, result)) (err error) {
	r.subject, err = asked(requested, r.index)
	if err != nil {
		return err
	}
	value := known[r.subject]
	change(&value, r)
	known[r.subject] = value
	return nil
}

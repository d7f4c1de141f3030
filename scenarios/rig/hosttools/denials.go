package hosttools

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/lab/embedded"
)

// The root of a lab host lacks the privileges that would act on this machine. A real root has
// them, so a denial that root gets is a limit of the lab. A denial that another user gets is the
// script's own fault. To distinguish them, a tool that switches to or from root reads the errors
// of its command.

// denial matches the line with which a program reports a missing privilege.
var denial = regexp.MustCompile(`^[\w./-]+: (.*: )?(Operation not permitted|Permission denied|you must be root.*)$`)

// longestDenial limits how much of a line is kept.
const longestDenial = 1 << 10

// A denialScanner passes a stream on. It reports each denial before it passes on the end of its line.
type denialScanner struct {
	to    io.Writer
	found func(line string)
	line  []byte
}

func (s *denialScanner) Write(data []byte) (int, error) {
	for part := range bytes.Lines(data) {
		room := longestDenial - len(s.line)
		s.line = append(s.line, part[:min(len(part), room)]...)
		if !bytes.HasSuffix(part, []byte("\n")) {
			continue
		}
		if line := bytes.TrimSpace(s.line); denial.Match(line) {
			s.found(string(line))
		}
		s.line = s.line[:0]
	}
	return s.to.Write(data)
}

// switchesRoot reports whether exactly one of this tool and a command runs as a host's root.
func (c *call) switchesRoot(command embedded.Confined) bool {
	return (c.user == root) != (command.User == root)
}

// noteDenial records a denial that a command got. The errors of another user pass through the
// sessions of root that have started it, and must not count there.
func (c *call) noteDenial(command embedded.Confined, line string) {
	file := path.Join(embedded.ToolsDir, deniedFile)
	if command.User != root {
		appendLine(file, line)
		return
	}
	ofOthers, _ := os.ReadFile(file) // without it, the lab is only more cautious
	if !slices.Contains(strings.Split(string(ofOthers), "\n"), line) {
		recordLimit(fmt.Sprintf("a privilege of root on %s (%.120s)", command.Host, line))
	}
}

// A scannedStream is a pipe whose content goes through a denialScanner to a file.
type scannedStream struct {
	read, write, to *os.File
	scanner         *denialScanner
	copied          chan error
}

func scanStream(to *os.File, found func(line string)) (*scannedStream, error) {
	read, write, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	_ = read.Chmod(0o666) // for /dev/stderr; an ordinary stream works without
	s := &scannedStream{read: read, write: write, to: to, copied: make(chan error, 1)}
	s.scanner = &denialScanner{to: to, found: found}
	go func() {
		_, err := io.Copy(s.scanner, read)
		_ = read.SetReadDeadline(time.Time{})
		if !errors.Is(err, os.ErrDeadlineExceeded) {
			_ = read.Close() // the command then gets SIGPIPE, as it would from the file
		}
		s.copied <- err
	}()
	return s, nil
}

// close waits until the output is passed on. A process in the background may keep the pipe open.
// cat then takes over, because sudo does not wait for such a process.
func (s *scannedStream) close() {
	const lastOutput = 500 * time.Millisecond
	_ = s.write.Close()
	_ = s.read.SetReadDeadline(time.Now().Add(lastOutput))
	if err := <-s.copied; errors.Is(err, os.ErrDeadlineExceeded) {
		cat := exec.Command("cat")
		cat.Stdin, cat.Stdout = s.read, s.to
		_ = cat.Start() // otherwise the rest is lost
	}
}

// sameFile reports whether two streams lead to one file.
func sameFile(a, b *os.File) bool {
	first, firstErr := a.Stat()
	second, secondErr := b.Stat()
	return firstErr == nil && secondErr == nil && os.SameFile(first, second)
}

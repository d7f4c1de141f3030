package workload

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"
)

// flushEvery is the longest time that a watch notice stays buffered before it is written to
// the file. A call is flushed before it is sent, together with all earlier lines.
const flushEvery = 200 * time.Millisecond

// A Log records a history as it happens, in memory and optionally in a file. The load that
// it is given to closes it.
type Log struct {
	mu      sync.Mutex
	history History
	calls   uint64
	turned  int64         // arrivals dropped by a full backlog
	file    *os.File      // nil for an in-memory log
	out     *bufio.Writer // nil if file is nil
	line    []byte        // buffer for encoding a line
	err     error         // first write error; recording in memory continues
}

// NewLog returns a log that is kept only in memory.
func NewLog() *Log { return &Log{} }

// CreateLog returns a log that is also written to a new file, as JSON lines. A call is
// passed to the kernel before it is sent, so none is lost even if this process is killed.
// The file must not exist, and is synced only at the end.
func CreateLog(path string) (*Log, error) {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if err != nil {
		return nil, fmt.Errorf("create history: %w", err)
	}
	return &Log{file: f, out: bufio.NewWriterSize(f, 256<<10)}, nil
}

func (l *Log) header(h Header) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.history.Header = h
	if l.out != nil {
		l.write(appendLine(l.line[:0], h))
		l.flush()
	}
}

// call records a call before it is sent, and returns its number.
func (l *Log) call(o *Op) uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.calls++
	if l.out != nil {
		l.write(appendCall(l.line[:0], l.calls, o))
		l.flush()
	}
	return l.calls
}

func (l *Log) reply(id uint64, o *Op) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.history.Ops = append(l.history.Ops, *o)
	if l.out != nil {
		l.write(appendReply(l.line[:0], id, o))
	}
}

func (l *Log) notice(n Notice) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.history.Notices = append(l.history.Notices, n)
	if l.out != nil {
		l.write(appendLine(l.line[:0], n))
	}
}

func (l *Log) mark(m Mark) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.history.Marks = append(l.history.Marks, m)
	if l.out != nil {
		l.write(appendLine(l.line[:0], m))
		l.flush()
	}
}

func (l *Log) turnAway() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.turned++
}

func (l *Log) turnedAway() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.turned
}

// write writes a line and keeps its buffer for reuse. The caller must hold mu.
func (l *Log) write(line []byte) {
	l.line = line
	if l.err == nil {
		_, l.err = l.out.Write(line)
	}
}

// flush writes the buffered lines to the file. The caller must hold mu.
func (l *Log) flush() {
	if l.out != nil && l.err == nil {
		l.err = l.out.Flush()
	}
}

// flushUntil flushes periodically until done is closed.
func (l *Log) flushUntil(done <-chan struct{}) {
	if l.out == nil {
		return
	}
	tick := time.NewTicker(flushEvery)
	defer tick.Stop()
	for {
		select {
		case <-done:
			return
		case <-tick.C:
			l.mu.Lock()
			l.flush()
			l.mu.Unlock()
		}
	}
}

// close closes the log and returns the history. An error means that the file is incomplete.
// The returned history is not affected.
func (l *Log) close(complete bool) (*History, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if complete {
		l.history.Complete = true
		if l.out != nil {
			l.write(appendLine(l.line[:0], endLine{trailer{len(l.history.Ops), len(l.history.Notices), len(l.history.Marks), l.turned}}))
		}
	}
	if l.file != nil {
		l.flush()
		if l.err == nil {
			l.err = l.file.Sync()
		}
		l.err = errors.Join(l.err, l.file.Close())
		l.file, l.out = nil, nil
	}
	if l.err != nil {
		return &l.history, fmt.Errorf("write history: %w", l.err)
	}
	return &l.history, nil
}

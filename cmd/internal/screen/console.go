package screen

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"

	"golang.org/x/sys/unix"
	"golang.org/x/term"
)

// ANSI control sequences.
const (
	eraseLine  = "\x1b[K" // from the cursor to the end of the line
	eraseBelow = "\x1b[J" // from the cursor to the end of the window
	wrapOff    = "\x1b[?7l"
	wrapOn     = "\x1b[?7h"
	cursorUp   = "\x1b[%dA"
)

// A color is the parameter of an ANSI color sequence.
type color string

const (
	normal color = ""
	faint  color = "2"
	red    color = "1;31"
	green  color = "32"
	yellow color = "33"
	cyan   color = "1;36"
)

// A Console is a terminal with a live region below its ordinary output. Everything
// that is printed during a run must go through Write, which clears the region first.
//
// Between updates the cursor rests on an empty line above the region. So clearing
// the region never depends on how many lines it has, which changes when the window is
// resized, and the echo of typed keys does not land in it. No terminal mode stays
// changed, so there is nothing to restore if the process is killed.
type Console struct {
	file    *os.File
	colored bool

	mu      sync.Mutex
	shown   string // the region as it was last drawn; empty if there is none
	midLine bool   // the last text was a prompt, which the region must not overwrite
	err     error  // the first failed write
}

// Open returns a Console if w is a terminal that can move its cursor, and else w itself.
func Open(w io.Writer) io.Writer {
	f, ok := w.(*os.File)
	if name := os.Getenv("TERM"); !ok || name == "" || name == "dumb" || !term.IsTerminal(int(f.Fd())) {
		return w
	}
	return &Console{file: f, colored: os.Getenv("NO_COLOR") == ""}
}

// Write prints permanent text. The region returns with the next update, unless the
// text leaves a line unfinished.
func (c *Console) Write(p []byte) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.midLine = p[len(p)-1] != '\n'
	if err := c.send(c.clear() + string(p)); err != nil {
		return 0, err
	}
	return len(p), nil
}

// Answered reports that the user has finished the line of a prompt.
func (c *Console) Answered() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.midLine = false
}

// update prints permanent text and replaces the region, in one write. The lines of the
// region must fit into size.
func (c *Console) update(text string, region []string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if text != "" {
		text, c.midLine = c.clear()+text, false
	}
	if len(region) == 0 || c.midLine {
		return c.send(text + c.clear())
	}
	// Wrapping is off in case characters are wider than one column.
	frame := wrapOff + "\r" + eraseLine + "\n" + strings.Join(region, eraseLine+"\n") + eraseBelow +
		"\r" + fmt.Sprintf(cursorUp, len(region)) + wrapOn
	if frame == c.shown {
		return c.err
	}
	c.shown = frame
	return c.send(text + frame)
}

// clear returns the sequence that removes the region.
func (c *Console) clear() string {
	if c.shown == "" {
		return ""
	}
	c.shown = ""
	return "\r" + eraseBelow
}

func (c *Console) send(s string) error {
	if s != "" && c.err == nil {
		_, c.err = c.file.WriteString(s)
	}
	return c.err
}

// size is the room for the region. It is read for every update, because a process in a
// lab has no controlling terminal and gets no SIGWINCH. A background job has no room:
// the bottom of the window belongs to the shell.
func (c *Console) size() (width, height int) {
	fd := int(c.file.Fd())
	columns, rows, _ := term.GetSize(fd) // zero if unknown, as on a serial line
	width, height = cmp.Or(columns, 80)-1, cmp.Or(rows, 24)-2
	if group, err := unix.IoctlGetInt(fd, unix.TIOCGPGRP); err == nil && group != 0 && group != unix.Getpgrp() {
		height = 0
	}
	return max(width, 1), max(height, 0)
}

func (c *Console) paint(with color, s string) string {
	if !c.colored || with == normal {
		return s
	}
	return "\x1b[" + string(with) + "m" + s + "\x1b[0m"
}

package screen_test

import (
	"io"
	"os"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/creack/pty"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// A window is a pseudo-terminal, with what a terminal emulator would show of its output.
type window struct {
	t             *testing.T
	keyboard, tty *os.File
	cols, rows    int

	mu  sync.Mutex
	raw []byte
}

func newWindow(t *testing.T, cols, rows int) *window {
	t.Setenv("TERM", "xterm")
	t.Setenv("NO_COLOR", "")
	master, tty, err := pty.Open()
	if err != nil {
		t.Skip("NOT TESTED: no pseudo-terminal:", err)
	}
	w := &window{t: t, keyboard: master, tty: tty, cols: cols, rows: rows}
	require.NoError(t, pty.Setsize(tty, &pty.Winsize{Cols: uint16(cols), Rows: uint16(rows)}))
	var reading sync.WaitGroup
	reading.Go(func() { _, _ = io.Copy(w, master) }) // ends when the terminal is closed
	t.Cleanup(func() {
		tty.Close()
		reading.Wait()
		master.Close()
	})
	return w
}

func (w *window) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.raw = append(w.raw, p...)
	return len(p), nil
}

func (w *window) press(keys string) {
	_, err := w.keyboard.WriteString(keys)
	require.NoError(w.t, err)
}

func (w *window) output() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return string(w.raw)
}

var token = regexp.MustCompile(`(?s)\x1b\[([0-9;?]*)([a-zA-Z])|.`)

// text returns the scrollback and the window. The cursor cannot move up into the
// scrollback, so whatever scrolls out of the window stays.
func (w *window) text() string {
	lines := [][]rune{nil}
	x, y, top, wrap := 0, 0, 0, true
	down := func() {
		if y++; y == len(lines) {
			lines = append(lines, nil)
		}
		top = max(top, y-w.rows+1)
	}
	for _, m := range token.FindAllStringSubmatch(w.output(), -1) {
		switch {
		case m[0] == "\r":
			x = 0
		case m[0] == "\n":
			down()
		case m[2] == "A":
			n, _ := strconv.Atoi(m[1])
			y = max(y-n, top)
		case m[2] == "J":
			lines = lines[:y+1]
			fallthrough
		case m[2] == "K":
			lines[y] = lines[y][:min(x, len(lines[y]))]
		case m[1] == "?7":
			wrap = m[2] == "h"
		case m[2] == "":
			if x >= w.cols && wrap {
				x = 0
				down()
			}
			for x = min(x, w.cols-1); len(lines[y]) <= x; {
				lines[y] = append(lines[y], ' ')
			}
			lines[y][x] = []rune(m[0])[0]
			x++
		}
	}
	var b strings.Builder
	for _, line := range lines {
		b.WriteString(strings.TrimRight(string(line), " ") + "\n")
	}
	return strings.TrimRight(b.String(), "\n") + "\n"
}

// shows waits until the window and its scrollback are exactly this.
func (w *window) shows(want string) {
	w.t.Helper()
	require.EventuallyWithT(w.t, func(c *assert.CollectT) { assert.Equal(c, want, w.text()) }, 20*time.Second, 10*time.Millisecond)
}

// await waits until the window or its scrollback contains this.
func (w *window) await(part string) {
	w.t.Helper()
	require.EventuallyWithT(w.t, func(c *assert.CollectT) { assert.Contains(c, w.text(), part) }, 2*time.Minute, 20*time.Millisecond)
}

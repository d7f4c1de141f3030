package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"time"

	"golang.org/x/term"
)

// askPassword reads a password: from a terminal after a prompt and without echo,
// else as the next line of standard input.
func (p Program) askPassword(ctx context.Context, prompt string) (string, error) {
	read := func() ([]byte, error) { return readLine(p.Stdin) }
	if f, ok := p.Stdin.(*os.File); ok && isTerminal(f) {
		fd := int(f.Fd())
		state, err := term.GetState(fd)
		if err != nil {
			return "", err
		}
		fmt.Fprint(p.Stderr, prompt)
		defer fmt.Fprintln(p.Stderr)
		defer func() { _ = term.Restore(fd, state) }() // after Ctrl-C the reader does not
		read = func() ([]byte, error) { return term.ReadPassword(fd) }
	}
	var line []byte
	done := make(chan error, 1)
	go func() {
		var err error
		line, err = read()
		done <- err
	}()
	select {
	case <-ctx.Done():
		return "", ctx.Err()
	case err := <-done:
		password := strings.TrimSuffix(string(line), "\r")
		if password == "" && (err == nil || errors.Is(err, io.EOF)) {
			return "", errors.New("no password was given on standard input")
		}
		if errors.Is(err, io.EOF) {
			err = nil
		}
		return password, err
	}
}

// readLine reads no further than the end of one line.
func readLine(r io.Reader) (line []byte, err error) {
	for b := make([]byte, 1); ; line = append(line, b[0]) {
		if _, err := io.ReadFull(r, b); err != nil || b[0] == '\n' {
			return line, err
		}
	}
}

// progress counts the hosts of the first observation of a large site, if that takes some seconds. The
// later ones are part of a stage, which has its own line.
func (p Program) progress() func(done, total int) {
	const many, interval = 100, 2 * time.Second
	var mu sync.Mutex // observations may overlap
	var last time.Time
	var isOver bool
	return func(done, total int) {
		mu.Lock()
		defer mu.Unlock()
		endsQuarter := 4*done/total > 4*(done-1)/total
		switch now := time.Now(); {
		case total < many, isOver:
		case done == total:
			isOver = true
		case last.IsZero():
			last = now
			fmt.Fprintf(p.Stderr, "checking %d hosts\n", total)
		case endsQuarter && now.Sub(last) >= interval:
			last = now
			fmt.Fprintf(p.Stderr, "checked %d of %d hosts\n", done, total)
		}
	}
}

package container

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"sync"
	"time"

	"github.com/moby/moby/api/pkg/stdcopy"
	"github.com/moby/moby/client"

	"github.com/etcdrill/etcdrill/sop/host/ssh"
)

// A console is a root shell in a container that runs commands one at a time. Starting a
// process through the Docker engine costs many times more than starting it from a shell.
type console struct{ client.HijackedResponse }

// errUnheard indicates that a console closed before it started the command.
var errUnheard = errors.New("its console has closed")

// consoles holds a lab's idle consoles, by container.
type consoles struct {
	mu   sync.Mutex
	idle map[string][]console
}

func (c *consoles) take(container string) (console, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	all := c.idle[container]
	if len(all) == 0 {
		return console{}, false
	}
	last := len(all) - 1
	c.idle[container] = all[:last]
	return all[last], true
}

func (c *consoles) put(container string, one console) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.idle == nil {
		c.idle = map[string][]console{}
	}
	c.idle[container] = append(c.idle[container], one)
}

// drop closes the idle consoles of a container that is about to be stopped or paused.
func (c *consoles) drop(container string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, one := range c.idle[container] {
		one.Close()
	}
	delete(c.idle, container)
}

// run runs a command on a console and waits for it. If ctx ends, run returns, and the command
// continues until it notices that its streams are closed.
func (m *Machine) run(ctx context.Context, argv []string) (string, error) {
	for {
		c, used := m.lab.consoles.take(m.info.Container)
		if !used {
			var err error
			if c, err = m.console(ctx); err != nil {
				return "", err
			}
		}
		out, err := c.run(ctx, argv)
		var failure *status
		if err == nil || errors.As(err, &failure) {
			m.lab.consoles.put(m.info.Container, c)
			return out, err
		}
		c.Close()
		if !used || !errors.Is(err, errUnheard) {
			return "", err
		}
	}
}

// console opens a new console.
func (m *Machine) console(ctx context.Context) (console, error) {
	x, err := m.docker().ExecCreate(ctx, m.info.Container,
		client.ExecCreateOptions{Cmd: []string{"/bin/sh"}, AttachStdin: true, AttachStdout: true, AttachStderr: true})
	if err != nil {
		return console{}, err
	}
	a, err := m.docker().ExecAttach(ctx, x.ID, client.ExecAttachOptions{})
	return console{a.HijackedResponse}, err
}

// A status is the exit status and output of a failed command.
type status struct{ code, said string }

func (s *status) Error() string { return fmt.Sprintf("status %s: %s", s.code, s.said) }

// run runs a command in the shell. It writes begin and end markers to both stdout and stderr,
// because the engine does not preserve the order between the two streams.
func (c console) run(ctx context.Context, argv []string) (string, error) {
	quoted := make([]string, len(argv))
	for i, word := range argv {
		quoted[i] = ssh.Quote(word)
	}
	line := fmt.Sprintf("printf '%[1]s'; printf '%[1]s' >&2; (exec %[2]s) </dev/null; code=$?; printf '%[3]s' $code; printf '%[3]s' $code >&2\n",
		`\0begin\0`, strings.Join(quoted, " "), `\0end %d\0`)
	// The connection does not observe ctx.
	stop := context.AfterFunc(ctx, func() { _ = c.Conn.SetDeadline(time.Unix(1, 0)) })
	defer stop()
	var out, errs answer
	out.other, errs.other = &errs, &out
	_, err := c.Conn.Write([]byte(line))
	if err == nil {
		_, err = stdcopy.StdCopy(&out, &errs, c.Reader)
	}
	switch {
	case errors.Is(err, errAnswered) && stop():
		if out.code != "0" {
			return out.text, &status{out.code, strings.TrimSpace(out.text + errs.text)}
		}
		return out.text, nil
	case ctx.Err() != nil:
		return "", ctx.Err()
	case !out.begun() && !errs.begun():
		return "", errUnheard
	}
	return "", errors.Join(errors.New("the container aborted it"), err)
}

// An answer collects one output stream of a console.
type answer struct {
	all        []byte
	text, code string // the command's output and exit status, once it has exited
	other      *answer
}

// errAnswered stops the read loop, because a console writes nothing more until the next
// command.
var errAnswered = errors.New("answered")

// marked matches the text between the markers.
var marked = regexp.MustCompile(`(?s)\x00begin\x00(.*)\x00end (\d+)\x00$`)

func (a *answer) begun() bool { return bytes.Contains(a.all, []byte("\x00begin\x00")) }

func (a *answer) Write(b []byte) (int, error) {
	a.all = append(a.all, b...)
	if bytes.HasSuffix(a.all, []byte{0}) {
		if found := marked.FindSubmatch(a.all); found != nil {
			a.text, a.code = string(found[1]), string(found[2])
		}
	}
	if a.code != "" && a.other.code != "" {
		return len(b), errAnswered
	}
	return len(b), nil
}

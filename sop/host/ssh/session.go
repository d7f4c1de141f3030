package ssh

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/etcdrill/etcdrill/sop/internal/etcd/varname"
)

// loop is the shell program that a session starts. It is sent one script, the library, which
// then reads the requests itself. It does not start a script that arrived incomplete.
//
// It is one line without single quotes, backslashes or exclamation marks, so that every login
// shell, including csh and fish, passes it on unchanged. Avoid changing it, because some
// sudoers files contain it.
const loop = `trap "" HUP; export LC_ALL=C; exec 3>&1; echo; echo "@etcdrill ready $(id -u)"; ` +
	`while read -r n; do s=$(head -c "$n"); test "${#s}" = "$n" || exit 9; echo "@etcdrill begin"; ` +
	`e=$( (eval "$s") 2>&1 >&3 3>&-); r=$?; echo "@etcdrill end $r $(printf %s "$e" | base64 -w 0)"; done`

// A session is a shell on a host that runs scripts in sequence. Only one caller uses it at a
// time.
type session struct {
	link    *link
	over    *attempt // the connection; nil for the local host
	process *process
	in, out *os.File
	lines   *bufio.Reader // reads from out
	uid     int           // uid of the shell
	sudo    *sudoAnswer
	mark    string // separates the parts of requests and replies; empty until the library has run
	known   cache
	spent   bool // the session cannot be reused
}

// quit abandons a session. It does not stop a running script, either locally or over ssh,
// because a change that has started on a host should run to completion.
func (s *session) quit() {
	_, _ = s.in.Close(), s.out.Close() // they may already be closed
	if !s.link.spec.Local {
		s.process.signal(syscall.SIGKILL)
	}
}

// usable reports whether a script would still reach the shell. The check is thorough, because
// a script that is sent to a dead session has an unknown outcome. A process that has just
// exited may not have been reaped yet, and a session's process briefly outlives its
// connection.
func (s *session) usable() bool {
	if !s.process.alive() || s.over != nil && !s.over.master.alive() {
		return false
	}
	raw, err := s.in.SyscallConn()
	if err != nil {
		return false
	}
	read := false
	err = raw.Control(func(fd uintptr) {
		fds := []unix.PollFd{{Fd: int32(fd), Events: unix.POLLOUT}}
		_, err := unix.Poll(fds, 0)
		read = err != nil || fds[0].Revents&(unix.POLLERR|unix.POLLHUP) == 0
	})
	return err == nil && read
}

// open starts a session and waits until it is ready for scripts.
func (l *link) open(ctx context.Context, a *attempt) (*session, error) {
	if l.spec.Password != "" {
		// One at a time, and never again after a refusal: wrong passwords lock accounts.
		select {
		case l.opening <- struct{}{}:
			defer func() { <-l.opening }()
		case <-ctx.Done():
			return nil, &Unreachable{Host: l.spec.Name, Said: "sudo has not answered yet (" + ctx.Err().Error() + ")"}
		}
		if l.refused {
			return nil, wrongPassword(l.spec)
		}
	}
	command := l.spec.command(l.client.config.ReadOnly && !l.client.config.Root)
	var cmd *exec.Cmd
	if l.spec.Local {
		cmd = exec.Command(l.client.config.Shell, "-c", command)
	} else {
		cmd = exec.Command(l.client.config.Program, append(clientArgs(l.spec, a.socket), command)...)
	}
	s, err := l.begin(cmd)
	if err != nil {
		return nil, &Unreachable{Host: l.spec.Name, Said: err.Error()}
	}
	s.over = a
	stop := context.AfterFunc(ctx, s.quit)
	// Output of the login shell is ignored, unless the shell exits before it is ready.
	var before tail
	for {
		line, err := s.lines.ReadString('\n')
		if uid, ok := strings.CutPrefix(strings.TrimSpace(line), "@etcdrill ready "); ok {
			if s.uid, err = strconv.Atoi(uid); err == nil {
				if !stop() {
					break // killed in the meantime
				}
				s.sudo.finish()
				return s, nil
			}
		}
		_, _ = before.Write([]byte(line))
		if err != nil {
			break
		}
	}
	stop()
	s.quit()
	prompts := s.sudo.finish()
	if prompts == 1 && ctx.Err() == nil {
		<-s.process.done
	}
	// With passwd_tries=1, sudo gives up without a second prompt.
	if prompts > 1 || prompts == 1 && rejectsPassword.MatchString(s.process.stderr.String()) {
		l.refused = true
		return nil, wrongPassword(l.spec)
	}
	if err := ctx.Err(); err != nil {
		return nil, &Unreachable{Host: l.spec.Name, Said: "no shell answered in time (" + err.Error() + ")", Hint: varname.ForSlowHosts}
	}
	<-s.process.done
	said := strings.TrimSpace(strings.ReplaceAll(s.process.stderr.String(), sudoPrompt, ""))
	if a != nil && !a.master.alive() {
		said = strings.TrimSpace(a.master.stderr.String() + "\n" + said)
	}
	if said == "" {
		said = before.String()
	}
	if said == "" {
		said = fmt.Sprintf("the shell exited with status %d before it was ready", s.process.status())
	}
	return nil, unreachable(l.spec, said)
}

// begin starts the process of a session.
func (l *link) begin(cmd *exec.Cmd) (*session, error) {
	theirIn, in, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer theirIn.Close()
	out, theirOut, err := os.Pipe()
	if err != nil {
		return nil, errors.Join(err, in.Close())
	}
	defer theirOut.Close()
	sudo := &sudoAnswer{in: in, password: l.spec.Password, done: l.spec.Password == ""}
	cmd.Stdin, cmd.Stdout, cmd.Stderr = theirIn, theirOut, sudo
	signal := syscall.SIGKILL
	if l.spec.Local {
		signal = 0 // it exits when its input is closed
	}
	p, err := l.client.start(cmd, signal)
	if err != nil {
		return nil, errors.Join(err, in.Close(), out.Close())
	}
	s := &session{link: l, process: p, in: in, out: out, sudo: sudo, lines: bufio.NewReader(out), known: newCache()}
	context.AfterFunc(l.client.ctx, func() {
		s.quit()
		p.signal(syscall.SIGKILL)
	})
	return s, nil
}

// A reply is the result of a script.
type reply struct {
	out    []byte // standard output
	said   string // standard error
	status int
}

// errCut means that a session ended before the end marker.
var errCut = errors.New("connection lost")

// run runs one script with data on its standard input. After an error, it is unknown how much
// of the script ran.
func (s *session) run(ctx context.Context, script string, data io.Reader) (reply, error) {
	var out bytes.Buffer
	r, err := s.runInto(ctx, script, data, &out)
	r.out = out.Bytes()
	return r, err
}

// runInto is like run, but writes the script's output to out as it arrives.
func (s *session) runInto(ctx context.Context, script string, data io.Reader, out io.Writer) (reply, error) {
	stop := context.AfterFunc(ctx, s.quit)
	s.link.count()
	request := s.request(script)
	written := make(chan error, 1)
	go func() {
		_, err := io.WriteString(s.in, request)
		if err == nil && data != nil {
			_, err = io.Copy(s.in, data)
		}
		if err != nil {
			_ = s.in.Close() // so that the host does not wait for the rest
		}
		written <- err
	}()
	r, err := s.read(out)
	if err != nil || r.status != 0 && data != nil {
		s.spent = true // unread data would be read as the next script
		s.quit()
	}
	if werr := <-written; werr != nil {
		s.spent = true
		if err == nil && r.status == 0 {
			err = werr
		}
	}
	if !stop() {
		s.spent = true
	}
	switch cerr := ctx.Err(); {
	case err == nil:
		return r, nil
	case cerr != nil:
		return reply{}, cerr
	}
	s.quit()
	<-s.process.done
	if said := s.process.stderr.String(); said != "" {
		return reply{}, fmt.Errorf("%w: %s", errCut, said)
	}
	return reply{}, errCut
}

// request returns what to send for a script. The first script is sent as part of the library,
// because some versions of head read ahead.
func (s *session) request(script string) string {
	if s.mark != "" {
		return fmt.Sprintf("%s %d\n%s\n", s.mark, strings.Count(script, "\n")+1, script)
	}
	first := library(s.uid, s.link.client.config) + "request=" + Quote(script) + "\n" + serveScript
	first = strings.TrimRight(first, "\n") // the shell strips them, which would make its length check fail
	return fmt.Sprintf("%d\n%s", len(first), first)
}

// read reads a reply: the script's output, its error messages and its exit status.
func (s *session) read(out io.Writer) (reply, error) {
	if s.mark == "" {
		mark, err := s.copyUntil(io.Discard, "@etcdrill mark ")
		if err != nil {
			return reply{}, err
		}
		s.mark = mark
	}
	if _, err := s.copyUntil(io.Discard, s.mark+" begin"); err != nil {
		return reply{}, err
	}
	if _, err := s.copyUntil(out, s.mark+" errors"); err != nil {
		return reply{}, err
	}
	var said strings.Builder
	text, err := s.copyUntil(&said, s.mark+" end ")
	if err != nil {
		return reply{}, err
	}
	status, err := strconv.Atoi(text)
	if err != nil {
		return reply{}, fmt.Errorf("end of a script: %w", err)
	}
	return reply{said: strings.TrimSpace(said.String()), status: status}, nil
}

// copyUntil copies output up to a marker, and returns the rest of that line.
func (s *session) copyUntil(out io.Writer, marker string) (rest string, err error) {
	for {
		line, err := s.lines.ReadBytes('\n')
		if err != nil {
			return "", err
		}
		before, after, found := bytes.Cut(line, []byte(marker))
		if _, err := out.Write(before); err != nil || found {
			return string(bytes.TrimSpace(after)), err
		}
	}
}

package hosttools

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync"

	"golang.org/x/term"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/host/ssh"
)

var harmlessOption = regexp.MustCompile(`(?i)^(StrictHostKeyChecking|\w*KnownHostsFile|CheckHostIP|Connect\w+|BatchMode|LogLevel|ServerAlive\w+|Control\w+|Identit\w+|\w+Authentications?|RequestTTY|ForwardAgent|Compression)[= ]`)

func checkOptions(port string, options []string) error {
	for _, o := range options {
		if !harmlessOption.MatchString(o) {
			return unsupported("option " + o)
		}
	}
	if port != "22" {
		return unsupported("port " + port)
	}
	return nil
}

func (c *call) ssh(ctx context.Context, args []string) error {
	set := flags("4 A a C q T t v x i= F=")
	set.SetInterspersed(false)
	user, port := set.StringP("l", "l", "", ""), set.StringP("p", "p", "22", "")
	options, noInput := set.StringArrayP("o", "o", nil, ""), set.BoolP("n", "n", false, "")
	args, err := parse(set, args, 1)
	if err != nil {
		return err
	}
	command, err := parse(set, args[1:], 0) // flags may follow the host
	if err = cmp.Or(err, checkOptions(*port, *options)); err != nil {
		return err
	}
	line := strings.Join(command, " ")
	if term.IsTerminal(0) && !*noInput {
		return c.login(ctx, args[0], *user, line, os.Stdin, os.Stdout, os.Stderr)
	}
	// Like the real ssh, relay the streams. It takes the input even if the command does not read
	// it, and waits for the end of the output.
	var output sync.WaitGroup
	defer output.Wait()
	var remote [3]*os.File
	for i, own := range []*os.File{os.Stdin, os.Stdout, os.Stderr} {
		if i == 0 && *noInput {
			continue
		}
		r, w, err := os.Pipe()
		if err != nil {
			return err
		}
		_ = r.Chmod(0o666) // for /dev/stderr and its like; an ordinary stream works without
		if i == 0 {
			remote[i] = r
			go relay(w, own, w)
		} else {
			remote[i] = w
			output.Go(func() { relay(own, r, r) })
		}
		defer remote[i].Close()
	}
	return c.login(ctx, args[0], *user, line, remote[0], remote[1], remote[2])
}

// relay copies a stream until either end closes it, and then closes its pipe.
func relay(to io.Writer, from io.Reader, pipe io.Closer) {
	_, _ = io.Copy(to, from)
	_ = pipe.Close()
}

// login runs a command line at [USER@]HOST. An empty line starts a login shell.
func (c *call) login(ctx context.Context, target, user, line string, stdin, stdout, stderr *os.File) error {
	if name, at, ok := strings.Cut(target, "@"); ok {
		user, target = cmp.Or(user, name), at
	}
	user, target = cmp.Or(user, admin), cmp.Or(c.Addresses[target], target)
	if !slices.Contains(c.lab.Info().Hosts, target) {
		return fmt.Errorf("connect to host %s port 22: the lab has no such host", target)
	}
	reach := func() error {
		_, err := c.lab.Host(target).Look(ctx, host.Question{})
		return err
	}
	if err := reach(); err != nil {
		return err
	}
	if user != admin && user != root {
		return fmt.Errorf("%s@%s: Permission denied; labs have the users %s and %s", user, target, admin, root)
	}
	argv := []string{"bash", "--norc", "-c", line}
	if line == "" {
		argv = []string{"bash", "-l"}
	}
	c.addRecord(target+loginRecord, user)
	err := c.session(ctx, c.Confined(target, user, argv...), stdin, stdout, stderr)
	if err != nil { // the host may have been lost meanwhile
		return cmp.Or(reach(), err)
	}
	return nil
}

// The two ends of scp. The files travel as a tar archive.
const (
	scpSend = `for f in %s; do
	[ -f "$f" ] || { %t && [ -d "$f" ]; } || { echo "scp: $f: no such regular file" >&2; exit 1; }
	set -- "$@" -C "$(realpath "$(dirname "$f")")" "./$(basename "$f")"
done; tar -ch -f - "$@"`
	scpReceive = `set -e; shopt -s dotglob; t=$(mktemp -d); trap 'rm -rf "$t"' EXIT; tar -C "$t" -x --no-same-owner -f -; cp -r %s "$t"/* %s`
)

var remotePath = regexp.MustCompile(`^([^/:]+):(?:~/|~$)?(.*)$`)

func (c *call) scp(ctx context.Context, args []string) error {
	set := flags("3 4 B C O q v i= F=")
	port, options := set.StringP("P", "P", "22", ""), set.StringArrayP("o", "o", nil, "")
	recursive, preserve := set.BoolP("r", "r", false, ""), set.BoolP("p", "p", false, "")
	args, err := parse(set, args, 2)
	if err = cmp.Or(err, checkOptions(*port, *options)); err != nil {
		return err
	}
	keep := ""
	if *preserve {
		keep = "--preserve=mode,timestamps"
	}
	archive, err := os.CreateTemp("", "scp-")
	if err != nil {
		return err
	}
	defer archive.Close()
	defer os.Remove(archive.Name())
	// run runs one end. The shell of a host expands the patterns in a source.
	run := func(operand string, script func(path string) string, stdin, stdout *os.File) error {
		if _, err := archive.Seek(0, io.SeekStart); err != nil {
			return err
		}
		m := remotePath.FindStringSubmatch(operand)
		if m == nil {
			return local(ctx, stdin, stdout, "bash", "--norc", "-c", script(ssh.Quote(operand)))
		}
		path := cmp.Or(m[2], ".")
		if stdin != nil {
			path = ssh.Quote(path)
		}
		return c.login(ctx, m[1], "", script(path), stdin, stdout, os.Stderr)
	}
	for _, source := range args[:len(args)-1] {
		if err := run(source, func(path string) string { return fmt.Sprintf(scpSend, path, *recursive) }, nil, archive); err != nil {
			return err
		}
		if err := run(args[len(args)-1], func(path string) string { return fmt.Sprintf(scpReceive, keep, path) }, archive, nil); err != nil {
			return err
		}
	}
	return nil
}

// local runs a program where this tool runs.
func local(ctx context.Context, stdin, stdout *os.File, argv ...string) error {
	cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
	if cmd.Stderr = os.Stderr; stdin != nil {
		cmd.Stdin = stdin
	}
	if stdout != nil {
		cmd.Stdout = stdout
	}
	err := cmd.Run()
	if exit := (*exec.ExitError)(nil); errors.As(err, &exit) {
		return exitStatus(exit.ExitCode())
	}
	return err
}

package hosttools

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"strings"

	"github.com/spf13/pflag"

	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/sop/host"
)

// The variables that say where a tool runs, and as whom. The admin host has neither.
const (
	envHost = "LAB_HOST"
	envUser = "LAB_USER"
)

// The users who can log in.
const (
	root  = "root"
	admin = "dba"
)

// A call is one run of a tool.
type call struct {
	Settings
	lab        *embedded.Lab
	host, user string
	env        []string
}

// An exitStatus ends a tool without a message.
type exitStatus int

func (s exitStatus) Error() string { return fmt.Sprintf("exit status %d", int(s)) }

// Main runs the tool that args[0] names, and returns its exit status.
func Main(ctx context.Context, args, env []string) int {
	if len(args) == 0 {
		return 2
	}
	c := &call{env: env}
	for _, e := range env {
		switch name, value, _ := strings.Cut(e, "="); name {
		case envHost:
			c.host = value
		case envUser:
			c.user = value
		}
	}
	err := c.run(ctx, args[0], args[1:])
	var status exitStatus
	var failure *host.Failure
	switch {
	case err == nil:
		return 0
	case errors.As(err, &status):
		return int(status)
	case errors.Is(err, errors.ErrUnsupported):
		c.record(args, err)
		return 127
	case errors.As(err, &failure) && failure.Output != "":
		fmt.Fprintln(os.Stderr, failure.Output)
		return 1
	}
	if fmt.Fprintf(os.Stderr, "%s: %v\n", args[0], err); args[0] == "ssh" {
		return 255
	}
	return 1
}

func (c *call) run(ctx context.Context, name string, args []string) error {
	tools := map[string]func(context.Context, []string) error{"ssh": c.ssh, "scp": c.scp}
	if c.host != "" {
		tools = map[string]func(context.Context, []string) error{
			"sudo": c.sudo, "systemctl": c.systemctl, "journalctl": c.journalctl, "chown": c.chown, "install": c.install,
			"pkill": c.pkill, "killall": c.pkill, "pgrep": c.pgrep, "pidof": c.pgrep, "ps": c.ps, "etcd": c.etcd,
			"service": c.service, "reboot": c.reboot, "shutdown": c.shutdown, "su": c.su, "runuser": c.su,
			checkOwnersTool: func(ctx context.Context, _ []string) error { return c.checkStart(ctx) },
		}
	}
	if tools[name] == nil {
		return errors.ErrUnsupported
	}
	settings, err := os.ReadFile(path.Join(embedded.ToolsDir, settingsFile))
	if err == nil {
		err = json.Unmarshal(settings, &c.Settings)
	}
	if err == nil {
		c.lab, err = embedded.OpenSocket(ctx, path.Join(embedded.ToolsDir, socketFile))
	}
	if err != nil {
		return unsupported(err.Error())
	}
	return tools[name](ctx, args)
}

// An unsupported is the part of a command that cannot be simulated.
type unsupported string

func (u unsupported) Error() string { return string(u) }
func (unsupported) Unwrap() error   { return errors.ErrUnsupported }

// record reports a command that was not simulated.
func (c *call) record(args []string, why error) {
	what := fmt.Sprintf("`%.80s` on %s", strings.Join(strings.Fields(strings.Join(args, " ")), " "), cmp.Or(c.host, "the admin host"))
	if args[0] == checkOwnersTool {
		what = "the files that the script has left on " + c.host
	}
	if detail := unsupported(""); errors.As(why, &detail) {
		what += " (" + strings.Join(strings.Fields(string(detail)), " ") + ")"
	}
	fmt.Fprintf(os.Stderr, "the embedded lab does not support %s; use the container lab\n", what)
	recordLimit(what)
}

// recordLimit makes the verdict unknown. Installed.Recorded reports a missing file.
func recordLimit(what string) { appendLine(path.Join(embedded.ToolsDir, unsupportedFile), what) }

func appendLine(file, line string) {
	if f, err := os.OpenFile(file, os.O_WRONLY|os.O_APPEND, 0); err == nil {
		fmt.Fprintln(f, line)
		_ = f.Close()
	}
}

// flags returns a set with flags that make no difference in a lab. Each is written as
// LETTER, NAME or LETTER/NAME, with a final = if it has a value.
func flags(ignored string) *pflag.FlagSet {
	set := pflag.NewFlagSet("", pflag.ContinueOnError)
	set.SetOutput(io.Discard)
	for _, spec := range strings.Fields(ignored) {
		spec, hasValue := strings.CutSuffix(spec, "=")
		letter, name, both := strings.Cut(spec, "/")
		if !both {
			if name = spec; len(spec) > 1 {
				letter = ""
			}
		}
		if hasValue {
			set.StringP(name, letter, "", "")
		} else {
			set.BoolP(name, letter, false, "")
		}
	}
	return set
}

// parse returns the operands. A flag that the set lacks is unsupported.
func parse(set *pflag.FlagSet, args []string, atLeast int) ([]string, error) {
	if err := set.Parse(args); err != nil {
		return nil, unsupported(err.Error())
	}
	if set.NArg() < atLeast {
		return nil, errors.ErrUnsupported
	}
	return set.Args(), nil
}

// session runs a command on a host.
func (c *call) session(ctx context.Context, command embedded.Confined, stdin, stdout, stderr *os.File) error {
	if c.switchesRoot(command) && !c.ByHand {
		scanned, err := scanStream(stderr, func(line string) { c.noteDenial(command, line) })
		if err != nil {
			return err
		}
		defer scanned.close()
		if sameFile(stdout, stderr) { // keep their order
			stdout = scanned.write
		}
		stderr = scanned.write
	}
	p, err := c.lab.Confine(ctx, command, stdin, stdout, stderr)
	if err != nil {
		return err
	}
	switch status, err := p.Wait(); {
	case err != nil || status == 0:
		return err
	case status == 125:
		return unsupported("the command could not be started")
	default:
		return exitStatus(status)
	}
}

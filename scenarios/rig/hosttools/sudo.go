package hosttools

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"syscall"
	"time"

	"github.com/etcdrill/etcdrill/sop/host"
)

var assignment = regexp.MustCompile(`^\w+=`)

// A userSwitch is a request to run a command as another user.
type userSwitch struct {
	user      string
	keepsEnv  bool     // the command has the caller's variables
	isLogin   bool     // it runs in a login shell
	variables []string // as NAME=VALUE
	argv      []string // empty for a shell that reads its input
}

func (c *call) sudo(ctx context.Context, args []string) error {
	set := flags("H n/non-interactive")
	set.SetInterspersed(false)
	var s userSwitch
	set.StringVarP(&s.user, "user", "u", root, "")
	set.BoolVarP(&s.keepsEnv, "preserve-env", "E", false, "")
	set.BoolVarP(&s.isLogin, "login", "i", false, "")
	wantsShell := set.BoolP("shell", "s", false, "")
	onlyValidates := set.BoolP("validate", "v", false, "")
	args, err := parse(set, args, 0)
	if err != nil {
		return err
	}
	if c.user != root && c.user != admin {
		return fmt.Errorf("%s is not in the sudoers file", c.user)
	}
	if *onlyValidates {
		return c.checkUser(ctx, s.user)
	}
	for len(args) > 0 && assignment.MatchString(args[0]) {
		s.variables = append(s.variables, args[0])
		args = args[1:]
	}
	s.argv = args
	if len(s.argv) == 0 && !s.isLogin && !*wantsShell {
		return errors.ErrUnsupported
	}
	return c.runAs(ctx, s)
}

// su is also runuser. Both run only for root, because no user has a password.
func (c *call) su(ctx context.Context, args []string) error {
	set := flags("")
	directUser := set.StringP("user", "u", "", "")
	line := set.StringP("command", "c", "", "")
	isLogin := set.BoolP("login", "l", false, "")
	shell := set.StringP("shell", "s", "", "")
	args, err := parse(set, args, 0)
	if err != nil {
		return err
	}
	if c.user != root {
		return errNotRoot
	}
	if *directUser != "" { // runuser -u USER COMMAND needs no shell
		if len(args) == 0 {
			return errors.ErrUnsupported
		}
		return c.runAs(ctx, userSwitch{user: *directUser, keepsEnv: true, argv: args})
	}

	s := userSwitch{user: root, isLogin: *isLogin, argv: []string{cmp.Or(*shell, "bash")}}
	if len(args) > 0 && args[0] == "-" {
		s.isLogin = true
		args = args[1:]
	}
	if len(args) > 0 {
		s.user = args[0]
	}
	mayLackShell := *shell == "" && s.user != root && s.user != admin
	if len(args) > 1 || mayLackShell {
		return errors.ErrUnsupported
	}
	s.keepsEnv = !s.isLogin
	if *line != "" {
		s.argv = append(s.argv, "-c", *line)
	}
	return c.runAs(ctx, s)
}

// runAs runs the command on the caller's host and streams.
func (c *call) runAs(ctx context.Context, s userSwitch) (err error) {
	if err := c.checkUser(ctx, s.user); err != nil {
		return err
	}
	command := c.Confined(c.host, s.user, s.shellCommand(syscall.Umask(0))...)
	if s.keepsEnv {
		command.Env = slices.Concat(c.env, command.Env) // the last value counts
	}
	command.Env = append(command.Env, s.variables...)
	startsInHome := s.isLogin && s.user == root // the other users have no home directory
	if !startsInHome {
		command.Dir, err = os.Getwd()
	}
	if err != nil {
		return err
	}
	if s.user != root {
		defer c.createdBy(s.user, time.Now())
	}
	return c.session(ctx, command, os.Stdin, os.Stdout, os.Stderr)
}

// shellCommand returns the arguments that run the command through bash. Like sudo, it keeps a umask of
// the caller that is stricter than the usual one.
func (s userSwitch) shellCommand(callersUmask int) []string {
	const usualUmask = 0o022
	argv := []string{"bash", "--norc"}
	if s.isLogin {
		argv = append(argv, "-l")
	}
	if len(s.argv) > 0 {
		argv = slices.Concat(argv, []string{"-c", `"$@"`, "sudo"}, s.argv)
	}
	umask := callersUmask | usualUmask
	if umask == usualUmask {
		return argv
	}
	setUmask := fmt.Sprintf(`umask %03o; exec "$@"`, umask)
	return slices.Concat([]string{"bash", "--norc", "-c", setUmask, "sudo"}, argv)
}

func (c *call) checkUser(ctx context.Context, user string) error {
	if user == root {
		return nil
	}
	facts, err := c.lab.Host(c.host).Look(ctx, host.Question{Users: []string{user}})
	if err == nil && !facts.Users[user] {
		err = fmt.Errorf("unknown user %s", user)
	}
	return err
}

package hosttools

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/etcdrill/etcdrill/internal/labcommand"
	"github.com/etcdrill/etcdrill/internal/wait"
	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/sop/host"
)

func init() { labcommand.Run = runCommand }

// runCommand runs the host.Command of a user's procedure, with the programs that a script has on a host.
func runCommand(ctx context.Context, socket, name string, args []string) error {
	lab, err := embedded.OpenSocket(ctx, socket)
	if err != nil {
		return fmt.Errorf("%w: %s: %w", host.ErrUnreachable, name, err)
	}
	reach := func() error {
		_, err := lab.Host(name).Look(ctx, host.Question{})
		return err
	}
	if err := reach(); err != nil {
		return err
	}
	log := filepath.Join(lab.Root(name), host.CommandLog)
	if len(args) == 0 {
		return awaitUnlocked(ctx, log)
	}
	dir, err := os.MkdirTemp(lab.Info().Dir, "command-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	tools, err := installForCommand(ctx, dir, lab)
	if err != nil {
		return err
	}
	earlier, _ := os.ReadFile(log) // there may be none
	status, err := tools.runAsRoot(ctx, name, args)
	failure := &host.Failure{Host: name, Act: host.Command{Args: args}.String(), Err: err}
	switch {
	case tools.Recorded() != "":
		failure.Output = "the embedded lab does not support " + tools.Recorded() + "; use the container lab"
	case err == nil && status == 0:
		return nil
	case reach() != nil:
		failure.Err = fmt.Errorf("%w: the connection was lost", host.ErrUnknown)
	case err == nil:
		all, _ := os.ReadFile(log) // the status says enough
		output := bytes.TrimPrefix(all, earlier)
		failure.Output = fmt.Sprintf("%s(exit status %d)", output[max(0, len(output)-2000):], status)
	}
	return failure
}

// awaitUnlocked waits for the lock on a command's log. Here a command is killed with its caller, so only a
// script that stands in for one holds that lock.
func awaitUnlocked(ctx context.Context, log string) error {
	f, err := os.Open(log)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer f.Close()
	for {
		if err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); !errors.Is(err, syscall.EWOULDBLOCK) {
			return err
		}
		if err := wait.Sleep(ctx, 100*time.Millisecond); err != nil {
			return err
		}
	}
}

func installForCommand(ctx context.Context, dir string, lab *embedded.Lab) (*Installed, error) {
	const program = "libexec/etcdrill"
	self, err := os.Executable()
	err = errors.Join(err,
		os.Mkdir(filepath.Join(dir, path.Dir(program)), 0o700),
		os.WriteFile(filepath.Join(dir, program), nil, 0o700), // Confine mounts the binary here
		os.Symlink(path.Base(program), filepath.Join(dir, path.Dir(program), "etcdctl")),
		os.Symlink(path.Base(program), filepath.Join(dir, path.Dir(program), "etcdutl")),
	)
	if err != nil {
		return nil, err
	}
	return Install(ctx, Settings{Tools: dir, Executable: self, Program: program, Began: time.Now()}, lab)
}

// runAsRoot returns the exit status of a program. It kills the program when ctx ends.
func (i *Installed) runAsRoot(ctx context.Context, name string, args []string) (int, error) {
	argv := slices.Concat([]string{"bash", "--norc", "-c", `cd / && exec -- "$@" >>` + host.CommandLog + " 2>&1", "bash"}, args)
	p, err := i.lab.Confine(ctx, i.Confined(name, root, argv...), nil, nil, nil)
	if err != nil {
		return 0, err
	}
	defer context.AfterFunc(ctx, func() { _ = p.SignalGroup(syscall.SIGKILL) })() // it may have ended
	return p.Wait()
}

package machine

import (
	"errors"
	"fmt"
	"os"
	"runtime"

	"golang.org/x/sys/unix"
)

// enforceOwners marks a new root as one whose files have real owners, if that is possible.
// Attempting it covers user namespaces with few IDs, and file systems without owners.
func enforceOwners(root string) error {
	const needed = 1<<unix.CAP_CHOWN | 1<<unix.CAP_DAC_OVERRIDE | 1<<unix.CAP_FOWNER | 1<<unix.CAP_KILL |
		1<<unix.CAP_SETGID | 1<<unix.CAP_SETUID | 1<<unix.CAP_SYS_PTRACE
	header, sets := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, [2]unix.CapUserData{}
	if os.Geteuid() != 0 || unix.Capget(&header, &sets[0]) != nil || sets[0].Effective&needed != needed {
		return nil
	}
	mark := enforcedMark(root)
	if err := os.WriteFile(mark, nil, 0o600); err != nil {
		return err
	}
	var st unix.Stat_t
	if errors.Join(os.Chown(mark, lastID, lastID), unix.Stat(mark, &st)) == nil && st.Uid == lastID {
		return nil
	}
	return os.Remove(mark)
}

// switchUser gives up root as systemd does before it executes a service, and exits with
// systemd's status if the service could not be executed then.
func (t task) switchUser() {
	if t.User == "" || !t.Enforced {
		return
	}
	runtime.LockOSThread() // the signal below belongs to a thread
	if err := SwitchUser(t.User, t.Group); err != nil {
		die(exitUser, err)
	}
	// A change of user clears it.
	if err := unix.Prctl(unix.PR_SET_PDEATHSIG, uintptr(unix.SIGKILL), 0, 0, 0); err != nil {
		die(1, fmt.Errorf("set the parent's death signal: %w", err))
	}
	if err := unix.Chdir(t.Dir); err != nil {
		die(exitChdir, fmt.Errorf("changing to the requested working directory %s failed: %w", t.Dir, err))
	}
	if err := unix.Access(t.Args[0], unix.X_OK); err != nil {
		die(exitExec, fmt.Errorf("execute %s: %w", t.Args[0], err))
	}
}

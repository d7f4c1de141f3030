// Package ssh implements host.Host with the user's own ssh program, so the agent, keys, jump
// hosts, ~/.ssh/config and known_hosts work as they do for `ssh HOST`:
//
//	c, err := ssh.New(ssh.Config{})
//	defer c.Close()
//	spec, err := ssh.SpecOf(inventoryHost)
//	h := c.Host(spec)
//	facts, err := h.Look(ctx, question)
//
// # Connections
//
// A Client opens one master connection to each host, with its control socket in a private
// directory. Concurrent callers wait for that connection and share it. A lost connection is
// opened again by the next call. Host keys are always checked, and ssh never prompts for a
// password. Each ssh process has its own session, so Ctrl-C reaches only etcdrill, and it
// exits when etcdrill does, even after SIGKILL. At most 150 idle connections are kept, and
// fewer under a low limit of open files. Once an sshd has dropped a login because of MaxStartups,
// only eight logins are made at a time.
//
// # Sessions
//
// On the host, a root shell loads a library of functions once, and then reads scripts from its
// standard input. A script runs only if it arrived complete, and in a subshell. Its output,
// standard error and exit status come back between markers that contain a random word. So no
// script or file content appears on a command line, and an observation takes one round trip.
// Any POSIX sh works; the scripts call coreutils, findutils, grep, sed, flock and systemctl.
//
// A session remembers the files, checksums and versions that it has read, and reads them again
// only if their fingerprint has changed.
//
// # Errors
//
// If the script was not sent, nothing has changed, and the error is host.ErrUnreachable with
// ssh's message. If it was sent and the second marker does not arrive, including after a
// timeout, the error is host.ErrUnknown. A script that exits with a non-zero status gives a
// *host.Failure.
//
// # Privileges
//
// A user other than root runs `sudo -n`, unless the inventory has ansible_become: false. With
// Spec.Password it runs `sudo -S`, and writes the password to its standard input only after
// the prompt. A read-only Client refuses every change. Unless Config.Root is set, it never
// calls sudo and reports only what its user can read.
package ssh

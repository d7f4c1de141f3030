// Package hosttools lets shell runbooks work on the embedded lab, which has no sshd and no
// systemd.
//
// The admin host gets ssh and scp. The other hosts get sudo, systemctl, journalctl and a few
// more programs, and those of this machine that only work on files. Each tool is the etcdrill
// binary, started as Name, and asks the lab's supervisor to do the work.
//
// What cannot be simulated fails, and is recorded, so that the verdict is unknown even if
// the script ignores the error. So is what a script leaves behind and the lab would treat
// differently than a real host: see Installed.Unsupported. So is a privilege that the lab's root
// lacks: see denials.go.
package hosttools

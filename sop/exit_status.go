package sop

// The exit statuses of etcdrill.
const (
	ExitOK             = 0   // the goal is reached
	ExitFailed         = 1   // failed, or refused after the first change
	ExitUsage          = 2   // wrong command line, inventory or group
	ExitRefused        = 3   // refused, and nothing was changed
	ExitUndecided      = 4   // a change was sent, and its outcome is unknown
	ExitInfrastructure = 5   // the lab, SSH or Docker failed
	ExitInterrupted    = 130 // stopped by a signal, or by the exit of the parent process
)

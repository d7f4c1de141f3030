package ops

import (
	"context"
	"os"
	"os/exec"
)

func silenceAlerts(ctx context.Context) error   { return alerts(ctx, "silence") }
func unsilenceAlerts(ctx context.Context) error { return alerts(ctx, "unsilence") }

// alerts runs the program in ALERTS_PROGRAM, which is your link to your monitoring. Scenarios and tests do not
// pass on the environment, so they never reach it.
func alerts(ctx context.Context, verb string) error {
	program := os.Getenv("ALERTS_PROGRAM")
	if program == "" {
		return nil
	}
	return exec.CommandContext(ctx, program, verb, "etcd").Run()
}

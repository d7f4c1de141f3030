package hosttools

import (
	"cmp"
	"context"
	"errors"
	"os"
	"strconv"
	"strings"
	"time"
)

// rebootRecord ends the name of a record that says when a host's delayed reboot is due.
const rebootRecord = ".reboot"

func (c *call) reboot(ctx context.Context, args []string) error {
	if operands, err := parse(flags("no-wall"), args, 0); err != nil || len(operands) > 1 {
		return cmp.Or(err, errors.ErrUnsupported)
	}
	return c.rebootAfter(ctx, 0)
}

// shutdown supports only a reboot: a host that stays off could not be checked.
func (c *call) shutdown(ctx context.Context, args []string) error {
	set := flags("no-wall")
	reboot := set.BoolP("reboot", "r", false, "")
	args, err := parse(set, args, 0)
	if err != nil || !*reboot {
		return cmp.Or(err, errors.ErrUnsupported)
	}
	when := append(args, "+1")[0] // a message may follow
	minutes, err := strconv.Atoi(strings.Replace(when, "now", "0", 1))
	if err != nil {
		return unsupported("time " + when)
	}
	return c.rebootAfter(ctx, time.Duration(minutes)*time.Minute)
}

func (c *call) rebootAfter(ctx context.Context, delay time.Duration) error {
	if c.user != root {
		return errNotRoot
	}
	if err := c.checkStart(ctx); err != nil {
		return err
	}
	due := time.Now().Add(delay).Format(time.RFC3339Nano)
	if err := os.WriteFile(recordPath(c.host+rebootRecord), []byte(due), 0o600); err != nil {
		return err
	}
	return c.lab.Reboot(ctx, c.host, delay)
}

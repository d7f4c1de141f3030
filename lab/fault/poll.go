package fault

import (
	"context"
	"time"
)

// poll calls look immediately, and then after each pause, until it returns nil. If ctx is done
// first, poll returns the last error from look.
func poll(ctx context.Context, pause time.Duration, look func() error) error {
	for {
		err := look()
		if err == nil {
			return nil
		}
		select {
		case <-ctx.Done():
			return err
		case <-time.After(pause):
		}
	}
}

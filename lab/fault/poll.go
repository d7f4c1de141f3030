package fault

import (
	"context"
	"time"
)

// poll looks at once, and then after each pause, until a look finds nothing wrong. When
// the context ends before that, it gives what the last look found.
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

package fault

import (
	"context"
	"time"
)

// poll looks at once, and then every 50 ms, until a look finds nothing wrong. When the
// context ends before that, it gives what the last look found.
func poll(ctx context.Context, look func() error) error {
	for {
		err := look()
		if err == nil {
			return nil
		}
		select {
		case <-ctx.Done():
			return err
		case <-time.After(50 * time.Millisecond):
		}
	}
}

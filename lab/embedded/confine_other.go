//go:build !linux

package embedded

import (
	"errors"
	"fmt"
)

func (confinement) exec() error { return fmt.Errorf("it needs Linux: %w", errors.ErrUnsupported) }

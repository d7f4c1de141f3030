//go:build !linux

package scenarios_test

import (
	"errors"
)

func mountReadOnly(string) error { return errors.New("as root, this test needs Linux") }

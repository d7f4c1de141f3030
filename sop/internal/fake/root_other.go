//go:build !linux

package fake

import "testing"

// ObeyFileModes skips the test.
func ObeyFileModes(t *testing.T) { t.Skip("NOT TESTED: as root, this test needs Linux") }

// MakeImmutable skips the test.
func MakeImmutable(t testing.TB, _ string) { t.Skip("NOT TESTED: as root, this test needs Linux") }

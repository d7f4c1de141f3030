//go:build !linux

package sop

import (
	"testing"
)

func obeyFileModes(t *testing.T) { t.Skip("NOT TESTED: as root, this test needs Linux") }

func makeImmutable(t testing.TB, _ string) { t.Skip("NOT TESTED: as root, this test needs Linux") }

// Package testenv decides whether a test runs on this machine and in this run.
// Only tests import it.
//
// A test that lacks a program is skipped with the words NOT TESTED. .ci/run installs every
// program and sets TESTENV_STRICT, which turns such a skip into a failure.
//
// A test that calls Slow runs in the gate or in a part of .ci/run, and not in `go tool mage test`.
package testenv

import (
	"flag"
	"os"
	"os/exec"
	"testing"
)

// NeedPrograms skips the test unless all programs are installed.
func NeedPrograms(t testing.TB, programs ...string) {
	t.Helper()
	for _, program := range programs {
		if _, err := exec.LookPath(program); err != nil {
			Missing(t, program+" is not installed")
		}
	}
}

// Missing skips the test because this machine lacks something that .ci/run requires.
func Missing(t testing.TB, reason string) {
	t.Helper()
	if os.Getenv("TESTENV_STRICT") != "" {
		t.Fatalf("NOT TESTED, which TESTENV_STRICT does not allow: %s", reason)
	}
	t.Skipf("NOT TESTED: %s", reason)
}

// Slow skips the test under -short, unless -run selects it. It is for tests that take more than
// about half a second of CPU time, or wait for many seconds. It is the only such marker.
func Slow(t testing.TB) {
	t.Helper()
	if testing.Short() && flag.Lookup("test.run").Value.String() == "" {
		t.Skip("NOT TESTED: a slow test; .ci/run full runs it")
	}
}

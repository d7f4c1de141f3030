package main

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestGoInstallAcceptsTheModule(t *testing.T) {
	mod, err := os.ReadFile("../../go.mod")
	require.NoError(t, err)
	require.NotRegexp(t, `(?m)^(exclude|replace)\b`, string(mod), "go install refuses a module with such a directive")
}

package main

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/command"
)

func TestMagefileIsUpToDate(t *testing.T) {
	want, err := magefile(command.Targets())
	require.NoError(t, err)
	got, err := os.ReadFile("../../../magefile.go")
	require.NoError(t, err)
	require.Equal(t, string(want), string(got), "run: go generate ./cmd/...")
}

package main

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSectionsAreUpToDate(t *testing.T) {
	for _, s := range sections {
		current, updated, err := s.update("../../../docs")
		require.NoError(t, err)
		require.Equal(t, updated, current, "docs/%s, section %s: run go generate ./cmd/...", s.page, s.name)
	}
}

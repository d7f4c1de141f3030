package sop

import (
	"errors"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/internal/member"
)

func TestHiddenMatchesAcrossPackages(t *testing.T) {
	err := fmt.Errorf("read: %w", &member.Hidden{Host: "h", Path: "/p"})
	h, _ := errors.AsType[*Hidden](err)
	require.Equal(t, &Hidden{Host: "h", Path: "/p"}, h)
	require.NotErrorAs(t, err, new(*Refusal))
}

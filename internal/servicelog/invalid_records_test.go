package servicelog_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/servicelog"
)

func TestRejectsRecordAt(t *testing.T) {
	t.Parallel()
	const (
		position  = 1<<32 | 0x4066230
		rejected  = "LOG:  record with incorrect prev-link 0/21747372 at 1/4066230\nLOG:  waiting for WAL to become available at 1/4002000\n"
		padded    = "LOG:  invalid record length at 1/04066230: expected at least 24, got 0\n"
		elsewhere = "LOG:  invalid record length at 0/4066230: expected at least 24, got 0\n"
		noPrimary = "FATAL:  could not connect to the primary server: Connection refused\n"
	)
	for name, c := range map[string]struct {
		log  string
		want bool
	}{
		"twice":                           {rejected + rejected, true},
		"with leading zeros":              {padded + padded, true},
		"once, as at each start":          {padded, false},
		"at another position":             {rejected + rejected + elsewhere, false},
		"while the primary is away":       {rejected + noPrimary + rejected, false},
		"after the primary has come back": {noPrimary + rejected + rejected, true},
	} {
		require.Equal(t, c.want, servicelog.RejectsRecordAt(c.log, position), name)
	}
}

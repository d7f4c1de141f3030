package runbook_test

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
)

func TestStatusNamesTheCommandThatContinues(t *testing.T) {
	testenv.Slow(t)
	onSite(t, func(s *site) {
		status := func() string {
			_, text := s.Status(s.Operator())
			return strings.Join(strings.Fields(text), " ")
		}
		book := call{list: withArgument, args: []string{"a b"}}
		s.killAt(book, "switch", "recorded")
		s.Settle()
		require.Contains(t, status(), "at the step: switch on "+b+"; it has stopped etcd on "+b)
		require.Contains(t, status(), "book 'a b'")
		require.Contains(t, status(), "Needs action: runbook-unfinished")
		require.NotContains(t, status(), "startMember", "the runbook's command may need the member stopped")
		s.mustRun(book)
		require.NotContains(t, status(), "unfinished")

		require.NoError(t, os.WriteFile(s.Operator().Site.StateDir().RunbookPath("book"), nil, 0o600))
		require.Contains(t, status(), "cannot be read")
	})
}

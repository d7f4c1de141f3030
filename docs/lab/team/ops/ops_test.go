package ops

import (
	"testing"

	"github.com/etcdrill/etcdrill/cmd/cli"
	"github.com/etcdrill/etcdrill/cmd/etcdtest"
	"github.com/etcdrill/etcdrill/scenarios"
)

func init() {
	upgrade = "true" // the embedded lab has no apt-get
	cli.Register(All...)
}

func TestRunbooksResume(t *testing.T) {
	withUser := etcdtest.WithStart(func(s *scenarios.Start) { s.Before = []string{"addPgUser pg-old"} })
	for _, command := range []string{"hello", "patchHosts", "addPgUser pg-shop", "offboardPg pg-old", "maintain -keep=1"} {
		t.Run(command, func(t *testing.T) {
			t.Run("kill", func(t *testing.T) { etcdtest.KillAtEachStep(t, command, withUser) })
			t.Run("election", func(t *testing.T) { etcdtest.KillAtEachStepWithElection(t, command, withUser) })
		})
	}
}

package runbook_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/output"
	"github.com/etcdrill/etcdrill/sop/runbook"
	"github.com/etcdrill/etcdrill/sop/target"
)

var withRacks = fake.InventoryText(3, "", "") + `    racks:
      vars: {room: east, window: "{{ room }}-{{ rack }}", api_token: hidden, disks: [sda], broken: "{{ unknown }}"}
      children:
        rack2: {hosts: {` + c + `: {rack: 2, held: yes}}}
        rack1: {hosts: {` + a + `: {rack: 1}}}
`

func TestGroupsAndVariables(t *testing.T) {
	onSite(t, func(s *site) {
		s.Write(withRacks)
		book := call{list: func(r *runbook.Runbook) {
			for _, host := range r.Group("racks") {
				r.Command("show", host, r.Var(host, "window", "")+"/"+r.Var(host, "held", "no"))
			}
		}}
		data := s.twinData(book)
		require.Equal(t, map[string]string{"window": "east-2", "held": "true"}, data.Answers.Variables[c])
		s.mustRun(book)
		wanted := []string{"east-2/true beside etcd " + c, "east-1/no beside etcd " + a}
		require.Equal(t, wanted, s.takeLog())

		s.Write(fake.InventoryText(3, "", "") + "    racks: {hosts: {" + c + ": {}, " + a + ": {}}}\n") // as in a twin
		op, p := s.prepare(book)
		p.(target.RunningRunbook).Rehearse(data.Answers)
		_, err := op.Do(p)
		require.NoError(t, err)
		require.Equal(t, wanted, s.takeLog())
	})
}

func TestMistakesInQuestionsAboutTheInventory(t *testing.T) {
	onSite(t, func(s *site) {
		s.Write(withRacks)
		for says, list := range map[string]func(r *runbook.Runbook){
			`no group "rakcs"; did you mean racks?`: func(r *runbook.Runbook) { r.Group("rakcs") },
			`no host "db9"`:                         func(r *runbook.Runbook) { r.Var("db9", "room", "") },
			"may be a secret":                       func(r *runbook.Runbook) { r.Var(a, "api_token", "") },
			"is not a text":                         func(r *runbook.Runbook) { r.Var(a, "disks", "") },
			"broken of " + a:                        func(r *runbook.Runbook) { r.Var(a, "broken", "") },
		} {
			o := s.run(call{list: list})
			require.Equal(t, output.ExitUsage, o.status, says)
			require.ErrorContains(t, o.err, says)
			require.NotContains(t, o.text, "hidden")
		}
	})
}

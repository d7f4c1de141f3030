package life_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/target"
	"github.com/etcdrill/etcdrill/sop/testdata/incident"
)

// pairs counts which procedures have reached their goal directly after which.
type pairs struct {
	withAuth, withPatroni map[[2]string]bool
	succeeded             map[string]int
}

func (p *pairs) add(s *life) {
	if p.succeeded == nil {
		*p = pairs{map[[2]string]bool{}, map[[2]string]bool{}, map[string]int{}}
	}
	for i, name := range s.succeeded {
		p.succeeded[name]++
		if i == 0 {
			continue
		}
		pair := [2]string{s.succeeded[i-1], name}
		if s.Auth || s.AuthByHand {
			p.withAuth[pair] = true
		}
		if s.Patroni {
			p.withPatroni[pair] = true
		}
	}
}

func (p *pairs) summary() string {
	var never []string
	all := procedures()
	for _, t := range all {
		if p.succeeded[t.Name] == 0 {
			never = append(never, t.Name)
		}
	}
	return fmt.Sprintf("of %d pairs of procedures, %d followed each other with authentication, and %d with Patroni; never succeeded: [%s]",
		len(all)*len(all), len(p.withAuth), len(p.withPatroni), strings.Join(never, " "))
}

func procedures() []target.Target {
	return slices.DeleteFunc(target.All(), func(t target.Target) bool { return !t.IsProcedure() })
}

func TestEachProcedureAndOptionIsDrawn(t *testing.T) {
	drawn := map[string]bool{}
	for seed := range uint64(3000) {
		in := incident.DrawLife(seed)
		parsed, err := incident.Parse(in.String())
		require.NoError(t, err)
		require.Equal(t, in.String(), parsed.String())
		for _, e := range in.Events {
			drawn[string(e.Kind)] = true
			for _, word := range e.Arguments(func(int) string { return "host" }, 0) {
				option, _, _ := strings.Cut(word, "=")
				drawn[string(e.Kind)+" "+option] = true
			}
		}
	}
	for _, p := range procedures() {
		require.True(t, drawn[p.Name], "no life has %s: add it to the episodes of package incident", p.Name)
		for _, f := range p.Flags {
			call := p.Name + " -" + f.Name
			isExcused := incident.NotDrawn["-"+f.Name] != "" || incident.NotDrawn[call] != ""
			require.NotEqual(t, drawn[call], isExcused, "%s must be either in an episode or in NotDrawn", call)
		}
	}
}

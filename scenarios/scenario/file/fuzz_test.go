package file

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/scenarios/scenario"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

// FuzzRead checks that a refusal names the file. A scenario that is accepted must be valid, and
// mean the same once it is saved as scenario:explore saves it.
func FuzzRead(f *testing.F) {
	examples, err := filepath.Glob("../../examples/*.yml")
	require.NoError(f, err)
	require.NotEmpty(f, examples)
	for _, name := range examples {
		content, err := os.ReadFile(name)
		require.NoError(f, err)
		f.Add(content)
	}
	f.Add([]byte("run: restart\nfaults: [&a kill:leader@restart+2s, *a]\nexpect: {warnings: [clients], changes: {keys: [/a*]}}\n"))
	f.Add([]byte("script: echo a\nload: {rate: 10}\nlayout: debian\ntimeout: 1m\nchecks: [{name: a, shell: 'true'}]\n"))
	// An inventory can be a program, so the fuzzer must not choose one.
	inventories := &scenario.Inventories{Read: func(context.Context, string) (*inventory.Inventory, error) {
		return nil, errors.New("this test reads no inventory")
	}}
	f.Fuzz(func(t *testing.T, content []byte) {
		dir := t.TempDir()
		path := filepath.Join(dir, "s.yml")
		require.NoError(t, os.WriteFile(path, content, 0o644))
		sc, err := Read(t.Context(), path, inventories)
		if errors.Is(err, errNotScenario) {
			return
		}
		if err != nil {
			require.ErrorContains(t, err, path)
			return
		}
		require.NoError(t, sc.Check())
		document, err := DocumentOf(sc)
		require.NoError(t, err)
		saved, err := document.Save(filepath.Join(dir, "saved"))
		require.NoError(t, err)
		again, err := Read(t.Context(), saved, inventories)
		require.NoError(t, err)
		require.Equal(t, scenario.Sentence(sc), scenario.Sentence(again))
	})
}

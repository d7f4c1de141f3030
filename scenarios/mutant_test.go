package scenarios

import (
	"context"
	"io"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

// drawer is a fake host that has only files.
type drawer map[string][]byte

func (drawer) Name() string                                   { return host13 }
func (drawer) Fetch(context.Context, string, io.Writer) error { return nil }

func (p drawer) Look(_ context.Context, q host.Question) (host.Facts, error) {
	facts := host.Facts{Files: map[string]host.File{}}
	for _, path := range q.Files {
		content, there := p[path]
		facts.Files[path] = host.File{Exists: there, Content: content}
	}
	return facts, nil
}

func (p drawer) Do(_ context.Context, a host.Act) error {
	w := a.(host.WriteFile)
	p[w.Path] = w.Content
	return nil
}

// The mutant writes a wrong etcd.conf for a new member, but etcdrill reads back the correct
// content, so the error must be detected in another way. An existing member's file is written
// correctly.
func TestWhoWritesAWrongConf(t *testing.T) {
	m, err := MutantNamed("state-new")
	require.NoError(t, err)
	const right, wrong = "name: etcd-4\ninitial-cluster-state: existing\n", "name: etcd-4\ninitial-cluster-state: new\n"
	for _, c := range []struct {
		disk drawer
		want string
	}{{drawer{}, wrong}, {drawer{config.ConfPath: []byte("name: etcd-4\n")}, right}} {
		site := &sop.Site{Hosts: func(inventory.Host) (host.Host, error) { return c.disk, nil }}
		m.Spoil(site)
		h, err := site.Hosts(inventory.Host{})
		require.NoError(t, err)
		require.NoError(t, h.Do(t.Context(), host.WriteFile{Path: config.ConfPath, Content: []byte(right)}))
		require.Equal(t, c.want, string(c.disk[config.ConfPath]))
		facts, err := h.Look(t.Context(), host.Question{Files: []string{config.ConfPath}})
		require.NoError(t, err)
		require.Equal(t, right, string(facts.Files[config.ConfPath].Content))
	}
}

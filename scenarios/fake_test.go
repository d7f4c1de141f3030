package scenarios

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/scenarios/internal/backend"
	"github.com/etcdrill/etcdrill/sop/host"
)

// The first hosts of the built-in inventory, and its first spare hosts.
const (
	host10 = "10.10.10.10"
	host11 = "10.10.10.11"
	host12 = "10.10.10.12"
	host13 = "10.10.10.13"
	host14 = "10.10.10.14"
)

// A hollow is a fake lab with a directory and one host, which reports no facts.
type hollow struct {
	backend.Lab
	dir  string
	gone bool // the host is unreachable
}

func (h hollow) Kind() string { return "hollow" }

func (h hollow) Dir() string { return h.dir }

func (h hollow) Inventory() string { return filepath.Join(h.dir, "pigsty.yml") }

func (h hollow) Here(text string) string { return text }

func (h hollow) Hosts() []string { return []string{host10} }

func (h hollow) Host(string) host.Host { return hollowHost{gone: h.gone} }

type hollowHost struct {
	host.Host
	gone bool
}

func (h hollowHost) Look(context.Context, host.Question) (host.Facts, error) {
	if h.gone {
		return host.Facts{}, host.ErrUnreachable
	}
	return host.Facts{}, nil
}

// paper is a fake lab that has only an inventory.
type paper struct {
	backend.Lab
	inventory string
}

func (p paper) Inventory() string { return p.inventory }

func (p paper) SetInventory(content []byte) error { return os.WriteFile(p.inventory, content, 0o600) }

// inventoryOf has members on hosts, and variables as in a YAML flow mapping.
func inventoryOf(vars string, hosts ...string) string {
	text := "all:\n  children:\n    etcd:\n      vars: {" + vars + "}\n      hosts:\n"
	for i, h := range hosts {
		text += "        " + h + ": {etcd_seq: " + string(rune('1'+i)) + "}\n"
	}
	return text
}

// inDirWith changes to a new directory with files, given as names and contents, and with pigsty.yml.
func inDirWith(t *testing.T, files ...string) {
	t.Helper()
	t.Chdir(t.TempDir())
	for pair := range slices.Chunk(append([]string{"pigsty.yml", inventoryOf("etcd_port: 12379", "10.20.0.1", "10.20.0.2", "10.20.0.3")}, files...), 2) {
		require.NoError(t, os.MkdirAll(filepath.Dir(pair[0]), 0o755))
		require.NoError(t, os.WriteFile(pair[0], []byte(pair[1]), 0o644))
	}
}

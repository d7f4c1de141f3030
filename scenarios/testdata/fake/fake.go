// Package fake holds the fake labs and the fixtures that the tests of several packages share.
package fake

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/scenarios/rig/backend"
	"github.com/etcdrill/etcdrill/sop/host"
)

// The first hosts of the built-in inventory, and its first spare hosts.
const (
	Host10 = "10.10.10.10"
	Host11 = "10.10.10.11"
	Host12 = "10.10.10.12"
	Host13 = "10.10.10.13"
	Host14 = "10.10.10.14"
)

// A Lab is a fake lab with a directory and one host, which reports no facts.
type Lab struct {
	backend.Lab
	Root        string
	Unreachable bool // the host is unreachable
}

func (h Lab) Kind() string { return "fake" }

func (h Lab) Dir() string { return h.Root }

func (h Lab) Inventory() string { return filepath.Join(h.Root, "pigsty.yml") }

func (h Lab) Here(text string) string { return text }

func (h Lab) Hosts() []string { return []string{Host10} }

func (h Lab) Host(string) host.Host { return emptyHost{gone: h.Unreachable} }

func (h Lab) HostFromAdmin(name string) host.Host { return h.Host(name) }

type emptyHost struct {
	host.Host
	gone bool
}

func (h emptyHost) Look(context.Context, host.Question) (host.Facts, error) {
	if h.gone {
		return host.Facts{}, host.ErrUnreachable
	}
	return host.Facts{}, nil
}

// InventoryLab is a fake lab that has only an inventory.
type InventoryLab struct {
	backend.Lab
	Path string
}

func (p InventoryLab) Inventory() string { return p.Path }

func (p InventoryLab) SetInventory(content []byte) error { return os.WriteFile(p.Path, content, 0o600) }

// InventoryOf has members on hosts, and variables as in a YAML flow mapping.
func InventoryOf(vars string, hosts ...string) string {
	text := "all:\n  children:\n    etcd:\n      vars: {" + vars + "}\n      hosts:\n"
	for i, h := range hosts {
		text += "        " + h + ": {etcd_seq: " + string(rune('1'+i)) + "}\n"
	}
	return text
}

// ChdirToFiles changes to a new directory with files, given as names and contents, and with pigsty.yml.
func ChdirToFiles(t *testing.T, files ...string) {
	t.Helper()
	t.Chdir(t.TempDir())
	for pair := range slices.Chunk(append([]string{"pigsty.yml", InventoryOf("etcd_port: 12379", "10.20.0.1", "10.20.0.2", "10.20.0.3")}, files...), 2) {
		require.NoError(t, os.MkdirAll(filepath.Dir(pair[0]), 0o755))
		require.NoError(t, os.WriteFile(pair[0], []byte(pair[1]), 0o644))
	}
}

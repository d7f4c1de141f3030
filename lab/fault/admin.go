package fault

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/lab/workload"
)

// The admin host can fail like any other machine. These faults damage the files that etcdrill
// keeps there.

// TearJournal truncates the last line of the newest journal, as a crash of the admin host
// would.
func TearJournal() Fault {
	return beside{"torn journal", "truncate the last line of the journal", "fault.TearJournal()", func(g *Ground) error {
		all, err := filepath.Glob(filepath.Join(g.Beside, ".etcdrill", "runs", "*", "journal.jsonl"))
		if err != nil || len(all) == 0 {
			return errors.Join(err, errors.New("there is no journal"))
		}
		slices.Sort(all)
		newest := all[len(all)-1]
		content, err := os.ReadFile(newest)
		if err != nil {
			return err
		}
		whole := strings.TrimRight(string(content), "\n")
		last := whole[strings.LastIndex(whole, "\n")+1:]
		return os.Truncate(newest, int64(len(whole)-len(last)/2))
	}, nil}
}

// BlockJournal makes the journal unwritable by replacing its directory with a file.
func BlockJournal() Fault {
	return beside{"no journal", "make the journal unwritable on the admin host", "fault.BlockJournal()", func(g *Ground) error {
		runs := filepath.Join(g.Beside, ".etcdrill", "runs")
		if err := os.Rename(runs, runs+".moved"); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		return os.WriteFile(runs, nil, 0o600)
	}, []string{".etcdrill/runs"}}
}

// ForgetJournal deletes the state directory of the admin host, as if the next run came
// from another machine.
func ForgetJournal() Fault {
	return beside{"lost journal", "delete the state directory on the admin host", "fault.ForgetJournal()", func(g *Ground) error {
		return os.RemoveAll(filepath.Join(g.Beside, ".etcdrill"))
	}, nil}
}

// RememberOther records the ID of another cluster on the admin host, as if the inventory
// were the wrong one.
func RememberOther(group string) Fault {
	return beside{"other cluster remembered", "record the ID of another cluster for the inventory", fmt.Sprintf("fault.RememberOther(%q)", group), func(g *Ground) error {
		dir := filepath.Join(g.Beside, ".etcdrill")
		if err := os.MkdirAll(dir, 0o700); err != nil {
			return err
		}
		return os.WriteFile(filepath.Join(dir, "cluster-id."+group), []byte("abad1dea\n"), 0o600)
	}, []string{".etcdrill/cluster-id." + group}}
}

// LoseCA deletes the cluster's CA and keys from the admin host.
func LoseCA() Fault {
	return beside{"lost CA", "delete the CA on the admin host", "fault.LoseCA()", func(g *Ground) error { return os.RemoveAll(g.PKI.Root) }, []string{"files"}}
}

// EditInventory replaces text in the inventory, as a manual edit would.
func EditInventory(old, replacement string) Fault {
	return beside{"edited inventory", fmt.Sprintf("replace %q with %q in the inventory", old, replacement), fmt.Sprintf("fault.EditInventory(%q, %q)", old, replacement), func(g *Ground) error {
		path := filepath.Join(g.Beside, "pigsty.yml")
		content, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		if !strings.Contains(string(content), g.here(old)) {
			return fmt.Errorf("%q is not in the inventory", g.here(old))
		}
		return os.WriteFile(path, []byte(strings.Replace(string(content), g.here(old), g.here(replacement), 1)), 0o600)
	}, []string{"pigsty.yml"}}
}

type beside struct {
	kind, words, source string
	do                  func(g *Ground) error
	// kept lists the files and directories, relative to Ground.Beside, that Undo restores.
	kept []string
}

func (b beside) String() string { return b.words }
func (b beside) Kind() string   { return b.kind }
func (b beside) Band() Band     { return Operator }
func (b beside) Roles() []Role  { return []Role{Admin} }

func (b beside) Probe(g *Ground) error {
	if g.Beside == "" {
		return unsupported(g, "the admin host's files are not accessible")
	}
	return nil
}

func (b beside) Plan(_ context.Context, g *Ground) (Harm, error) {
	if len(b.kept) == 0 {
		return Harm{Passing: true, Do: func(context.Context) error { return b.do(g) }}, nil
	}
	copies := filepath.Join(g.Images, "beside")
	return Harm{
		Do: func(context.Context) error {
			for _, name := range b.kept {
				if err := copyTree(filepath.Join(g.Beside, name), filepath.Join(copies, name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
					return err
				}
			}
			return b.do(g)
		},
		Undo: func(context.Context) error {
			for _, name := range b.kept {
				at := filepath.Join(g.Beside, name)
				if err := os.RemoveAll(at); err != nil {
					return err
				}
				if err := copyTree(filepath.Join(copies, name), at); err != nil && !errors.Is(err, fs.ErrNotExist) {
					return err
				}
			}
			return nil
		}}, nil
}

// EnableAuth enables authentication behind etcdrill's back, so that it has no credentials.
// Removing the fault disables authentication again.
func EnableAuth() Fault { return auth{} }

// Credentials of a lab's cluster while authentication is enabled.
const (
	rootUser     = "root"
	rootPassword = "lab" // not a secret: labs are disposable
	rootRole     = "root"
)

type auth struct{}

func (auth) String() string      { return "enable authentication" }
func (auth) Kind() string        { return "auth" }
func (auth) Band() Band          { return Trust }
func (auth) Roles() []Role       { return []Role{Voters} }
func (auth) Probe(*Ground) error { return nil }

func (auth) Plan(ctx context.Context, g *Ground) (Harm, error) {
	voters, err := g.Cast.Hosts(ctx, g, Voters)
	if err != nil {
		return Harm{}, err
	}
	return Harm{Hosts: voters,
		Do: func(ctx context.Context) error {
			c, err := g.Cast.Etcd(ctx, voters[0])
			if err != nil {
				return err
			}
			defer c.Close()
			if _, err := c.UserAdd(ctx, rootUser, rootPassword); err != nil {
				return err
			}
			if _, err := c.UserGrantRole(ctx, "root", "root"); err != nil {
				if _, err := c.RoleAdd(ctx, "root"); err != nil {
					return err
				}
				if _, err := c.UserGrantRole(ctx, "root", "root"); err != nil {
					return err
				}
			}
			_, err = c.AuthEnable(ctx)
			return err
		},
		Undo: func(ctx context.Context) error {
			return g.Cast.As(ctx, voters[0], rootUser, rootPassword, func(ctx context.Context, c workload.Etcd) error {
				_, err := c.AuthDisable(ctx)
				return err
			})
		}}, nil
}

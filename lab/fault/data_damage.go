package fault

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/etcdrill/etcdrill/internal/localfile"
)

// A DataFile is a member's WAL or its backend database.
type DataFile string

// The data files of a member.
const (
	WAL     DataFile = "WAL"
	Backend DataFile = "backend"
)

// Truncate truncates a member's file, as filesystem damage after a crash would. The member is
// killed first and stays down.
func Truncate(who Role, f DataFile) Fault { return damage{who, f, "truncate"} }

// Flip inverts one byte in the middle of a member's file, as a bad disk would. The member is
// killed first and stays down.
func Flip(who Role, f DataFile) Fault { return damage{who, f, "flip"} }

type damage struct {
	who  Role
	file DataFile
	how  string
}

func (d damage) String() string { return fmt.Sprintf("%s the %s of %s", d.how, d.file, d.who) }
func (d damage) Kind() string   { return d.how + " " + string(d.file) }
func (d damage) Band() Band     { return Disk }
func (d damage) Roles() []Role  { return []Role{d.who} }

func (d damage) Probe(g *Ground) error {
	_, err := needs[Files](g, "access a host's files directly")
	if g.Images == "" {
		err = errors.Join(err, errors.New("there is no directory for backup copies"))
	}
	return errors.Join(err, kill{d.who, true}.Probe(g))
}

func (d damage) Plan(ctx context.Context, g *Ground) (Harm, error) {
	crash, err := kill{d.who, true}.Plan(ctx, g)
	if err != nil {
		return Harm{}, err
	}
	if len(crash.Hosts) != 1 {
		return Harm{}, fmt.Errorf("%s: the target must be one member, not %v", d, crash.Hosts)
	}
	name := crash.Hosts[0]
	member := filepath.Join(g.Lab.(Files).Root(name), g.paths(name).DataDir, "member")
	h := Harm{Hosts: crash.Hosts, Remedy: crash.Remedy, Effects: memberDamage()}
	var before, at string
	h.Do = func(ctx context.Context) error {
		if err := crash.Do(ctx); err != nil {
			return err
		}
		var err error
		if at, err = d.pick(member); err != nil {
			return err
		}
		if before, err = localfile.SHA256(at); err != nil {
			return err
		}
		if err := keep(at, filepath.Join(g.Images, "damaged", name, filepath.Base(at))); err != nil {
			return err
		}
		return d.apply(at)
	}
	h.Bit = func(context.Context) error {
		after, err := localfile.SHA256(at)
		if err == nil && after == before {
			err = errors.New("the file did not change")
		}
		if errors.Is(err, fs.ErrNotExist) {
			return nil // the file has since been set aside
		}
		return err
	}
	// There is nothing to undo: a member with damaged files must be replaced.
	h.Remedy = Remedy{}
	h.Passing = true
	return h, nil
}

func (d damage) pick(member string) (string, error) {
	if d.file == Backend {
		return filepath.Join(member, "snap", "db"), nil
	}
	segments, err := filepath.Glob(filepath.Join(member, "wal", "*.wal"))
	if err != nil || len(segments) == 0 {
		return "", errors.Join(err, fmt.Errorf("there is no WAL in %s", member))
	}
	slices.Sort(segments)
	return segments[len(segments)-1], nil
}

// apply damages the part of the file that holds data. WAL segments are preallocated, so the
// data ends where the trailing zeros begin.
func (d damage) apply(at string) error {
	content, err := os.ReadFile(at)
	if err != nil {
		return err
	}
	end := len(content)
	for end > 0 && content[end-1] == 0 {
		end--
	}
	if end < 64 {
		return fmt.Errorf("%s is too small to damage", at)
	}
	if d.how == "truncate" {
		return os.Truncate(at, int64(end/2))
	}
	middle := end / 2
	for content[middle] == 0 { // find a byte of data, not of padding
		middle--
	}
	content[middle] ^= 0xff
	f, err := os.OpenFile(at, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(content[middle:middle+1], int64(middle))
	return errors.Join(err, f.Close())
}

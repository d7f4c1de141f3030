package sop

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/shell"
)

// buildData restores a member's data on the admin host, and sends it to a host that has no
// etcdutl. The host moves the data into place when all of it has arrived.
type buildData struct {
	host     string
	snapshot host.PutFile // only From and SHA256 are used
	data     host.RestoreData
}

func (a buildData) String() string {
	return fmt.Sprintf("restore the data on the admin host, and send it to %s on %s", a.data.DataDir, a.host)
}

// placed returns the action that moves the data into place. A rerun keeps the files that
// have arrived, so the name of their directory depends on all that they are made from.
func (a buildData) placed() host.RestoreData {
	d := a.data
	d.Built = path.Join(d.Work, "made-"+Digest(a.snapshot.SHA256+shell.Join(d.Args("", "")...)))
	return d
}

func (a buildData) args(snapshot, dir string) []string {
	d := a.data
	d.Snapshot = snapshot
	return d.Args(dir, "")
}

// ByHand implements Act.
func (a buildData) ByHand(v View) []string {
	d, local := a.placed(), a.data.Name+".etcd"
	return append([]string{
		"etcdutl " + shell.Join(a.args(a.snapshot.From, local)...),
		shell.Sprintf("tar -cf - -C %s member | ", local) + v.onHost(a.host, shell.Sprintf("mkdir -p %[1]s && tar -xf - -C %[1]s", d.Built)),
	}, On{a.host, d}.ByHand(v)...)
}

func (a buildData) run(ctx context.Context, s *Site, v View) error {
	plain, err := s.plainSource(ctx, a.snapshot)
	if err != nil {
		return err
	}
	if sum, err := sha256Of(plain.From); err != nil {
		return err
	} else if sum != plain.SHA256 {
		return fmt.Errorf("%s has changed since it was verified", a.snapshot.From)
	}
	// The directory has a fixed name, so that a run removes what a killed one has left.
	s.building.Lock()
	defer s.building.Unlock()
	dir := filepath.Join(s.State, "restored."+s.Group)
	if err := os.RemoveAll(dir); err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	if err := s.Etcdutl(a.args(plain.From, dir)); err != nil {
		return fmt.Errorf("restore the data in %s: %w", dir, err)
	}
	placed := a.placed()
	err = fs.WalkDir(os.DirFS(dir), ".", func(name string, e fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		from, to := filepath.Join(dir, name), path.Join(placed.Built, name)
		if e.IsDir() {
			return s.onHost(ctx, a.host, host.MakeDir{Path: to, Owner: "root", Group: "root", Mode: 0o700}, v)
		}
		sum, err := sha256Of(from)
		if err != nil {
			return err
		}
		return s.onHost(ctx, a.host, host.PutFile{From: from, Path: to, SHA256: sum}, v)
	})
	if err != nil {
		return err
	}
	return s.onHost(ctx, a.host, placed, v)
}

func sha256Of(file string) (string, error) {
	f, err := os.Open(file)
	if err != nil {
		return "", err
	}
	defer f.Close()
	sum := sha256.New()
	_, err = io.Copy(sum, f)
	return hex.EncodeToString(sum.Sum(nil)), err
}

package observe

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/observe/ask"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// localBinaries inspects the binaries that are to be copied to hosts: etcd, and the etcdutl in
// the same directory.
func (s *Observer) localBinaries(ctx context.Context, g inventory.Group) (etcd, utility *view.Program) {
	if g.BinaryFrom == "" {
		return nil, nil
	}
	path := g.BinaryFrom
	if !filepath.IsAbs(path) {
		path = filepath.Join(filepath.Dir(s.Inventory), path)
	}
	beside := filepath.Join(filepath.Dir(path), "etcdutl")
	if _, err := os.Stat(beside); err == nil {
		utility = s.localProgram(beside)
	}
	etcd = s.localProgram(path)
	if s.Ask != nil && etcd.Version == "" && etcd.SHA256 != "" && etcd.SHA256 == g.BinarySHA256 { // never run an unverified binary
		ctx, stop := context.WithTimeout(ctx, s.Deadlines[plan.Looking])
		etcd.Version, _ = s.Ask(ctx, path) // may fail: it may be built for another architecture
		stop()
		s.mu.Lock()
		s.programCache[path] = *etcd
		s.mu.Unlock()
	}
	return etcd, utility
}

// localProgram inspects a local binary. It computes the checksum again only if the file has
// changed.
func (s *Observer) localProgram(path string) *view.Program {
	p := view.Program{Path: path}
	fail := func(err error) *view.Program {
		p.Problem = err.Error()
		return &p
	}
	f, err := os.Open(p.Path)
	if err != nil {
		return fail(err)
	}
	defer f.Close()
	st, err := f.Stat()
	if err != nil {
		return fail(err)
	}
	p.Size = st.Size()
	p.Modified = st.ModTime()
	s.mu.Lock()
	last := s.programCache[p.Path]
	s.mu.Unlock()
	if last.Path == p.Path && last.Size == p.Size && last.Modified.Equal(p.Modified) {
		return &last
	}
	head := make([]byte, 2)
	n, err := io.ReadFull(f, head)
	if err != nil && n == 0 {
		return fail(fmt.Errorf("%s: %w", p.Path, err))
	}
	if head = head[:n]; bytes.Equal(head, []byte(gzipMagic)) || bytes.Equal(head, []byte(zipMagic)) {
		return fail(errors.New(p.Path + " is an archive: unpack it, and give the path of the etcd binary in it"))
	}
	sum := sha256.New()
	if _, err := io.Copy(sum, io.MultiReader(bytes.NewReader(head), f)); err != nil {
		return fail(err)
	}
	p.SHA256 = hex.EncodeToString(sum.Sum(nil))
	s.mu.Lock()
	s.programCache[p.Path] = p
	s.mu.Unlock()
	return &p
}

// Magic numbers of the archive formats that etcd is released in.
const (
	gzipMagic = "\x1f\x8b"
	zipMagic  = "PK"
)

// --- host queries ---

// addUpgradeQueries adds to a host query what an upgrade needs: which etcd versions are on the host
// or can be installed, and whether the new one accepts the host's configuration.
func (s *Observer) addUpgradeQueries(q *host.Question, v view.View, scope view.Scope, known view.HostView) {
	if s.run.TargetVersion == "" {
		return
	}
	l := v.LayoutOn(known.Name)
	if q.Etcd != "" {
		for _, version := range []string{s.run.TargetVersion, known.Facts.Etcd.Version} {
			if at := view.VersionedPath(l.Binary, version); version != "" && !slices.Contains(q.Programs, at) {
				q.Programs = append(q.Programs, at)
			}
		}
	}
	if scope.AllHosts && v.Wanted.BinaryFrom == "" {
		q.Package = v.Wanted.Package
	}
	if q.Etcd != "" || scope.TrialStart && scope.Host == known.Name {
		if t, ok := ask.VersionTrial(&member.Reader{Host: known.Name, Layout: l, Facts: known.Facts}, s.run.TargetVersion); ok {
			q.Trials = append(q.Trials, t)
		}
	}
}

// A new member can get etcd and its tools from a sibling: the host of another member.

// readPackageVersions adds to the facts of a host without etcd which packages it can install.
func readPackageVersions(ctx context.Context, v view.View, h host.Host, facts *host.Facts) {
	if facts.Etcd.Version != "" || len(facts.Offers) > 0 || v.HasInstallSource() {
		return
	}
	if more, err := h.Look(ctx, host.Question{Package: v.Wanted.Package}); err == nil { // otherwise a sibling is used
		facts.Offers = more.Offers
	}
}

// AskVersion returns the version of a local program that prints it as etcd does: "etcd
// Version: 3.7.3".
func AskVersion(ctx context.Context, program string) (string, error) {
	out, err := exec.CommandContext(ctx, program, "--version").Output()
	if err != nil {
		return "", err
	}
	first, _, _ := strings.Cut(string(out), "\n")
	_, version, ok := strings.Cut(first, "Version: ")
	if !ok {
		return "", fmt.Errorf("%s printed %q, which is not an etcd version", program, first)
	}
	return strings.TrimSpace(version), nil
}

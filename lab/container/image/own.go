package image

import (
	"context"
	"debug/elf"
	"fmt"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
)

// ownBinary is the context key of a directory with the user's own etcd.
type ownBinary struct{ version, arch string }

// WithBinary returns a context in which Etcd uses the etcd at path for the version that it
// reports, and needs no Go. The binary must be statically linked, as those of etcd's release
// archives are. etcdctl and etcdutl are expected beside it.
func WithBinary(ctx context.Context, path string) (context.Context, error) {
	path, err := filepath.Abs(path)
	if err != nil {
		return ctx, err
	}
	if filepath.Base(path) != "etcd" {
		return ctx, fmt.Errorf("%s: the file must be named etcd, as in etcd's release archives", path)
	}
	f, err := elf.Open(path)
	if err != nil {
		return ctx, fmt.Errorf("read %s as a Linux program: %w", path, err)
	}
	defer f.Close()
	if slices.ContainsFunc(f.Progs, func(p *elf.Prog) bool { return p.Type == elf.PT_INTERP }) {
		return ctx, fmt.Errorf("%s is dynamically linked, and lab hosts lack its libraries: use the binary of etcd's release archive", path)
	}
	printed, err := command(ctx, "", nil, path, "--version")
	if err != nil {
		return ctx, err
	}
	first, _, _ := strings.Cut(string(printed), "\n")
	version := strings.TrimPrefix(first, "etcd Version: ")
	if !IsRelease(version) {
		return ctx, fmt.Errorf("%s --version prints %q: labs run etcd releases from 3.5.0 on", path, first)
	}
	return context.WithValue(ctx, ownBinary{version, runtime.GOARCH}, filepath.Dir(path)), nil
}

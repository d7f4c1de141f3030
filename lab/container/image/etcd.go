package image

import (
	"bytes"
	"context"
	"crypto/sha256"
	"embed"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// DefaultEtcd is the etcd version that machines get by default. It is the version that
// etcdrill itself is built with.
const DefaultEtcd = "3.7.5"

//go:embed etcd
var modules embed.FS

// ErrVersion indicates that an etcd version is not a release from 3.5.0 on, or that its Go
// modules cannot be had.
var ErrVersion = errors.New("this version of etcd cannot be built")

// releaseForm matches the versions that have Go modules of the current layout.
var releaseForm = regexp.MustCompile(`^3\.([5-9]|[1-9][0-9])\.(0|[1-9][0-9]{0,2})$`)

// IsRelease reports whether a version names an etcd release from 3.5.0 on. Whether that release
// exists shows only when it is built.
func IsRelease(version string) bool { return releaseForm.MatchString(version) }

// Versions returns the etcd versions whose checksums are built in, in an unspecified but stable
// order. Other releases can be built too: see IsRelease.
func Versions() []string {
	entries, err := modules.ReadDir("etcd")
	if err != nil {
		return nil // cannot happen: the directory is embedded
	}
	var all []string
	for _, e := range entries {
		if v, ok := strings.CutSuffix(e.Name(), ".mod"); ok {
			all = append(all, v)
		}
	}
	return all
}

// programs maps the names of etcd's binaries to their Go packages.
func programs() map[string]string {
	return map[string]string{
		"etcd":    "go.etcd.io/etcd/server/v3",
		"etcdctl": "go.etcd.io/etcd/etcdctl/v3",
		"etcdutl": "go.etcd.io/etcd/etcdutl/v3",
	}
}

// module returns the go.mod and go.sum contents for a version. For a release that is not in
// Versions, go.mod requires only etcd's programs, and go.sum is empty.
func module(version string) (mod, sum []byte, err error) {
	if !IsRelease(version) {
		return nil, nil, fmt.Errorf("%w: %s; labs run releases from 3.5.0 on, written like 3.5.21", ErrVersion, version)
	}
	if !slices.Contains(Versions(), version) {
		mod = []byte("module etcd\n\ngo 1.27.0\n")
		for _, pkg := range slices.Sorted(maps.Values(programs())) {
			mod = fmt.Appendf(mod, "\ntool %s\nrequire %s v%s\n", pkg, pkg, version)
		}
		return mod, nil, nil
	}
	if mod, err = modules.ReadFile(path.Join("etcd", version+".mod")); err != nil {
		return nil, nil, err
	}
	sum, err = modules.ReadFile(path.Join("etcd", version+".sum"))
	return mod, sum, err
}

// keyOfEtcd returns the cache key of etcd's binaries: a hash of their inputs and their
// architecture.
func keyOfEtcd(version, arch string, more ...string) (string, error) {
	mod, sum, err := module(version)
	if err != nil {
		return "", err
	}
	h := sha256.New()
	for _, part := range append([]string{arch, string(mod), string(sum)}, more...) {
		fmt.Fprintf(h, "%d\n", len(part))
		io.WriteString(h, part)
	}
	return hex.EncodeToString(h.Sum(nil))[:16], nil
}

// Etcd returns a directory with statically linked etcd, etcdctl and etcdutl binaries of a
// version, for Linux on arch (a GOARCH value). If they are not in cache, Etcd builds them,
// which takes a minute or two, and reports that to log, which may be nil. Concurrent builds
// are safe. A binary that was given to WithBinary is used as it is.
func Etcd(ctx context.Context, cache, version, arch string, log io.Writer) (string, error) {
	if dir, ok := ctx.Value(ownBinary{version, arch}).(string); ok {
		return dir, nil
	}
	if log == nil {
		log = io.Discard
	}
	key, err := keyOfEtcd(version, arch)
	if err != nil {
		return "", err
	}
	return kept(ctx, cache, "etcd-"+version+"-"+arch+"-"+key, fmt.Sprintf("etcd %s for linux/%s", version, arch), log,
		func(work string) error { return build(ctx, work, version, arch, log) })
}

// kept returns the named directory of the cache. If it is missing, kept calls build, which
// must write the contents to the bin subdirectory of work.
func kept(ctx context.Context, cache, name, what string, log io.Writer, build func(work string) error) (string, error) {
	dir := filepath.Join(cache, name)
	if _, err := os.Stat(dir); err == nil {
		return dir, nil
	} else if !errors.Is(err, fs.ErrNotExist) {
		return "", fmt.Errorf("look for %s: %w", what, err)
	}
	if err := os.MkdirAll(cache, 0o755); err != nil {
		return "", fmt.Errorf("keep %s: %w", what, err)
	}
	// Build inside the cache directory, so that the result can be renamed into place.
	work, err := os.MkdirTemp(cache, ".build-")
	if err != nil {
		return "", fmt.Errorf("build %s: %w", what, err)
	}
	defer os.RemoveAll(work)
	if log == nil {
		log = io.Discard
	}
	fmt.Fprintf(log, "building %s; this takes a few minutes, and is done once\n", what)
	if err := os.Mkdir(filepath.Join(work, "bin"), 0o755); err != nil {
		return "", fmt.Errorf("build %s: %w", what, err)
	}
	if err := build(work); err != nil {
		return "", fmt.Errorf("build %s: %w", what, err)
	}
	if err := os.Rename(filepath.Join(work, "bin"), dir); err != nil {
		if _, there := os.Stat(dir); there == nil {
			return dir, nil // a concurrent build finished first
		}
		return "", fmt.Errorf("keep %s: %w", what, err)
	}
	return dir, nil
}

// prepareModule writes the complete go.mod and go.sum of a version into work.
func prepareModule(ctx context.Context, work, version, arch string, log io.Writer) error {
	mod, sum, err := module(version)
	if err != nil {
		return err
	}
	if err := writeModule(work, mod, sum); err != nil || sum != nil {
		return err
	}
	// The release's own go.mod files fix the versions of all dependencies.
	fmt.Fprintf(log, "  downloading the Go modules of etcd %s\n", version)
	_, err = goCommand(ctx, work, arch, "list", "-mod=mod", "-deps", "tool")
	if _, ran := errors.AsType[*exec.ExitError](err); ran && ctx.Err() == nil {
		return fmt.Errorf("%w: check that the release exists and that Go can download modules, or name your own binary in ETCDRILL_ETCD: %w", ErrVersion, err)
	}
	return err
}

func build(ctx context.Context, work, version, arch string, log io.Writer) error {
	if err := prepareModule(ctx, work, version, arch, log); err != nil {
		return err
	}
	for i, name := range slices.Sorted(maps.Keys(programs())) {
		fmt.Fprintf(log, "  compiling %s (%d of %d)\n", name, i+1, len(programs()))
		if err := buildProgram(ctx, work, arch, name); err != nil {
			return err
		}
	}
	return nil
}

// buildProgram builds one program of the module in work.
func buildProgram(ctx context.Context, work, arch, name string) error {
	output := filepath.Join("bin", name)
	return goBuild(ctx, work, arch, "-mod=readonly", "-o", output, programs()[name])
}

// goBuild builds a program without debug information. All builds have the same compiler flags,
// so that they share the packages in Go's build cache.
func goBuild(ctx context.Context, dir, arch string, args ...string) error {
	build := []string{"build", "-trimpath", "-gcflags=all=-dwarf=false", "-ldflags=-s -w"}
	_, err := goCommand(ctx, dir, arch, append(build, args...)...)
	return err
}

// goCommand runs the go command. It keeps the user's settings for downloading modules, and
// overrides those that would change the build.
func goCommand(ctx context.Context, dir, arch string, args ...string) ([]byte, error) {
	said, err := command(ctx, dir, []string{"CGO_ENABLED=0", "GOOS=linux", "GOARCH=" + arch, "GOFLAGS=", "GOWORK=off", "GOEXPERIMENT="}, "go", args...)
	if errors.Is(err, exec.ErrNotFound) {
		return nil, errors.New("the go command is needed but is not in the PATH: install Go, name your own etcd binary in ETCDRILL_ETCD, or create the lab once on a machine that has Go and copy the image with docker save and docker load")
	}
	return said, err
}

// command runs a program and returns its stdout. An error includes stdout and stderr.
func command(ctx context.Context, dir string, env []string, name string, args ...string) ([]byte, error) {
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Dir = dir
	cmd.Env = append(cmd.Environ(), env...)
	var printed, said bytes.Buffer
	cmd.Stdout, cmd.Stderr = &printed, &said
	if err := cmd.Run(); err != nil {
		return nil, fmt.Errorf("%s: %w: %s", strings.Join(cmd.Args, " "), err, strings.TrimSpace(printed.String()+said.String()))
	}
	return printed.Bytes(), nil
}

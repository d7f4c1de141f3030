package rig

import (
	"cmp"
	"context"
	"io"
	"maps"
	"path/filepath"
	"runtime"

	"github.com/etcdrill/etcdrill/lab/container/image"
	"github.com/etcdrill/etcdrill/lab/embedded/machine"
)

// Etcds returns the paths of real etcd binaries by version. Each is built from its Go
// module on first use, which needs the go command and about a minute, and is then kept in
// cache; see image.WithBinary for binaries of your own. The built-in version needs no binary
// and is left out.
func Etcds(ctx context.Context, cache string, log io.Writer, versions ...string) (map[string]string, error) {
	all := map[string]string{}
	for _, v := range versions {
		if v == machine.EmbeddedVersion() {
			continue
		}
		dir, err := image.Etcd(ctx, cache, v, runtime.GOARCH, log)
		if err != nil {
			return nil, err
		}
		all[v] = filepath.Join(dir, "etcd")
	}
	return all, nil
}

// WithFailpoints returns a copy of versions in which one version has a binary with failpoints. An
// empty version is the built-in one.
func WithFailpoints(ctx context.Context, cache string, versions map[string]string, version string) (map[string]string, error) {
	version = cmp.Or(version, machine.EmbeddedVersion())
	dir, err := image.EtcdWithPoints(ctx, cache, version, runtime.GOARCH, nil)
	if err != nil {
		return nil, err
	}
	all := maps.Clone(versions)
	all[version] = filepath.Join(dir, "etcd")
	return all, nil
}

// HasEtcd reports whether a lab can run the given etcd version, provided that it can be built.
func HasEtcd(version string) bool {
	return version == machine.EmbeddedVersion() || image.IsRelease(version)
}

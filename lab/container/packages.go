package container

import (
	"context"
	"path"
	"slices"
)

// repository is the directory on a machine that holds its etcd packages, as VERSION.deb.
const repository = "/srv/etcd"

// pack builds the etcd package of version $2 from the directory of that name in repository $1.
// The package stays on the machine, so it is not compressed.
const pack = `set -e
cd "$1"
mkdir -p "$2/DEBIAN"
cat >"$2/DEBIAN/control" <<EOF
Package: etcd
Version: $2-1
Architecture: $(dpkg --print-architecture)
Maintainer: etcdrill
Description: etcd, etcdctl and etcdutl for the machines of a lab
EOF
chmod -R u=rwX,go=rX "$2"
dpkg-deb -Znone --build "$2" "$2.deb"
printf 'Filename: ./%s\nSize: %s\nSHA256: %.64s\n\n' "$2.deb" "$(stat -c %s "$2.deb")" "$(sha256sum "$2.deb")" |
	cat "$2/DEBIAN/control" - >"$2.entry"
rm -r "$2"`

// offer restricts apt to repository $1 and the versions in the remaining arguments. It
// installs the first version, unless both dpkg and the etcd binary already report that
// version.
const offer = `set -e
cd "$1"
rm -rf /etc/apt/sources.list.d/* /var/lib/apt/lists/*
echo "deb [trusted=yes] file:$1 ./" >/etc/apt/sources.list
shift
for version; do cat "$version.entry"; done >Packages
apt-get -q update
[ "$(dpkg-query -W -f '${Version}' etcd) $(etcd --version | head -n 1)" = "$1-1 etcd Version: $1" ] ||
	dpkg --force-unsafe-io -i "$1.deb"`

// Stock sets the machine up like a site with a package repository. It installs the etcd
// package in version installed, and makes only that version and others available to apt.
// Versions that are not cached are built. The error wraps image.ErrVersion if a version cannot
// be built.
func (m *Machine) Stock(ctx context.Context, installed string, others ...string) error {
	versions := []string{installed}
	for _, v := range others {
		if !slices.Contains(versions, v) {
			versions = append(versions, v)
		}
	}
	for _, v := range versions {
		if err := m.pack(ctx, v); err != nil {
			return m.wrong("make a package of etcd "+v, err)
		}
	}
	_, err := m.run(ctx, append([]string{"/bin/sh", "-c", offer, "sh", repository}, versions...))
	return m.wrong("install package etcd "+installed, err)
}

// pack adds the package of a version to the machine's repository, unless it is already there.
func (m *Machine) pack(ctx context.Context, version string) error {
	tree := path.Join(repository, version)
	if _, err := m.run(ctx, []string{"test", "-s", tree + ".entry"}); err == nil {
		return nil
	}
	bin := path.Join(tree, "usr/bin")
	if _, err := m.run(ctx, []string{"mkdir", "-p", bin}); err != nil {
		return err
	}
	if err := m.bring(ctx, version, bin); err != nil {
		return err
	}
	_, err := m.run(ctx, []string{"/bin/sh", "-c", pack, "sh", repository, version})
	return err
}

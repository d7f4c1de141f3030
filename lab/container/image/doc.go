// Package image builds and caches the images of container labs.
//
//	ref, built, err := image.Maker{Docker: client, Cache: dir, Log: os.Stderr}.Ensure(ctx, image.Machine, "3.7.5")
//
// An image is built from the embedded Dockerfile, the files in the directory root, and
// real etcd binaries. Its tag is a hash of these inputs, so any change gives a new image.
//
// # etcd
//
// Any release from 3.5.0 on is built from its Go modules, which the go command verifies.
// [WithBinary] supplies a binary instead. For the versions that the suites use, the checksums
// are built in.
//
// The directory etcd has a module for each of those: a .mod file that names etcd's three
// programs as tools, and its .sum file. They are built without cgo in a temporary
// directory, and cached under a hash of their inputs. They are separate modules because
// one program cannot link three versions of etcd, and are not called go.mod because the
// files of another module cannot be embedded. To add a version, run this in an empty
// directory with a go.mod:
//
//	go get -tool go.etcd.io/etcd/server/v3@vX go.etcd.io/etcd/etcdctl/v3@vX go.etcd.io/etcd/etcdutl/v3@vX
//	go mod tidy
//
// # Debian
//
// The base image is debian:trixie. If the engine neither has it nor can pull it, root on
// a Debian machine builds it with debootstrap from apt's mirror. Builds use the Docker
// host's network, because some mirrors answer only that host.
package image

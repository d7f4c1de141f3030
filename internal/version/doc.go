// Package version parses the version numbers of etcd, its tools, Patroni and vip-manager. It also has
// the one table of what is true of etcd's releases, in etcd.go. Code asks that table for a Trait, and
// compares no version of etcd with a literal.
//
// Parse is for what a program reports about itself, and ignores suffixes.
// ParseRelease is for a version that has to name exactly one release.
package version

package view

import (
	"slices"

	"github.com/etcdrill/etcdrill/internal/version"
)

// UnsupportedReleases returns the running releases that are older than any that etcdrill supports.
func UnsupportedReleases(v View) []string {
	return slices.DeleteFunc(v.Versions(), func(release string) bool { return !version.Etcd(release).IsTooOld() })
}

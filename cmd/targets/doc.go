// Package targets has etcdrill's targets for your own magefile:
//
//	import (
//		// mage:import etcd
//		_ "github.com/etcdrill/etcdrill/cmd/targets"
//	)
//
// Then `mage etcd:addMember 10.10.10.13 -plan` runs addMember. Without the word etcd in the
// comment, the targets have no prefix. Mage reads such a command line itself, so it must be in
// Mage's form: the target, its arguments, then options as -name=value.
//
// These functions are for Mage. They have a parameter for each option, so their signatures change
// whenever a target gains one. A program calls [Run].
package targets

// Package targets has etcdrill's targets for your own magefile:
//
//	import (
//		// mage:import etcd
//		_ "github.com/etcdrill/etcdrill/cmd/targets"
//	)
//
// Then `mage etcd:addMember 10.10.10.13 -plan` runs addMember. Without the word etcd in the
// comment, the targets have no prefix. That is the recommended set-up, together with
// cli.RegisterWithBuiltIns: see docs/operating/mage.md.
//
// These functions are for Mage. They have a parameter for each option, so their signatures change
// whenever a target gains one. A program calls [Run].
package targets

// Etcdrill runs administration procedures on etcd clusters, and tests them in labs.
//
// It has the same targets as the magefile, and needs neither Go nor the source tree:
//
//	etcdrill rehearse
//	etcdrill addMember 10.10.10.13 -plan
package main

import "github.com/etcdrill/etcdrill/cmd/cli"

func main() { cli.Main() }

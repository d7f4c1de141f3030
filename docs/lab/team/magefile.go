//go:build mage

package main

import (
	"example.com/team/ops"
	"github.com/etcdrill/etcdrill/cmd/cli"
)

func init() { cli.Register(ops.All...) }

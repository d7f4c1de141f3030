//go:build mage

package main

import (
	"example.com/team/ops"
	"github.com/etcdrill/etcdrill/cmd/cli"

	// mage:import
	_ "github.com/etcdrill/etcdrill/cmd/targets"
)

func init() { cli.RegisterWithBuiltIns(ops.All...) }

package cli

import (
	"os"
	"path/filepath"

	"github.com/spf13/cobra"
	"go.etcd.io/etcd/etcdctl/v3/ctlv3"
)

// Package ctlv3 turns this on for the whole process, which may be a user's own program.
func init() { cobra.EnablePrefixMatching = false }

// runEtcdctl runs etcd's own etcdctl and exits, if this binary was called by that name. Labs
// get their etcdctl this way, so that it needs neither Go nor a download.
func runEtcdctl() {
	if filepath.Base(os.Args[0]) == "etcdctl" {
		cobra.EnablePrefixMatching = true
		ctlv3.MustStart()
		os.Exit(0)
	}
}

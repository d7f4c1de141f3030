package cli

import (
	"os"
	"path/filepath"

	"github.com/spf13/cobra"
	"go.etcd.io/etcd/etcdctl/v3/ctlv3"
)

// Called by the name etcdctl, this binary is etcd's own etcdctl. Labs get theirs this way,
// so that it needs neither Go nor a download.
func init() {
	if filepath.Base(os.Args[0]) == "etcdctl" {
		ctlv3.MustStart()
		os.Exit(0)
	}
	// Package ctlv3 turns this on for the whole process, which may be a user's own program.
	cobra.EnablePrefixMatching = false
}

package cli

import (
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"
	"go.etcd.io/etcd/etcdctl/v3/ctlv3"
	"go.etcd.io/etcd/etcdutl/v3/etcdutl"
)

// Package ctlv3 turns this on for the whole process, which may be a user's own program.
func init() { cobra.EnablePrefixMatching = false }

// runEtcdTool runs etcd's own etcdctl or etcdutl and exits, if this binary was called by that
// name. Labs get them this way, so that they need neither Go nor a download.
func runEtcdTool() {
	switch filepath.Base(os.Args[0]) {
	case "etcdctl":
		cobra.EnablePrefixMatching = true
		ctlv3.MustStart()
		os.Exit(0)
	case "etcdutl":
		cobra.EnablePrefixMatching = true
		if etcdutlCommand().Execute() != nil { // cobra has printed it
			os.Exit(1)
		}
		os.Exit(0)
	}
}

// etcdutlCommand joins the commands of etcdutl, whose own root command cannot be imported.
func etcdutlCommand() *cobra.Command {
	root := &cobra.Command{Use: "etcdutl", Short: "Works on the data files and snapshots of etcd."}
	flags := root.PersistentFlags()
	flags.StringVarP(&etcdutl.OutputFormat, "write-out", "w", "simple", "output format: fields, json, protobuf, simple or table")
	flags.DurationVar(&etcdutl.FlockTimeout, "timeout", 10*time.Second, "how long to wait for the lock of a database file; 0 is forever")
	root.AddCommand(etcdutl.NewSnapshotCommand(), etcdutl.NewDefragCommand(), etcdutl.NewHashKVCommand(), etcdutl.NewMigrateCommand(), etcdutl.NewVersionCommand())
	return root
}

//go:build linux

package machine

import (
	"flag"
	"fmt"
	"slices"
	"strings"

	"go.etcd.io/etcd/server/v3/embed"
)

// mainFlags are the flags that etcd's main package adds to those of package embed, including
// the ones that it ignores (etcdmain/config.go).
var mainFlags = []string{
	"config-file", "discovery-fallback", "initial-cluster-state", "v2-deprecation", "version",
	"cluster-active-size", "cluster-remove-delay", "cluster-sync-interval", "config", "force", "max-result-buffer", "max-retry-attempts",
	"peer-heartbeat-interval", "peer-election-timeout", "retry-interval", "snapshot", "v", "vv", "test.coverprofile", "test.outputdir",
}

// checkFlags returns etcd's error for the first flag that it does not have.
func checkFlags(args []string) error {
	known := flag.NewFlagSet("etcd", flag.ContinueOnError)
	embed.NewConfig().AddFlags(known)
	takesValue := false // the previous argument is a flag whose value follows
	for _, arg := range args {
		if takesValue || !strings.HasPrefix(arg, "-") {
			takesValue = false
			continue
		}
		name, _, hasValue := strings.Cut(strings.TrimLeft(arg, "-"), "=")
		f := known.Lookup(name)
		if f == nil && !slices.Contains(mainFlags, name) {
			return fmt.Errorf("flag provided but not defined: -%s", name)
		}
		takesValue = f != nil && !hasValue && !isBoolFlag(f)
	}
	return nil
}

func isBoolFlag(f *flag.Flag) bool {
	b, ok := f.Value.(interface{ IsBoolFlag() bool })
	return ok && b.IsBoolFlag()
}

// isDuration reports whether a setting is a duration, which a file has in nanoseconds.
func isDuration(name string) bool {
	known := flag.NewFlagSet("etcd", flag.ContinueOnError)
	embed.NewConfig().AddFlags(known)
	f := known.Lookup(name)
	if f == nil {
		return false
	}
	kind, _ := flag.UnquoteUsage(f)
	return kind == "duration"
}

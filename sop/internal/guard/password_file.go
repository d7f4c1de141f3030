package guard

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// HasRootPassword holds when etcd.pass on a host has root's password. Only its checksum is
// observed.
func HasRootPassword(name string) plan.Condition {
	return func(v view.View) error {
		facts, err := view.HostFacts(v, name)
		if err != nil {
			return err
		}
		if err := view.CheckReadableIn(name, facts, config.PassPath); err != nil {
			return err
		}
		if !slices.ContainsFunc([]string{"", "\n"}, func(end string) bool {
			sum := sha256.Sum256([]byte(v.RootPassword() + end))
			return facts.Sums[config.PassPath] == hex.EncodeToString(sum[:])
		}) {
			return fmt.Errorf("%s on %s does not have root's password", config.PassPath, name)
		}
		return nil
	}
}

// HostsWithOtherPassword returns those of some hosts whose etcd.pass is known to differ from root's password.
func HostsWithOtherPassword(v view.View, names []string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		h := v.HostOrZero(name)
		hasOwnFile := h.Reachable() && h.Facts.Sums[config.PassPath] != "" && !plan.LeavesLoginFiles(v, name)
		return v.RootPassword() == "" || !hasOwnFile || HasRootPassword(name)(v) == nil
	})
}

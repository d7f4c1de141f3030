package rules

import (
	"fmt"
	"path"
	"slices"
	"strings"
)

// A BootSetting says whether systemd starts etcd's unit at a boot.
type BootSetting struct {
	Host, Unit string
	State      string   // as systemctl is-enabled prints it
	WantedBy   []string // the units that link to it
	NotFound   []string // those of them that the host does not have
}

// StartsAtBoot requires that etcd is enabled for a target that every boot reaches. systemd calls a unit
// enabled even if its target does not exist.
func StartsAtBoot(b BootSetting) error {
	// A service that the lab lacks, such as Patroni, may exist on real hosts.
	mayExist := func(unit string) bool { return path.Ext(unit) != ".target" || !slices.Contains(b.NotFound, unit) }
	enabled := fmt.Sprintf("%s on %s is enabled only for %s", b.Unit, b.Host, strings.Join(b.WantedBy, ", "))
	switch {
	case b.State != "enabled":
		return fmt.Errorf("%s is %q on %s: it would not start after a reboot", b.Unit, b.State, b.Host)
	case slices.ContainsFunc(b.WantedBy, IsBootTarget):
		return nil
	case len(b.WantedBy) == 0:
		return fmt.Errorf("no target wants %s on %s: it would not start after a reboot", b.Unit, b.Host)
	case slices.ContainsFunc(b.WantedBy, mayExist):
		return Undecided("%s, which a boot may not reach; use WantedBy=multi-user.target", enabled)
	}
	return fmt.Errorf("%s, which does not exist: it would not start after a reboot", enabled)
}

// IsBootTarget reports whether every boot reaches a unit.
func IsBootTarget(unit string) bool {
	return slices.Contains([]string{"multi-user.target", "default.target", "basic.target", "sysinit.target"}, unit)
}

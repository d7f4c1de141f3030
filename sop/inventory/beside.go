package inventory

import (
	"context"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
)

// Beside finds what group_vars and host_vars beside the file would change for
// the members of a group, in an inventory from Parse, which does not read them.
// For an inventory from Read or Load it finds nothing, since those do.
func (v *Inventory) Beside(group string) []Finding {
	if v.origin.loader != nil {
		return nil
	}
	o := v.origin
	o.loader = &Loader{Config: &Config{}}
	whole, err := o.load(context.Background())
	if err != nil {
		return []Finding{unreadableFinding(place{}, err)}
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	found := map[Finding]bool{}
	for _, e := range v.hostsOf(group) {
		here, there := v.hostVars(e.host), whole.hostVars(e.host)
		for _, f := range there.findings() {
			if f.Unresolved {
				found[f] = true
			}
		}
		for _, name := range memberVariables() {
			x, _ := here.raw(name)
			if y, ok := there.raw(name); ok && !isSecret(name) && !reflect.DeepEqual(v.plain(x.value), whole.plain(y.value)) {
				level := Fault
				if strings.HasPrefix(name, "ansible_") { // the host may still be reachable
					level = Warning
				}
				found[Finding{Level: level, Text: fmt.Sprintf("%s sets %s, but etcdrill does not read that file", y.file, name), Fix: "set it in the inventory too"}] = true
			}
		}
	}
	return slices.SortedFunc(maps.Keys(found), compareFindings)
}

package recovery

import (
	"encoding/json"
	"fmt"
	"net"
	"path"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/internal/postgres/clients"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/dcs"
	"github.com/etcdrill/etcdrill/sop/view"
)

// Patroni drops each replication slot that belongs neither to a member nor to its configuration. A slot
// that is kept from that holds WAL until somebody drops it. So a recovery leaves the slots of members to
// Patroni, keeps the others, and marks those in ignore_slots for status.

// keptMark is the value of "kept_by" in such an entry. Patroni ignores that key.
const keptMark = `"etcdrill"`

// memberSlots returns the slots that Patroni makes for the instances. For one whose name is not known,
// they follow from the names that installers give to an instance on its host.
func (s Scope) memberSlots() (slots []string) {
	for _, i := range s.Instances {
		names := i.usualNames
		if i.Name != "" {
			names = []string{i.Name}
		}
		for _, name := range names {
			slots = append(slots, slotName(name))
		}
	}
	return slots
}

// usualNamesOn returns the name that Pigsty gives to the instance on a host, and the host's own names,
// which autobase and most guides use.
func usualNamesOn(v view.View, host string) (names []string) {
	vars := v.Spec(host).Vars
	if listed, isListed := v.Wanted.PostgresOn(host); isListed && vars["pg_seq"] != nil {
		return []string{fmt.Sprintf("%s-%v", listed.Cluster, vars["pg_seq"])}
	}
	if name, isSet := vars["hostname"].(string); isSet {
		return []string{name}
	}
	return []string{host}
}

// slotName returns the name of the replication slot that Patroni keeps for a member.
func slotName(member string) string {
	var name strings.Builder
	for _, c := range strings.ToLower(member) {
		switch {
		case c == '-' || c == '.':
			name.WriteByte('_')
		case strings.ContainsRune("abcdefghijklmnopqrstuvwxyz0123456789_", c):
			name.WriteRune(c)
		default:
			fmt.Fprintf(&name, "u%04d", c)
		}
	}
	const longest = 63
	return name.String()[:min(name.Len(), longest)]
}

// withoutTemporarySlots leaves out the slots of base backups and of Patroni's members.
func (s Scope) withoutTemporarySlots(slots []string) []string {
	ofMembers := s.memberSlots()
	return slices.DeleteFunc(slices.Clone(slots), func(slot string) bool {
		return strings.HasPrefix(slot, "pg_basebackup") || slices.Contains(ofMembers, slot)
	})
}

// slotsOnlyOn returns the replication slots that a primary would lose to a replica of its own timeline.
// A slot on an earlier timeline was given up with that failover.
func slotsOnlyOn(other, leader Instance) []string {
	if other.WAL.Timeline != leader.WAL.Timeline {
		return nil
	}
	isKept := func(slot string) bool { return slices.Contains(leader.Data.Slots, slot) }
	return slices.DeleteFunc(slices.Clone(other.standing.ownSlots), isKept)
}

// keepingSlots returns a configuration with which Patroni drops none of these replication slots, and the
// slots that it had to add to ignore_slots for that.
func keepingSlots(c dcs.Config, slots []string) (_ dcs.Config, added []string) {
	ignored := c.IgnoredSlots()
	for _, slot := range slots {
		isIgnored := slices.ContainsFunc(ignored, func(entry dcs.Config) bool { return entry.Text("name") == slot })
		if c.IsPermanentSlot(slot) || isIgnored {
			continue
		}
		name, _ := json.Marshal(slot)
		ignored = append(ignored, dcs.Config{"name": name}.With("kept_by", keptMark))
		added = append(added, slot)
	}
	if len(added) == 0 {
		return c, nil
	}
	list, _ := json.Marshal(ignored) // its values were parsed from JSON
	return c.With("ignore_slots", string(list)), added
}

// A KeptSlot is a replication slot that a recovery has added to ignore_slots.
type KeptSlot struct{ Name string }

// DropCommand returns the command that drops the slot unless it is in use. It runs as root on the host of
// an instance. It is not enough to edit ignore_slots, because Patroni may not have noticed the slot.
func (k KeptSlot) DropCommand(i clients.PatroniInstance) []string {
	user := i.RunsAs
	if user == "" || user == "root" {
		user = "postgres"
	}
	command := []string{"runuser", "-u", user, "--", path.Join(i.BinDir, "psql"), "-d", "postgres"}
	if path.IsAbs(i.SocketDir) {
		command = append(command, "-h", i.SocketDir)
	}
	if _, port, err := net.SplitHostPort(i.PostgresConnect); err == nil {
		command = append(command, "-p", port)
	}
	return append(command, "-c", "select pg_drop_replication_slot($$"+k.Name+"$$)")
}

// KeptSlots returns the kept slots in a dynamic configuration. One that is permanent now is left out.
func KeptSlots(config string) (kept []KeptSlot) {
	c := dcs.ParseConfig([]byte(config))
	for _, entry := range c.IgnoredSlots() {
		name := entry.Text("name")
		isValid := name == slotName(name) // it becomes part of a statement
		if isValid && string(entry["kept_by"]) == keptMark && !c.IsPermanentSlot(name) {
			kept = append(kept, KeptSlot{Name: name})
		}
	}
	return kept
}

package survey

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

var (
	numberedName = regexp.MustCompile(`^([A-Za-z][\w.-]*)-(0|[1-9]\d{0,5})$`)
	validName    = regexp.MustCompile(`^[A-Za-z0-9][\w.-]*$`)
)

// Inventory returns the cluster as a YAML inventory, with some connection variables for all
// hosts. It has no paths, because those are read from the hosts at every run.
func (c *Cluster) Inventory(connection map[string]string) string {
	all, group := map[string]string{}, map[string]string{"etcd_safeguard": "true"}
	for name, value := range connection {
		all[name] = quoted(value)
	}
	hasOtherUnit := func(h *Host) bool { return h.Problem == nil && h.Reading.Unit != c.unit }
	if c.unit != "" && !slices.ContainsFunc(c.Hosts, hasOtherUnit) {
		group["etcd_systemd_unit"] = quoted(c.unit)
	}
	if !slices.ContainsFunc(c.Hosts, func(h *Host) bool { return strings.Contains(h.PeerURL+h.ClientURL, "https:") }) {
		group["etcd_scheme"] = "http"
	}
	peerPort, clientPort := parse(c.Hosts[0].PeerURL).Port(), "2379"
	for _, h := range slices.Backward(c.Hosts) {
		clientPort = cmp.Or(parse(h.ClientURL).Port(), clientPort)
	}
	setUnless(group, "etcd_peer_port", peerPort, "2380")
	setUnless(all, "etcd_port", clientPort, "2379")
	prefix := c.numberedPrefix()
	if prefix != "" {
		group["etcd_cluster"] = quoted(prefix)
	}

	var b strings.Builder
	if !c.Listed {
		b.WriteString("# The hosts are from initial-cluster, not from the member list. Check them with status.\n")
	}
	b.WriteString("all:\n" + section("  ", "vars", all) + "  children:\n    etcd:\n      hosts:\n")
	for _, h := range c.Hosts {
		vars := map[string]string{}
		if prefix != "" {
			vars["etcd_seq"] = strings.TrimPrefix(h.Member, prefix+"-")
		} else if validName.MatchString(h.Member) && !c.sharesName(h) {
			vars["etcd_member_name"] = quoted(h.Member)
		}
		setUnless(vars, "ansible_host", quoted(h.Addr), quoted(h.Name))
		if len(h.Reading.OtherMembers) > 0 {
			setUnless(vars, "etcd_systemd_unit", quoted(h.Reading.Unit), group["etcd_systemd_unit"])
		}
		setUnless(vars, "etcd_peer_port", parse(h.PeerURL).Port(), peerPort)
		setUnless(vars, "etcd_port", parse(h.ClientURL).Port(), clientPort)
		b.WriteString(entry(h, vars))
	}
	return b.String() + section("      ", "vars", group) + c.databaseGroup()
}

// databaseGroup lists the hosts that have Patroni. Those of members then stay in the inventory when their members leave.
func (c *Cluster) databaseGroup() string {
	var entries string
	for _, h := range c.Hosts {
		if h.HasPatroni {
			vars := map[string]string{}
			setUnless(vars, "ansible_host", quoted(h.Addr), quoted(h.Name))
			entries += entry(h, vars)
		}
	}
	for _, address := range c.DatabaseHosts {
		entries += entry(&Host{Name: address}, nil)
	}
	if entries == "" {
		return ""
	}
	return "    postgres_cluster:\n      hosts:\n" + entries
}

func entry(h *Host, vars map[string]string) string {
	return fmt.Sprintf("        %s: { %s }\n", quoted(h.Name), strings.Join(pairs(vars), ", "))
}

// numberedPrefix returns the etcd_cluster of members that are named as Pigsty names them, or "".
func (c *Cluster) numberedPrefix() (prefix string) {
	for _, h := range c.Hosts {
		m := numberedName.FindStringSubmatch(h.Member)
		hostname, _, _ := strings.Cut(h.Facts.System.Hostname, ".")
		if m == nil || prefix != "" && m[1] != prefix || h.Member == hostname || c.sharesName(h) {
			return ""
		}
		prefix = m[1]
	}
	return prefix
}

func (c *Cluster) sharesName(h *Host) bool {
	return slices.ContainsFunc(c.Hosts, func(o *Host) bool { return o != h && o.Member == h.Member })
}

func setUnless(vars map[string]string, name, value, inherited string) {
	if value != "" && value != inherited {
		vars[name] = value
	}
}

func pairs(vars map[string]string) (all []string) {
	for _, name := range slices.Sorted(maps.Keys(vars)) {
		all = append(all, name+": "+vars[name])
	}
	return all
}

func section(indent, key string, vars map[string]string) string {
	if len(vars) == 0 {
		return ""
	}
	return indent + strings.Join(append([]string{key + ":"}, pairs(vars)...), "\n  "+indent) + "\n"
}

var (
	plainText = regexp.MustCompile(`^([A-Za-z/][\w./-]*|\d+(\.\d+){3})$`)
	keyword   = regexp.MustCompile(`(?i)^(y|n|yes|no|on|off|true|false|null)$`)
)

// quoted writes text so that Ansible reads it neither as another type nor as a template.
func quoted(text string) string {
	switch {
	case strings.Contains(text, "{"):
		return "!unsafe " + strconv.Quote(text)
	case plainText.MatchString(text) && !keyword.MatchString(text):
		return text
	}
	return strconv.Quote(text)
}

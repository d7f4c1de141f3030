package inventory

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"
)

// An addition is a host to add to a group.
type addition struct {
	group, host string
	numbered    bool // it gets seq as its etcd_seq
	seq         int
	member      string         // otherwise its etcd_member_name; "" for none
	protections []hostVariable // see missingProtections
}

// addition describes a new entry in the style of the group's other hosts.
func (v *Inventory) addition(group, host string, seq int, member string) addition {
	v.mu.Lock()
	defer v.mu.Unlock()
	a := addition{group: group, host: host, numbered: v.numbered(group), seq: seq}
	named := func(host string) bool {
		x := v.hostVars(host)
		return x.setOnHost("etcd_member_name") && x.text("etcd_member_name", "") != ""
	}
	if !a.numbered && !named(host) && namePattern.MatchString(member) && readPlain(member).kind == text &&
		slices.ContainsFunc(v.hostsOf(group), func(e entry) bool { return named(e.host) }) {
		a.member = member
	}
	return a
}

// A hostVariable is a variable of a new entry. Its value needs no quotes in YAML or INI.
type hostVariable struct{ name, value string }

func (a addition) variables() (all []hostVariable) {
	switch {
	case a.numbered:
		all = append(all, hostVariable{"etcd_seq", strconv.Itoa(a.seq)})
	case a.member != "":
		all = append(all, hostVariable{"etcd_member_name", a.member})
	}
	return append(all, a.protections...)
}

// pairs formats each variable, with sep between its name and its value.
func (a addition) pairs(sep string) (all []string) {
	for _, x := range a.variables() {
		all = append(all, x.name+sep+x.value)
	}
	return all
}

func (a addition) ini() string {
	return strings.Join(append([]string{a.host}, a.pairs("=")...), " ")
}

// flow formats the entry in YAML's flow style.
func (a addition) flow(padded bool) string {
	inner := strings.Join(a.pairs(": "), ", ")
	if inner != "" && padded {
		inner = " " + inner + " "
	}
	return quoteHost(a.host, 0) + ": {" + inner + "}"
}

func (a addition) json() string {
	var pairs []string
	for _, x := range a.variables() {
		if x.name == "etcd_member_name" {
			x.value = strconv.Quote(x.value)
		}
		pairs = append(pairs, fmt.Sprintf("%q: %s", x.name, x.value))
	}
	return fmt.Sprintf("%q: {%s}", a.host, strings.Join(pairs, ", "))
}

// isIn reports whether the variables of a host have the entry's. If bare is set, they must have
// no other.
func (a addition) isIn(vars *yaml.Node, bare bool) bool {
	wanted := a.variables()
	if (bare || len(wanted) == 0) && len(vars.Content) != 2*len(wanted) {
		return false
	}
	return !slices.ContainsFunc(wanted, func(x hostVariable) bool { return !x.isIn(vars) })
}

func (x hostVariable) isIn(vars *yaml.Node) bool {
	for i := 0; i+1 < len(vars.Content); i += 2 {
		if vars.Content[i].Value != x.name {
			continue
		}
		if n, ok := seqOf(vars.Content[i+1]); ok && x.name == "etcd_seq" {
			return strconv.Itoa(n) == x.value
		}
		return vars.Content[i+1].Value == x.value
	}
	return false
}

// missingProtections returns the values that keep a cluster from being destroyed, and that other hosts of the
// group have, but the given one has not. The cluster would lose them with those hosts.
func (v *Inventory) missingProtections(group, host string) (missing []hostVariable) {
	v.mu.Lock()
	defer v.mu.Unlock()
	add := func(name string, protecting bool) {
		isProtected := func(h string) bool { return v.hostVars(h).boolean(name, !protecting, protecting) == protecting }
		if !isProtected(host) && slices.ContainsFunc(v.hostsOf(group), func(e entry) bool { return isProtected(e.host) }) {
			missing = append(missing, hostVariable{name, strconv.FormatBool(protecting)})
		}
	}
	add("etcd_safeguard", true)
	add("etcd_clean", false)
	return missing
}

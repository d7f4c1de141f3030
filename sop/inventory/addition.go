package inventory

import (
	"fmt"
	"slices"
	"strconv"

	"go.yaml.in/yaml/v3"
)

// An addition is a host to add to a group. Its entry has at most one variable.
type addition struct {
	group, host string
	numbered    bool // it gets seq as its etcd_seq
	seq         int
	member      string // otherwise its etcd_member_name; "" for none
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

// variable returns the entry's variable, or "". Its value needs no quotes in YAML or INI.
func (a addition) variable() (name, value string) {
	switch {
	case a.numbered:
		return "etcd_seq", strconv.Itoa(a.seq)
	case a.member != "":
		return "etcd_member_name", a.member
	}
	return "", ""
}

func (a addition) ini() string {
	if name, value := a.variable(); name != "" {
		return a.host + " " + name + "=" + value
	}
	return a.host
}

// flow formats the entry in YAML's flow style.
func (a addition) flow(padded bool) string {
	var inner string
	if name, value := a.variable(); name != "" {
		if inner = name + ": " + value; padded {
			inner = " " + inner + " "
		}
	}
	return quoteHost(a.host, 0) + ": {" + inner + "}"
}

func (a addition) json() string {
	name, value := a.variable()
	switch {
	case name == "":
		return fmt.Sprintf(`%q: {}`, a.host)
	case !a.numbered:
		value = strconv.Quote(value)
	}
	return fmt.Sprintf(`%q: {%q: %s}`, a.host, name, value)
}

// isIn reports whether the variables of a host have the entry's. If bare is set, they must have
// no other.
func (a addition) isIn(vars *yaml.Node, bare bool) bool {
	name, value := a.variable()
	if name == "" {
		return len(vars.Content) == 0
	}
	for i := 0; i+1 < len(vars.Content) && (!bare || len(vars.Content) == 2); i += 2 {
		if vars.Content[i].Value == name {
			n, ok := seqOf(vars.Content[i+1])
			return vars.Content[i+1].Value == value || a.numbered && ok && n == a.seq
		}
	}
	return false
}

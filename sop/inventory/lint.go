package inventory

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/etcdrill/etcdrill/sop/internal/etcd/varname"
)

// Lint checks everything that affects one group and returns all findings, sorted by file and
// line.
func (v *Inventory) Lint(name string) []Finding { return v.lint(name).findings() }

func (l *linter) findings() []Finding { return slices.SortedFunc(maps.Keys(l.found), compareFindings) }

func (v *Inventory) lint(name string) *linter {
	v.mu.Lock()
	defer v.mu.Unlock()
	l := &linter{v: v, name: name, found: map[Finding]bool{}}
	g, err := v.withClients(name)
	if errors.Is(err, errLimit) {
		l.add(place{}, Fault, err.Error(), "")
	} else if err != nil {
		l.add(place{}, Fault, "there is no group "+name, v.describeEtcdGroups())
	} else {
		l.group, l.numbered = g, v.numbered(name)
		l.checkStructure()
		l.checkVariables()
		l.checkMemberIdentities()
		l.checkValuesTogether()
		l.checkClusterSize()
		l.checkClientHosts()
	}
	return l
}

func (v *Inventory) describeEtcdGroups() string {
	if names := v.etcdGroups(); len(names) > 0 {
		return "groups with members: " + strings.Join(names, ", ")
	}
	return "no group has hosts with etcd_seq"
}

type linter struct {
	v     *Inventory
	name  string
	group *Group
	found map[Finding]bool
	// ofConnections are those of the findings whose unresolved variable only says how to log in to a host.
	ofConnections []Finding

	numbered bool // otherwise the inventory is not Pigsty's, and has the variables and defaults of another tool
}

func (l *linter) add(at place, level Level, text, fix string) {
	l.found[at.finding(level, text, fix)] = true
}

func (h Host) at() place { return place{h.File, h.Line} }

// relatedGroups returns the groups whose structure affects this group: itself, its ancestors and its
// descendants.
func (l *linter) relatedGroups() []string {
	return slices.Concat(l.v.above(l.name), l.v.below(l.name))
}

// checkStructure reports the defects found during parsing. An error in an unrelated group is
// downgraded to a warning.
func (l *linter) checkStructure() {
	related := l.relatedGroups()
	var ofMembers []string
	for _, h := range l.group.Hosts {
		ofMembers = append(ofMembers, l.v.groupsOf(h.Name)...)
	}
	for _, d := range l.v.defects {
		f := d.Finding
		if d.group != "" && !slices.Contains(related, d.group) && !(d.hides && slices.Contains(ofMembers, d.group)) {
			f.Level, f.Clients = max(f.Level, Warning), d.hides
		}
		l.found[f] = true
	}
}

// checkVariables checks the files, names and values that apply to the members.
func (l *linter) checkVariables() {
	scopes := []values{l.v.groupVars(l.name)}
	for _, h := range l.group.Hosts {
		scopes = append(scopes, l.v.hostVars(h.Name))
	}
	if len(scopes) > 1 {
		scopes = scopes[1:] // the members inherit all variables of the group
	}
	named := map[*yaml.Node]bool{}
	for _, x := range scopes {
		for _, f := range x.findings() {
			l.found[f] = true
		}
		for _, layer := range x.layers {
			for _, y := range layer {
				if _, ok := known(y.name); !ok && !named[y.key] {
					named[y.key] = true
					l.checkUnknownName(y)
				}
			}
		}
		// Only the value that wins is checked: one that is overridden has no effect.
		for _, k := range Variables {
			if y, ok := x.get(x.strongest(k.Name)); ok && y.unresolved == nil && k.check != anyValue && (k.check != aMethod || x.becomes()) {
				l.checkValue(y, k)
			}
		}
		if y, ok := x.raw("etcd_seq"); ok && !x.setOnHost("etcd_seq") && !readScalar(y.value).template() {
			l.add(y.at(), Fault, "etcd_seq is set on "+y.on+", so several hosts have the same number", "set it on each host")
		}
		for _, name := range memberVariables() {
			l.checkIsResolved(x, name, name == "admin_ip" || name == "prometheus_sd_dir")
		}
	}
}

// becomes reports whether the login user has to become another user.
func (x values) becomes() bool {
	return x.flag("ansible_become", true) && x.text("ansible_user", "") != x.text("ansible_become_user", "root")
}

// checkIsResolved reports a variable that is used and whose value is unknown. ofClients means that
// only changes that update clients depend on it.
func (l *linter) checkIsResolved(x values, name string, ofClients bool) {
	y, _ := x.get(x.strongest(name))
	if y.unresolved == nil {
		return
	}
	f := y.at().finding(Fault, fmt.Sprintf("%s on %s %s", y.name, y.on, y.unresolved.why), y.unresolved.fix)
	f.Unresolved = true
	f.Password = name == "etcd_root_password" || name == varname.ClientPassword
	// A password may not be needed. Where it is, the login fails before any change.
	switch instead := map[string]string{"etcd_root_password": "pass it as ETCDCTL_PASSWORD if authentication is enabled", "ansible_become_password": "use -askBecomePass if sudo needs it"}[name]; {
	case instead != "" && (f.Fix == "" || y.unresolved.ask):
		f.Level, f.Fix = Warning, instead
	case instead != "":
		f.Level, f.Fix = Warning, f.Fix+"; or "+instead
	case f.Password:
		f.Level = Warning
	case ofClients:
		f.Level, f.Clients = Warning, true
	}
	l.found[f] = true
	if strings.HasPrefix(y.name, "ansible_") {
		l.ofConnections = append(l.ofConnections, f)
	}
}

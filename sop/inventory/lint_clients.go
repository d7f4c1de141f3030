package inventory

import (
	"fmt"

	"github.com/etcdrill/etcdrill/sop/internal/etcd/varname"
)

// checkClientHosts checks that it is known which hosts are clients, and how they are reached.
func (l *linter) checkClientHosts() {
	for _, name := range l.v.names {
		if _, member := l.group.Host(name); member {
			continue
		}
		for _, f := range l.v.hostVars(name).findings() {
			if f.Unresolved && !l.found[f] {
				f.Level, f.Clients = Warning, true
				f.Text += "; it may define clients of etcd"
				l.found[f] = true
			}
		}
	}
	files, _ := known("etcd_client_files")
	factor, _ := known(varname.TimeoutFactor)
	for _, name := range l.v.names {
		x := l.v.hostVars(name)
		for _, k := range []Variable{files, factor} {
			if y, ok := x.get(k.Name); ok && y.unresolved != nil {
				l.checkIsResolved(x, k.Name, true)
			} else if ok {
				l.checkValue(y, k)
			}
		}
	}
	for _, p := range l.group.Postgres {
		x := l.v.hostVars(p.Host)
		for _, name := range patroniVariables {
			l.checkIsResolved(x, name, true)
		}
		l.checkIsResolved(x, varname.ClientPassword, false)
		if y, isSet := x.get(varname.AutobasePassword); isSet && hasTwoClientPasswords(x) {
			l.found[y.at().finding(Fault, y.name+" differs from "+varname.ClientPassword+" on "+p.Host, "keep only one of them")] = true
		}
	}
	faults := map[place]bool{} // what members and clients share is reported once
	for f := range l.found {
		faults[place{f.File, f.Line}] = faults[place{f.File, f.Line}] || f.Level == Fault
	}
	for _, host := range l.group.Clients() {
		x := l.v.hostVars(host)
		for _, name := range connectionVariables() {
			y, ok := x.get(x.strongest(name))
			switch method := readScalar(y.value).text; {
			case !ok || faults[y.at()]:
			case y.unresolved != nil:
				l.checkIsResolved(x, name, true)
			case name == "ansible_become_method" && x.becomes() && !isSudo(method):
				f := y.at().finding(Warning, fmt.Sprintf("%s on %s is %q, which is not supported", y.name, y.on, method), "use sudo")
				f.Clients = true
				l.found[f] = true
			}
		}
	}
}

func isSudo(method string) bool { return method == "sudo" || method == "ansible.builtin.sudo" }

// hasTwoClientPasswords reports whether Pigsty's and autobase's variable are both set, so that one would be ignored.
func hasTwoClientPasswords(x values) bool {
	wanted, autobases := x.text(varname.ClientPassword, ""), x.text(varname.AutobasePassword, "")
	return autobases != "" && autobases != wanted
}

package inventory

import (
	"fmt"
	"slices"
	"strings"
)

// checkMisplacedKeys warns of valid YAML that a wrong indentation has given another meaning.
func (l *linter) checkMisplacedKeys(h Host) {
	if slices.Contains([]string{"vars", "hosts", "children"}, h.Name) {
		l.add(h.at(), Warning, h.Name+" is read as the name of a host", "indent it as far as the hosts: above it")
	}
	for name := range h.Vars {
		if isIP(name) {
			l.add(h.at(), Warning, fmt.Sprintf("%s is read as a variable of %s", name, h.Name), "indent it like the other hosts")
		}
	}
}

// valueInName reports a variable whose value YAML has read as a part of its name. That value may be a password.
func (l *linter) valueInName(x variable) (isReported bool) {
	end := strings.IndexAny(x.name, ":=")
	if end < 0 || isIP(x.name) || readScalar(x.value).kind != null {
		return false
	}
	level := Warning
	_, isUsed := known(x.name[:end])
	if isUsed && strings.HasPrefix(x.name, "etcd_") { // as for a misspelt name
		level = Fault
	}
	l.add(x.at(), level, fmt.Sprintf("%s is not set on %s", x.name[:end], x.on), "write a colon and a space after its name")
	return true
}

package inventory

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
)

func (l *linter) checkUnknownName(x variable) {
	if k, ok := known(strings.ToLower(x.name)); ok && strings.HasPrefix(k.Name, "etcd_") {
		l.add(x.at(), Warning, fmt.Sprintf("%s on %s has no effect, since names are case-sensitive", x.name, x.on), "write "+k.Name)
		return
	}
	if l.valueInName(x) {
		return
	}
	_, lacksPrefix := known("etcd_" + x.name)
	if lacksPrefix && strings.Contains(x.name, "_") { // a single word, such as port, may belong to others
		l.add(x.at(), Warning, fmt.Sprintf("%s on %s is not used by etcdrill", x.name, x.on), "did you mean etcd_"+x.name+"?")
		return
	}
	name, edits := nearest(x.name)
	near := edits <= 2 && strings.HasPrefix(name, "etcd_") && misspelt(x.name, name)
	switch {
	case !l.numbered && !near:
	case !l.numbered && !slices.Contains([]string{"etcd_safeguard", "etcd_clean", "etcd_seq"}, name):
		l.add(x.at(), Warning, fmt.Sprintf("%s on %s is not used by etcdrill", x.name, x.on), "did you mean "+name+"?")
	case near && (strings.HasPrefix(x.name, "etcd_") || x.on != "all.vars"):
		l.add(x.at(), Fault, fmt.Sprintf("%s on %s is not known", x.name, x.on), "did you mean "+name+"?")
	case strings.HasPrefix(x.name, "etcd_"):
		fix := "see docs/reference/variables.md"
		if edits <= 5 {
			fix = "the nearest known name is " + name
		}
		l.add(x.at(), Warning, fmt.Sprintf("%s on %s is not known and has no effect", x.name, x.on), fix)
	}
}

// misspelt reports whether a name may be a typo of a known name. A name in which a whole word
// differs, such as etcd_client_port and etcd_client_cert, is treated as an unrelated variable.
func misspelt(name, known string) bool {
	a, b := strings.Split(name, "_"), strings.Split(known, "_")
	for i := range a {
		if len(a) == len(b) && a[i] != b[i] && 2*textfmt.Distance(a[i], b[i]) >= max(len(a[i]), len(b[i])) {
			return false
		}
	}
	return true
}

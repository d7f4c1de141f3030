package sop

import (
	"cmp"
	"fmt"
	"net"
	"regexp"
	"strconv"
	"strings"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/shell"
)

// Text formats a refusal: the safeguard and the host, what was found and what is needed,
// the command that shows it, and the risk of waiving it.
func (r *Refusal) Text() string {
	var b strings.Builder
	head := "refused by safeguard " + r.Safeguard
	if r.Host != "" {
		head += " on " + r.Host
	}
	if r.Changed {
		head += ", after changes were made"
	}
	b.WriteString(head + "\n")
	row := func(name, s string) {
		if s != "" {
			b.WriteString(wrap(fmt.Sprintf("  %-8s ", name), strings.Repeat(" ", 11), s))
		}
	}
	row("found", r.Found)
	row("needed", r.Needed)
	if r.Show != "" {
		fmt.Fprintf(&b, "  %-8s %s\n", "see", r.Show)
	}
	row("instead", r.Hint)
	if r.Risk != "" {
		row("waiving", fmt.Sprintf("-waive=%s skips this check. Risk: %s", r.Safeguard, r.Risk))
	}
	return b.String()
}

// typeable returns a refusal whose commands can be typed as they are. Safeguards write them
// for Pigsty's layout, with placeholders such as DATA, and name targets without the program.
func (r Refusal) typeable(v View, c Caller) *Refusal {
	if v.Wanted.Name != "" {
		r.Show = fillIn(r.Show, v.placeholders(r.Host))
		if unit := v.unit(); unit != config.Pigsty().Unit {
			for _, text := range []*string{&r.Show, &r.Hint} {
				*text = defaultUnit.ReplaceAllString(*text, "${1}"+literal(shell.Quote(unit))+"${2}")
			}
		}
	}
	program := literal(cmp.Or(c.Prefix, "etcdrill "))
	r.Show = targetCall.ReplaceAllString(r.Show, "${1}"+program+"${2}")
	r.Hint = targetCall.ReplaceAllString(r.Hint, "${1}"+program+"${2}")
	return &r
}

// literal escapes a text for the replacement of a regular expression.
func literal(s string) string { return strings.ReplaceAll(s, "$", "$$") }

var (
	// defaultUnit matches Pigsty's unit in a command of systemd.
	defaultUnit = regexp.MustCompile(`(\b(?:systemctl|journalctl)(?: [\w-]+){1,3}? )etcd($|[ ;,)])`)
	// targetCall matches a target where a command begins. A target that is also an English
	// word must be followed by an argument, or by the end of the clause.
	targetCall = regexp.MustCompile(`(^|: |; |\brun |\bthen |\bwith |\()(` +
		`(?:[a-z]+(?:Member|Cluster|Host|Config|Certs|Leader|Auth|Env)|alarm:\w+|inventory:check)\b|` +
		`(?:status|snapshot|restore|restart|migrate|upgrade|compact|defrag)(?:$|[;,.)]| -| \d| FILE| VERSION| HOST| shows))`)
)

// placeholders gives the quoted values for the words of a Safeguard's Show. For a refusal that is
// about the whole cluster, host is empty, and the group's values apply.
func (v View) placeholders(host string) map[string]string {
	spec, l, p := v.Spec(host), v.layout(), config.Pigsty()
	values := map[string]string{
		"INVENTORY": v.Inventory.Path, "DATA": cmp.Or(spec.DataDir, config.DefaultDataDir),
		p.Conf: l.Conf, p.CA: l.CA, p.Cert: l.Cert, p.Key: l.Key,
	}
	for word, value := range values {
		values[word] = shell.Quote(value)
	}
	if host != "" {
		values["HOST"] = shell.Quote(host)
		values["PEER_PORT"] = strconv.Itoa(spec.PeerPort)
		values["ETCDCTL_ENDPOINTS=HOST:2379"] = "ETCDCTL_ENDPOINTS=" + shell.Quote(v.ClientURL(host))
	}
	return values
}

// fillIn replaces whole words of a command line.
func fillIn(line string, values map[string]string) string {
	words := strings.Split(line, " ")
	for i, w := range words {
		word := strings.TrimSuffix(w, ";")
		if value, ok := values[word]; ok {
			words[i] = value + w[len(word):]
		}
	}
	return strings.Join(words, " ")
}

// showPort is the command that tests whether an address accepts connections.
func showPort(address string) string {
	host, port, _ := net.SplitHostPort(address)
	return shell.Sprintf("nc -z %s %s", host, port)
}

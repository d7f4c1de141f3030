package output

import (
	"cmp"
	"regexp"
	"strconv"
	"strings"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/advice"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/shell"
	"github.com/etcdrill/etcdrill/sop/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// WithRunnableCommands returns a refusal for Text, without raw gRPC errors and with commands that can be
// typed as they are. Safeguards write commands for Pigsty's layout, with placeholders such as
// DATA, and name targets without the program.
func WithRunnableCommands(r plan.Refusal, v view.View, c advice.Caller) *plan.Refusal {
	r.Found = plan.ShortenRPCErrors(r.Found)
	if v.Wanted.Name != "" {
		host := r.Host
		if c.Embedded { // from the user's shell, that address is production's
			host = ""
		}
		r.Show = fillIn(r.Show, placeholders(v, host))
		if unit := view.UnitName(v, r.Host); unit != config.Pigsty().Unit {
			for _, text := range []*string{&r.Show, &r.Hint} {
				*text = defaultUnit.ReplaceAllString(*text, "${1}"+strings.ReplaceAll(shell.Quote(unit), "$", "$$")+"${2}")
			}
		}
	}
	r.Hint = advice.ExpandCalls(r.Hint, func(call string) string { return onOneLine(c, call) })
	if advice.IsCall(r.Show) {
		r.Show = onOneLine(c, r.Show)
	}
	return &r
}

// onOneLine puts the program before a call, and keeps the line from being wrapped.
func onOneLine(c advice.Caller, call string) string {
	return strings.ReplaceAll(cmp.Or(c.Prefix, "etcdrill ")+call, " ", textfmt.NoBreakSpace)
}

// defaultUnit matches Pigsty's unit in a command of systemd.
var defaultUnit = regexp.MustCompile(`(\b(?:systemctl|journalctl)(?: [\w-]+){1,3}? )etcd($|[ ;,)])`)

// placeholders gives the quoted values for the words of a Safeguard's Show. For a refusal that is
// about the whole cluster, host is empty, and the group's values apply.
func placeholders(v view.View, host string) map[string]string {
	spec, l, p := v.Spec(host), view.LayoutOn(v, host), config.Pigsty()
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
		if h, observed := v.Host(host); observed {
			values["http://HOST:8008/patroni"] = shell.Quote(view.PatroniRESTURL(v, h, "patroni"))
		}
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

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
	program := cmp.Or(c.Prefix, "etcdrill ")
	r.Show, r.Hint = withProgram(r.Show, program), withProgram(r.Hint, program)
	return &r
}

// withProgram puts the program before each call of a target, and keeps the call on one line.
func withProgram(text, program string) string {
	var b strings.Builder
	for {
		at := targetCall.FindStringSubmatchIndex(text)
		if at == nil {
			return b.String() + text
		}
		call := targetAndArguments.FindString(text[at[2]:])
		b.WriteString(text[:at[2]] + strings.ReplaceAll(program+call, " ", textfmt.NoBreakSpace))
		text = text[at[2]+len(call):]
	}
}

var (
	// defaultUnit matches Pigsty's unit in a command of systemd.
	defaultUnit = regexp.MustCompile(`(\b(?:systemctl|journalctl)(?: [\w-]+){1,3}? )etcd($|[ ;,)])`)
	// targetCall matches a target where a command begins. A target that is also an English
	// word must be followed by an argument, or by the end of the clause.
	targetCall = regexp.MustCompile(`(?:^|: |; |\brun |\bthen |\bwith |\()(` +
		`(?:[a-z]+(?:Member|Cluster|Host|Config|Certs|Leader|Auth|Env)|alarm:\w+|inventory:check)\b|` +
		`(?:status|snapshot|restore|restart|migrate|upgrade|compact|defrag)(?:$|[;,.)]| -| \d| FILE| VERSION| HOST| shows))`)
	// targetAndArguments matches a call up to the end of its clause.
	targetAndArguments = regexp.MustCompile(`^(?:[^;,.)]|[,.]\S)*`)
)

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

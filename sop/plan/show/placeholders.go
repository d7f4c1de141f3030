package show

import (
	"cmp"
	"strings"

	"github.com/etcdrill/etcdrill/sop/internal/system/shell"
	"github.com/etcdrill/etcdrill/sop/view"
)

// FillIn adapts the Show of a user's own safeguard, which is text, to a host. It replaces whole words
// such as HOST and DATA, and Pigsty's paths and unit. What is not known stays as it is.
//
// etcdrill's own safeguards do not depend on it: they have a Line.
func FillIn(text string, v view.View, host string) string {
	known := map[string]string{}
	patroni := address("http://HOST:8008/patroni", func(v view.View, host string) string {
		return v.PatroniRESTURL(v.HostOrZero(host), "patroni")
	})
	for _, value := range []Value{Host(), PeerPort(), DataDir(), Inventory(), Conf(), CA(), Cert(), Key(), patroni} {
		if word := value.on(v, host); word != "" {
			known[value.placeholder] = shell.Quote(word)
		}
	}
	if url := ClientURL().on(v, host); url != "" {
		known["ETCDCTL_ENDPOINTS=HOST:2379"] = "ETCDCTL_ENDPOINTS=" + shell.Quote(url)
	}
	commands := strings.Split(text, "; ")
	for i, command := range commands {
		words := strings.Split(command, " ")
		takesUnit := words[0] == "systemctl" || words[0] == "journalctl"
		for j, word := range words {
			words[j] = cmp.Or(known[word], word)
			if takesUnit && word == Unit().placeholder {
				words[j] = shell.Quote(Unit().on(v, host))
			}
		}
		commands[i] = strings.Join(words, " ")
	}
	return strings.Join(commands, "; ")
}

package show

import (
	"cmp"
	"path"
	"slices"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/clients"
	"github.com/etcdrill/etcdrill/sop/internal/system/shell"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A Patroni is an instance whose configuration patronictl can use. In the zero Patroni, neither the host
// nor the file is known.
type Patroni struct {
	Host   string
	Config clients.PatroniInstance
}

// Ctl returns a call of patronictl for the instance's cluster.
func (p Patroni) Ctl(verb string, args ...string) advice.Command {
	words := append(slices.Clone(p.Config.Ctl.Wrapper), "patronictl")
	if file := cmp.Or(p.Config.Dir, p.Config.Path); file != "" && !p.Config.Ctl.HasNoFile {
		words = append(words, "-c", file)
	}
	words = append(words, verb)
	if p.Config.Scope != "" { // otherwise patronictl takes it from the file
		words = append(words, p.Config.Scope)
	}
	if isCitus := p.Config.Prefix != p.Config.ScopePrefix; isCitus {
		words = append(words, "--group", path.Base(p.Config.Prefix))
	}
	command := advice.RunOnHost(p.Host, shell.Join(append(words, args...)...))
	if verb == "restart" || verb == "reinit" {
		return command.Interrupting(p.Config.Path)
	}
	return command
}

// PatroniOn returns the main instance of the first of some hosts that was inspected.
func PatroniOn(v view.View, hosts ...string) Patroni {
	return firstPatroni(v, func(h view.HostView, i clients.PatroniInstance) bool {
		return slices.Contains(hosts, h.Name) && i.Client == h.PatroniClient()
	})
}

// PatroniOfScope returns an instance whose keys have a prefix.
func PatroniOfScope(v view.View, prefix string) Patroni {
	return firstPatroni(v, func(_ view.HostView, i clients.PatroniInstance) bool { return i.Prefix == prefix })
}

// PatroniWithFile returns the instance that reads a file on a host.
func PatroniWithFile(v view.View, host, file string) Patroni {
	return firstPatroni(v, func(h view.HostView, i clients.PatroniInstance) bool {
		return h.Name == host && i.Path == file
	})
}

func firstPatroni(v view.View, matches func(view.HostView, clients.PatroniInstance) bool) Patroni {
	for _, h := range v.Hosts {
		for _, i := range h.PatroniInstances() {
			if h.Reachable() && matches(h, i) {
				return Patroni{Host: h.Name, Config: i}
			}
		}
	}
	return Patroni{}
}

// Patronictl returns the Line for a call of patronictl, with the instance that find returns.
func Patronictl(verb string, find func(view.View) Patroni) Line {
	return Line{
		format: "patronictl " + verb,
		build:  func(v view.View, _ string) advice.Command { return find(v).Ctl(verb) },
	}
}

// MoveToV3 says how the instance's cluster changes from etcd's v2 API to v3. The two APIs have separate keys,
// so a Patroni that is not paused sees no leader after the change, and promotes its replica.
func (p Patroni) MoveToV3() advice.Text {
	return advice.Say("pause Patroni first, or there will be two primaries: %s; then rename its section etcd "+
		"to etcd3 on one host after the other, as docs/tasks/patroni-v3-api.md describes", p.Ctl("pause", "--wait"))
}

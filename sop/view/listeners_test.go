package view_test

import (
	"testing"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/settings"
	. "github.com/etcdrill/etcdrill/sop/internal/fake/viewtest"
	"github.com/etcdrill/etcdrill/sop/view"
)

const (
	listenClient = "listen-client-urls"
	behindProxy  = "http://127.0.0.1:4001"
	port4001     = "https://" + C + ":4001"
)

func wantsPort4001(n *Node) { n.Installation.Wanted.ClientURL = "https://" + n.Name + ":4001" }

func TestWhetherAMemberKeepsServing(t *testing.T) {
	row := onC(t, func(v view.View, name string) bool {
		return v.ClientListener(name, view.InstallationOn(v, name).Next).KeepsServing(v)
	})
	edited := func(url string) *Site { return New().Set(listenClient, url, C).With(editedConfig, C) }
	replies := func(r host.Reply) func(*Node) { return func(n *Node) { n.Facts.HTTP[behindProxy+"/version"] = r } }
	row("on its address", edited(ClientURL(C)), true)
	row("on every address", edited("https://0.0.0.0:2379"), true)
	row("on a port alone", edited("https://:2379"), true)
	row("on loopback", edited("https://127.0.0.1:2379"), false)
	row("without TLS", edited("http://"+C+":2379"), false)
	row("on another port", edited(port4001), false)
	row("on no valid URL", edited("https://[:2379"), false)
	row("the process answers there", edited(behindProxy).With(replies(host.Reply{Status: 200})), true)
	row("it asks for a certificate there",
		edited(behindProxy).With(replies(host.Reply{Problem: "tlsv13 alert"})), true)
	row("another member serves so", edited(behindProxy).Set(listenClient, behindProxy, B), true)
	row("that one was edited too", edited(behindProxy).Set(listenClient, behindProxy, B).With(editedConfig, B), false)
	row("a default proves nothing", edited("").Set(listenClient, "", B), false)

	row = RowsOn(t, C, view.View.MayBeProxied)
	row("all members may be behind proxies", edited("").Set(listenClient, behindProxy), true)
	row("the others are not", edited(behindProxy), false)
	row("its listeners are known", New().Set(listenClient, behindProxy), false)
	row("it is stopped", edited("").Set(listenClient, behindProxy).Stop(C), false)

	row = onC(t, func(v view.View, name string) bool {
		_, isKnown := view.StartSetting(v, name, listenClient)
		return isKnown
	})
	row("the settings of the process are known", New().With(runsAsConfigured), true)
	row("not without SSH", New().CutSSH(C), false)
	kept := func() *Site { return New().With(runsAsConfigured).With(editedConfig) }
	row("nor from a copy that may have the edit", kept(), false)
	row("the copy is older than the edit", kept().Set(listenClient, port4001), true)
	row("variables are read from the process", kept().With(func(n *Node) { n.Installation.Form = config.Env }), true)
}

func TestListenersThatOverlap(t *testing.T) {
	row := RowsOf(t, func(urls [2]string) bool {
		all := view.ListenAddresses(settings.Config{Values: settings.Values{listenClient: urls[0], "listen-metrics-urls": urls[1]}})
		return len(all) == 2 && all[0].Overlaps(all[1])
	})
	row("one address in two settings", [2]string{port4001, port4001}, true)
	row("twice in one", [2]string{port4001 + "," + port4001}, false)
	row("two ports", [2]string{port4001, ClientURL(C)}, false)
	row("two addresses", [2]string{port4001, behindProxy}, false)
	row("every address", [2]string{port4001, "http://0.0.0.0:4001"}, true)
	row("every address of IPv6", [2]string{"http://[::]:4001", port4001}, true)
	row("every address at another port", [2]string{port4001, "http://0.0.0.0:2381"}, false)
	row("a socket", [2]string{port4001, "unix://" + C + ":4001"}, false)
	row("no valid URL", [2]string{port4001, "http://[:4001"}, false)

	hasPort := RowsOf(t, view.ListenAddress{Port: 4001}.HasPortOf)
	hasPort("a URL has the port", port4001, true)
	hasPort("it has another", ClientURL(C), false)
	hasPort("it is not valid", "http://[:4001", false)
}

func TestURLsThatNameAMember(t *testing.T) {
	on := func(name string) Row[[]string] {
		return Rows(t, func(v view.View) []string { return view.URLsNamingMember(v, v.Members[2], name) })
	}
	called := func(name string) func(*Node) { return func(n *Node) { n.Facts.System.Hostname = name } }
	row := on(B)
	row("its client URL", New().With(advertises(port4001), C), []string{port4001})
	row("its host's name", New().With(called("db3")), []string{ClientURL(C), "db3:2379"})
	hostsFile := func(on, text string) *Site { return New().Edit(FileOn(on, view.HostsFile, TextFile(text))) }
	row("its name in /etc/hosts", hostsFile(B, A+" db1\n"+C+" db3 # db4\n"), []string{ClientURL(C), "db3:2379"})
	row("not in that of another host", hostsFile(A, C+" db3\n"), []string{ClientURL(C)})
	row("not a name of loopback", hostsFile(B, "127.0.1.1 proxy "+C), []string{ClientURL(C)})
	row("which is not localhost", New().With(called("localhost.localdomain")), []string{ClientURL(C)})
	row("none before its first start", New().Unstarted(C), nil)
	row("not loopback on another host", New().With(advertises(behindProxy), C), []string{ClientURL(C)})
	row("its peer's address outside the inventory",
		New().Omit(C).With(advertises(behindProxy), C), []string{"http://" + C + ":4001"})
	row("so, with a socket", New().Omit(C).With(advertises("unix://etcd:4001"), C), []string{ClientURL(C)})
	row = on(C)
	row("loopback on its own host", New().With(advertises(port4001, behindProxy), C), []string{port4001, behindProxy})
}

func TestHostNames(t *testing.T) {
	row := RowsOf(t, func(name string) bool { return view.CheckHostName(name) == nil })
	row("a name", "db-1.example.org", true)
	row("an address of IPv6", "fd00::1", true)
	row("with a zone", "fe80::1%eth0", false)
	row("nothing", "", false)
	row("with a port", "db1:2379", false)
	row("with a user, as for ssh", "root@10.0.0.4", false)
	row("with a comment", "db1#new", false)
	row("with a template", "{{db}}", false)
}

package census

import (
	"testing"
	"time"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/fake/viewtest"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/dcs"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/view"
)

type patroniChange = func(*viewtest.Patroni)

// onA starts the instance a on A. This etcd has no member key.
func onA(changes ...patroniChange) *site {
	return healthy().Patroni("a", A, changes...).Edit(func(v *view.View) {
		v.ListedKeys = view.ListedKeys{
			Namespaces: []string{"/pg/"},
			ByPrefix:   map[string]dcs.Keys{viewtest.ScopePrefix: {}},
		}
	})
}

// key adds the member key of an instance, which advertises an address.
func key(name, address string) func(*view.View) {
	return func(v *view.View) {
		v.ListedKeys.ByPrefix[viewtest.ScopePrefix]["members/"+name] = `{"api_url":"http://` + address + `:8008/patroni"}`
	}
}

func withKey(changes ...patroniChange) *site { return onA(changes...).Edit(key("a", A)) }

func listing(endpoints string) patroniChange {
	return func(p *viewtest.Patroni) { p.Endpoints = endpoints }
}
func storedIn(store string) patroniChange { return func(p *viewtest.Patroni) { p.Store = store } }

func edited(p *viewtest.Patroni)     { p.File.Changed = viewtest.Now() }
func hiddenFile(p *viewtest.Patroni) { p.File.Problem = viewtest.Denied }
func withoutAPI(p *viewtest.Patroni) { p.Listen = "" }

const elsewhere = "10.9.9.9:2379"

func TestTheConflictOfAPatroni(t *testing.T) {
	row := viewtest.Rows(t, func(v view.View) Conflict { return Instances(v)[0].Conflict() })
	silent := viewtest.NotListening
	justStarted := func(p *viewtest.Patroni) { p.Service.Since = viewtest.Now().Add(-time.Second) }
	inContainer := func(p *viewtest.Patroni) { p.Service = host.Unit{} }
	row("it works", withKey(), NoConflict)
	row("it is stopped", onA(viewtest.Stopped), NoConflict)
	row("it has no key", onA(), NoKey)
	row("it has no key, and runs in a container", onA(inContainer), NoKey)
	row("it has no key, and only its variables set the REST API", onA(withoutAPI), NoKey)
	row("it has just started", onA(justStarted), NoConflict)
	row("it is being stopped", onA(func(p *viewtest.Patroni) { p.Service.Active = "deactivating" }), NoConflict)
	row("the process is another program with that file", onA(withoutAPI, silent), NoConflict)
	row("it has not opened its REST API", onA(silent), NotListening)
	row("it has not, and only root can read its file", onA(hiddenFile, silent).PigstyPostgres("shop", A), NotListening)
	row("it has not, and uses Consul", onA(silent, storedIn("consul")), NoConflict)
	row("it works with another etcd", onA(listing(elsewhere)), NoConflict)
	row("its file was changed to Consul", withKey(storedIn("consul")), OtherStore)
	row("it has just started with Consul, and the key of its last run still lives",
		withKey(storedIn("consul"), justStarted), NoConflict)
	row("its file was changed to Consul just after its start",
		withKey(storedIn("consul"), justStarted, edited), OtherStore)
	row("its file was changed to unknown endpoints just after its start",
		withKey(listing(elsewhere), justStarted, edited), PerhapsOtherStore)
	row("its file was changed, and it has not got its key yet", onA(justStarted, edited), NoConflict)
	row("its file was changed after its stop", withKey(storedIn("consul"), edited, viewtest.Stopped), NoConflict)
	row("its file was changed to unknown endpoints", withKey(listing(elsewhere), edited), PerhapsOtherStore)
	row("it was started with those endpoints", withKey(listing(elsewhere)), NoConflict)
	row("the file of a client of another etcd was changed", onA(listing(elsewhere), edited), NoConflict)
	row("its file was changed, and still lists this etcd", withKey(edited), NoConflict)
	row("its file was changed to a proxy",
		withKey(listing(elsewhere), edited, func(p *viewtest.Patroni) { p.UseProxies = true }), NoConflict)
	row("its file was changed to a port on its own host", withKey(listing("127.0.0.1:23790"), edited), NoConflict)
	row("its file was changed to DNS discovery", withKey(listing(""), edited), NoConflict)
	row("its file was changed, and is incomplete",
		withKey(listing(elsewhere), edited, func(p *viewtest.Patroni) { p.Service.EnvIncomplete = true }), NoConflict)
	row("the time of its start is not known", withKey(listing(elsewhere), edited, inContainer), NoConflict)
}

func TestWhetherAPatroniMayUseTheCluster(t *testing.T) {
	row := viewtest.Rows(t, func(v view.View) bool { return Instances(v)[0].MayUseCluster() })
	row("its file lists a member", onA(), true)
	row("it has its key here", withKey(listing(elsewhere)), true)
	row("only root can read its file", onA(hiddenFile), true)
	row("it lists another etcd", onA(listing(elsewhere)), false)
}

func TestWhichStoreAFileNames(t *testing.T) {
	row := viewtest.Rows(t, func(v view.View) string { return marks(Instances(v)[0].Store) })
	secondAddress := func(n *node) { n.Facts.Addrs = append(n.Facts.Addrs, "10.1.0.2") }
	resolves := func(v *view.View) { v.ResolvedAddresses = map[string][]string{"etcd-b": {B}} }
	hiddenVariables := func(p *viewtest.Patroni) { p.Service.EnvFiles = []string{"/etc/patroni.env"} }
	hideThem := func(n *node) { n.Facts.Files["/etc/patroni.env"] = host.File{Problem: viewtest.Denied} }
	secondGroup := func(v *view.View) {
		const text = "other: {hosts: {10.9.9.9: {etcd_seq: 1}}, vars: {etcd_cluster: other}}"
		inv, _ := inventory.Parse("pigsty.yml", []byte(text))
		v.Inventory.LoadedInventory.Inventory = inv
	}
	row("a member's URL", onA(), "+")
	row("a member outside the inventory", onA(listing(C+":2379")).Omit(C), "+")
	row("a second address of a member", onA(listing("10.1.0.2:2379")).With(secondAddress, B), "+")
	row("a name that leads to a member", onA(listing("etcd-b:2379")).Edit(resolves), "+")
	row("another port on a member's host", onA(listing(B+":4001")), "?")
	row("loopback, beside a member", onA(listing("127.0.0.1:2379")), "+")
	row("loopback, on a host without a member",
		onA(listing("127.0.0.1:2379")).Edit(func(v *view.View) { v.Wanted.Hosts = v.Wanted.Hosts[1:] }), "?")
	row("an unknown host", onA(listing(elsewhere)), "?")
	row("another group of the inventory", onA(listing(elsewhere)).Edit(secondGroup), "-")
	row("Consul", onA(storedIn("consul")), "-")
	row("none", onA(storedIn("")), "?")
	row("a member, unless hidden variables override it", onA(hiddenVariables).With(hideThem), "?")
}

func TestWhetherTheRESTAPIIsClosed(t *testing.T) {
	row := viewtest.Rows(t, func(v view.View) string {
		rows := Instances(v)
		return marks(rows[len(rows)-1].Answer)
	})
	silent := viewtest.NotListening
	second := func(p *viewtest.Patroni) { p.Path, p.Unit = "/etc/second.yml", "second.service" }
	row("it answers", onA(), "+")
	row("it refuses the connection", onA(silent), "-")
	row("the request times out", onA(func(p *viewtest.Patroni) { p.Reply = host.Reply{Problem: viewtest.TimedOut} }), "?")
	row("its port is only a guess", onA(hiddenFile, silent), "?")
	row("Pigsty's inventory has its port", onA(hiddenFile, silent).PigstyPostgres("shop", A), "-")
	row("that is the port of the host's first instance",
		onA(silent).Patroni("b", A, second, hiddenFile, silent).PigstyPostgres("shop", A), "?")
}

func TestWhoseMemberKeyItIs(t *testing.T) {
	// The cells are the keys of the instances, and then those that no instance has.
	row := viewtest.Rows(t, func(v view.View) (text string) {
		for _, r := range Instances(v) {
			text += marks(r.Key)
		}
		return text
	})
	const nat = "10.8.8.8"
	advertises := func(p *viewtest.Patroni) { p.Connect = nat + ":8008" }
	listsAllKeys := func(v *view.View) { v.ListedKeys.Namespaces = []string{""} }
	unnamed := func(p *viewtest.Patroni) { p.Name = "" }
	row("it has the host's address", withKey(listing(elsewhere)), "+")
	row("it has the advertised address", onA(listing(elsewhere), advertises).Edit(key("a", nat)), "+")
	row("it has an unknown address, and the file lists this etcd", onA().Edit(key("a", nat)), "+")
	row("it has an unknown address, and the file lists another etcd", onA(listing(elsewhere)).Edit(key("a", nat)), "-+")
	row("it has loopback, which is no host's address",
		onA(listing(elsewhere)).With(func(n *node) { n.Spec.Addr = "127.0.0.1" }).Edit(key("a", "127.0.0.1")), "-+")
	row("a clone has the same name", withKey().Patroni("a", B), "+-")
	row("another instance has the key's address", onA().Patroni("b", B).Edit(key("a", B)), "+-")
	row("there is none", onA(), "-")
	row("there is none, and it uses the v2 API", onA(storedIn("etcd")), "?")
	row("it has a key, and its file was changed to the v2 API", withKey(storedIn("etcd")), "+")
	row("the keys were not listed", healthy().Patroni("a", A), "?")
	row("its name is not known", onA(unnamed, viewtest.Stopped), "?")
	row("its scope is not known",
		onA(func(p *viewtest.Patroni) { p.Scope = "" }).Edit(listsAllKeys),
		"?")
	row("its host cannot be reached", withKey().CutSSH(A), "+")
}

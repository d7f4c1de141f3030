package census

import (
	"bytes"
	"fmt"
	"regexp"
	"testing"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/fake/viewtest"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/clients"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/dcs"
	"github.com/etcdrill/etcdrill/sop/view"
)

const leaderKey = viewtest.ScopePrefix + "leader"

func inOtherNamespace(hosts ...string) func(*view.View) {
	return func(v *view.View) {
		for _, name := range hosts {
			files := v.HostOrZero(name).Facts.Files
			content := bytes.Replace(files[config.PatroniPath].Content, []byte("/pg"), []byte("/db"), 1)
			files[config.PatroniPath] = host.File{Exists: true, Content: content}
		}
	}
}

func inOtherScope(p *viewtest.Patroni) { p.Scope = "shpo" }

func vipManagers(key, value string, hosts ...string) func(*view.View) {
	const file = "{ip: 10.0.0.2, netmask: 24, interface: eth0, trigger-key: %s, trigger-value: %s, dcs-endpoints: [x]}"
	return func(v *view.View) {
		for _, name := range hosts {
			facts := v.HostOrZero(name).Facts
			facts.Files[config.VIPManagerPath] = host.File{Exists: true, Content: fmt.Appendf(nil, file, key, value)}
			facts.Units[config.VIPManagerUnit] = host.Unit{Active: "active"}
		}
	}
}

// settingIn shortens a difference to its host and its setting.
func settingIn(difference string) string {
	return regexp.MustCompile(`.* on (\S+) has the ([^,]+),.*`).ReplaceAllString(difference, "$1: $2")
}

func TestWhichPatroniHasOtherKeysThanItsCluster(t *testing.T) {
	row := viewtest.Rows(t, func(v view.View) (differences string) {
		for _, r := range Instances(v) {
			differences += settingIn(r.PrefixDifference)
		}
		return differences
	})
	three := func(changes ...patroniChange) *site { return onA(changes...).Patroni("b", B).Patroni("c", C) }
	row("all agree", three(), "")
	row("one has another namespace", three().Edit(inOtherNamespace(A)), A+": namespace /db/")
	row("it is stopped", three(viewtest.Stopped).Edit(inOtherNamespace(A)), "")
	row("it uses another etcd", three(listing(elsewhere)).Edit(inOtherNamespace(A)), "")
	row("of two, only the other has its key",
		onA().Patroni("b", B).Edit(key("b", B)).Edit(inOtherNamespace(A)), A+": namespace /db/")
	row("two clusters have one name", three().Add(D).Patroni("d", D).Edit(inOtherNamespace(A, B)), "")
	row("another scope is another cluster", three(inOtherScope), "")
	row("unless it has the same pg_cluster", three(inOtherScope).PigstyPostgres("shop", A, B, C), A+": scope shpo")
	row("or the same VIP", three(inOtherScope).Edit(vipManagers(leaderKey, "a", A, B, C)), A+": scope shpo")
}

func TestWhetherVIPManagerWatchesItsPatroni(t *testing.T) {
	row := viewtest.Rows(t, func(v view.View) string {
		return settingIn(TriggerDifference(v, v.HostOrZero(A), clients.Usual(clients.VIPManager)))
	})
	right, other := vipManagers(leaderKey, "a", A), vipManagers("/pg/crm/leader", "a", A)
	inContainer := func(v *view.View) {
		v.ListedKeys.ByPrefix["/pg/crm/"] = dcs.Keys{"members/a": `{"api_url":"http://` + A + `:8009"}`}
	}
	row("both agree", withKey().Edit(right), "")
	row("it waits for another name", withKey().Edit(vipManagers(leaderKey, "b", A)), A+": trigger-value b")
	row("it watches another key", withKey().Edit(other), A+": trigger-key /pg/crm/leader")
	row("that is the key of a Patroni in a container", withKey().Edit(other).Edit(inContainer), "")
	row("the host has no Patroni", healthy().Edit(other), "")
	row("only root can read Patroni's file", withKey(hiddenFile).Edit(other), "")
	row("Patroni has not loaded its new scope", onA(inOtherScope).Edit(right), "")
	row("a stopped Patroni has another scope", onA(inOtherScope, viewtest.Stopped).Patroni("b", B).Edit(right), "")
	row("Patroni is the one that differs", onA().Patroni("b", B).Patroni("c", C).Edit(inOtherNamespace(A)).Edit(right), "")
}

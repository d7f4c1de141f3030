package clients

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/probe"
)

const mainFile = `scope: shop
name: shop-1
etcd3: {hosts: [a:2379, b], protocol: https, key: tls/key, username: shop, password: one}
postgresql: {data_dir: /pg/data/}
`

// hostWith returns a host whose patroni.service reads conf, and has the files and variables.
func hostWith(conf string, files map[string]string, env ...string) host.Facts {
	facts := host.Facts{Files: map[string]host.File{"/srv": {Exists: true, Problem: "Is a directory"}}}
	for name, content := range files {
		facts.Files[name] = host.File{Exists: true, Content: []byte(content)}
	}
	facts.Units = map[string]host.Unit{"patroni.service": unitFor(conf, env...)}
	return facts
}

func unitFor(conf string, env ...string) host.Unit {
	return host.Unit{Load: "loaded", Args: []string{"/usr/bin/patroni", conf}, Env: env, User: "postgres", Dir: "/home"}
}

func instancesOn(whole host.Facts) []PatroniInstance {
	facts := answers(whole, nil)
	return PatroniInstances(facts, Find(facts, nil))
}

// The expected values are those of patroni.config.Config in Patroni 4.1.
func TestPatroniIsReadAsPatroniReadsIt(t *testing.T) {
	type instance = PatroniInstance
	prefix := func(p string) func(*instance) { return func(i *instance) { i.Prefix, i.ScopePrefix = p, p } }
	unchanged := func(*instance) {}
	for name, c := range map[string]struct {
		later string // a second file of the directory
		env   []string
		want  func(*instance)
	}{
		"nothing else":        {"{}", nil, unchanged},
		"sections are merged": {"etcd3: {password: two}", nil, func(i *instance) { i.Etcd.Password = "two" }},
		"null deletes":        {"etcd3: {password: null}", nil, func(i *instance) { i.Etcd.Password = "" }},
		"aliases":             {"x: &x {password: two}\netcd3: {<<: *x}", nil, func(i *instance) { i.Etcd.Password = "two" }},
		"root namespace":      {"namespace: /", nil, prefix("/shop/")},
		"repeated slashes":    {"namespace: //pg//a/", nil, prefix("/pg/a/shop/")},
		"variables win":       {"namespace: x", []string{"PATRONI_NAMESPACE=y"}, prefix("/y/shop/")},
		"store's namespace":   {"etcd3: {namespace: z}", nil, prefix("/z/shop/")},
		"Citus":               {"citus: {database: db}", []string{"PATRONI_CITUS_GROUP=2"}, func(i *instance) { i.Prefix += "2/" }},
		"invalid Citus":       {"citus: {group: 2}", nil, unchanged},
		"an earlier store":    {"consul: {}", nil, func(i *instance) { i.Store, i.Etcd = "consul", EtcdAccess{} }},
		"a later store":       {"zookeeper: {hosts: z}", nil, unchanged},
		"v2 by a variable": {"{}", []string{"PATRONI_ETCD_HOST=c:1"}, func(i *instance) {
			i.Store, i.Etcd = "etcd", EtcdAccess{Endpoints: []string{"c:1"}, OneHost: true}
			i.Unfollowed = []UnfollowedKey{{Name: "etcd", Consequence: keyNamed("etcd").note}}
		}},
		"a login in variables": {"{}", []string{"PATRONI_ETCD3_HOSTS='c:1','d:2'", "PATRONI_ETCD3_USERNAME=u"}, func(i *instance) {
			i.Etcd.Endpoints, i.Etcd.User = []string{"c:1", "d:2"}, "u"
		}},
		"a login alone is ignored": {"{}", []string{"PATRONI_ETCD3_USERNAME=u"}, unchanged},
		"a URL in a variable": {"{}", []string{"PATRONI_ETCD3_URL=http://u:p@c"}, func(i *instance) {
			i.Etcd = EtcdAccess{Endpoints: []string{"c:2379"}, Key: i.Etcd.Key, User: "u", Password: "p", ByURL: true}
		}},
		"ctl before restapi": {"restapi: {certfile: /r, authentication: {username: r, password: s}}", []string{"PATRONI_CTL_USERNAME=c", "PATRONI_CTL_PASSWORD=d"},
			func(i *instance) {
				i.REST = RESTAccess{TLS: true, HasWrongLogin: true, Credentials: host.HTTPCredentials{User: "c", Password: "d"}}
			}},
	} {
		t.Run(name, func(t *testing.T) {
			want := instance{
				Client: Client{Kind: Patroni, Path: "/srv/a.yml", Unit: "patroni.service", Dir: "/srv"},
				Scope:  "shop", Name: "shop-1", Prefix: "/service/shop/", ScopePrefix: "/service/shop/",
				DataDir: "/pg/data", RunsAs: "postgres", Store: "etcd3",
				Etcd: EtcdAccess{Endpoints: []string{"a:2379", "b:2379"}, TLS: true, Key: "/home/tls/key", User: "shop", Password: "one"},
			}
			c.want(&want)
			files := map[string]string{"/srv/a.yml": mainFile, "/srv/b.yaml": c.later, "/srv/c.yxml": "scope: no"}
			require.Equal(t, []instance{want}, instancesOn(hostWith("/srv", files, c.env...)))
		})
	}
}

func TestInstancesOfAHost(t *testing.T) {
	const shared = "/etc/patroni/shared.yml"
	facts := hostWith(shared, map[string]string{
		shared:                   mainFile,
		"/etc/patroni/copy.yml":  mainFile,
		"/etc/patroni/ctl.yml":   "scope: shop\netcd3: {hosts: a}",
		"/etc/patroni/spare.yml": "scope: other\nname: spare\netcd3: {hosts: a}",
		"/etc/systemd/system/patroni-alias.service":  "",
		"/etc/systemd/system/patroni-second.service": "",
		"/etc/systemd/system/patroni-yaml.service":   "",
	})
	facts.Units["patroni-alias.service"] = unitFor(shared)
	facts.Units["patroni-second.service"] = unitFor(shared, "PATRONI_NAME=shop-2", "PATRONI_POSTGRESQL_DATA_DIR=/pg/2")
	facts.Units["patroni-yaml.service"] = unitFor("", "PATRONI_CONFIGURATION={scope: c, name: c-1, consul: {}}")
	var names []string
	for _, i := range instancesOn(facts) {
		require.NoError(t, i.Unreadable)
		names = append(names, i.Name)
	}
	require.ElementsMatch(t, []string{"shop-1", "shop-2", "c-1", "spare"}, names)
}

func TestUnreadableInstanceKeepsWhatIsKnown(t *testing.T) {
	for want, file := range map[string]host.File{
		"/srv/b.yml cannot be read: Permission denied": {Exists: true, Problem: "Permission denied"},
		"/srv/b.yml: not valid YAML":                   {Exists: true, Content: []byte("password: *hush")},
	} {
		facts := hostWith("/srv", map[string]string{"/srv/a.yml": mainFile})
		facts.Files["/srv/b.yml"] = file
		all := instancesOn(facts)
		require.Len(t, all, 1)
		require.EqualError(t, all[0].Unreadable, want)
		require.Equal(t, "shop", all[0].Scope)
	}
}

func TestVariablesOfAProcess(t *testing.T) {
	facts := hostWith("/a.yml", map[string]string{"/a.yml": mainFile}, "PATRONI_ETCD3_PASSWORD=new")
	facts.Processes = map[string][]host.Process{"patroni": {{PID: 7, Unit: "patroni.service",
		Args: []string{"patroni", "/a.yml"}, Env: []string{"PATRONI_NAME=from-script"}}}}
	i := instancesOn(facts)[0]
	require.Equal(t, "shop-1", i.Name, "the next start has only the unit's variables")
	require.True(t, i.HasOldLoginVariables(facts))

	facts.Units["patroni.service"] = host.Unit{Load: "loaded", Args: []string{"/opt/start.sh"}}
	require.Equal(t, "from-script", instancesOn(facts)[0].Name)
}

func TestWhoOpensPatronisKey(t *testing.T) {
	for directive, want := range map[string]probe.Opener{
		"":                             {User: "postgres"},
		"ExecStartPre=+/bin/modprobe":  {User: "postgres"},
		"SupplementaryGroups=ssl-cert": {User: "postgres", Groups: []string{"ssl-cert"}},
		"LoadCredential=key:/etc/key":  {},
	} {
		facts := hostWith("/a.yml", map[string]string{"/a.yml": mainFile, "/unit": "[Service]\n" + directive})
		unit := unitFor("/a.yml")
		unit.Path = "/unit"
		facts.Units["patroni.service"] = unit
		c := search(facts, nil)[0]
		require.Contains(t, c.Sources(facts).Files, "/unit")
		require.Equal(t, want, c.Access(facts).Request.Opener, directive)
	}
}

func TestVIPManagerUsesTLSWithoutAScheme(t *testing.T) {
	a := vipManagerAccess([]byte("{ip: 10.0.0.2, netmask: 24, interface: eth0, trigger-key: /k, dcs-endpoints: [a:2379]}"), nil, nil)
	require.NoError(t, a.Unknown)
	require.Equal(t, "https://a:2379", a.URL(a.Endpoints[0]))
}

func FuzzPatroniSettings(f *testing.F) {
	f.Add(mainFile, "PATRONI_ETCD3_HOSTS=a,b")
	f.Add("a: &a {<<: *a, b: *a}", "PATRONI_ETCD3_HOSTS=- [")
	f.Fuzz(func(_ *testing.T, content, variable string) {
		instancesOn(hostWith("/a.yml", map[string]string{"/a.yml": content}, variable))
	})
}

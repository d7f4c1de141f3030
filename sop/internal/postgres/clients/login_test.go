package clients_test

import (
	"io/fs"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/clients"
)

func patroniWithLogin(file host.File, unit host.Unit, password string) (host.File, error) {
	c := clients.Usual(clients.Patroni)
	file.Exists = true
	facts := host.Facts{Files: map[string]host.File{c.Path: file}, Units: map[string]host.Unit{c.Unit: unit}}
	return c.WithLogin(facts, "shop", password)
}

func TestWithLoginKeepsTheOtherLines(t *testing.T) {
	const password = `a "b": #cä`
	const quoted = `"a \"b\": #c\u00e4"`
	for before, after := range map[string]string{
		"etcd3:\n  hosts: a:1 # one\n\n# next\nname: x\n": "etcd3:\n  hosts: a:1 # one\n  username: \"shop\"\n  password: " + quoted + "\n\n# next\nname: x\n",
		"etcd3:\n  username: shop\n  hosts: a:1\n":        "etcd3:\n  username: \"shop\"\n  hosts: a:1\n  password: " + quoted + "\n",
		"etcd3: {hosts: 'a:1'}\n":                         "etcd3: {password: " + quoted + ", username: \"shop\", hosts: 'a:1'}\n",
		"etcd3:\n  url: https://a:1\n":                    "",
		"etcd3: &shared {hosts: 'a:1'}\nother: *shared\n": "",
	} {
		got, err := patroniWithLogin(host.File{Content: []byte("scope: shop\n" + before)}, host.Unit{}, password)
		if after == "" {
			require.Error(t, err, before)
			continue
		}
		require.NoError(t, err, before)
		require.Equal(t, "scope: shop\n"+after, string(got.Content))
	}
}

func TestWithLoginClosesTheFileToOthers(t *testing.T) {
	type access struct {
		owner, group string
		mode         fs.FileMode
	}
	postgres := host.Unit{User: "postgres"}
	for name, c := range map[string]struct {
		unit          host.Unit
		before, after access
	}{
		"closed already":      {host.Unit{}, access{"root", "dba", 0o640}, access{"root", "dba", 0o640}},
		"its own":             {postgres, access{"postgres", "dba", 0o755}, access{"postgres", "dba", 0o750}},
		"its group's":         {postgres, access{"root", "postgres", 0o644}, access{"root", "postgres", 0o640}},
		"closed to its group": {postgres, access{"root", "postgres", 0o604}, access{"postgres", "postgres", 0o600}},
		"root's":              {postgres, access{"root", "root", 0o644}, access{"postgres", "root", 0o640}},
		"a group in the unit": {host.Unit{User: "postgres", Group: "dba"}, access{"root", "root", 0o604}, access{"root", "dba", 0o640}},
		"read by root":        {host.Unit{User: "root"}, access{"dba", "dba", 0o644}, access{"dba", "dba", 0o640}},
	} {
		file := host.File{Content: []byte("scope: shop\netcd3:\n  hosts: a:1\n")}
		file.Owner, file.Group, file.Mode = c.before.owner, c.before.group, c.before.mode
		got, err := patroniWithLogin(file, c.unit, "x")
		require.NoError(t, err, name)
		require.Equal(t, c.after, access{got.Owner, got.Group, got.Mode}, name)
	}
}

func TestMayReloadNeedsACommandAndTheMainProcess(t *testing.T) {
	c := clients.Usual(clients.Patroni)
	const reload = "[Service]\nExecReload=/bin/kill -s HUP $MAINPID\n"
	for name, test := range map[string]struct {
		unitFile  string
		processes []host.Process
		may       bool
	}{
		"the main process":   {reload, []host.Process{{PID: 11, Unit: c.Unit}, {PID: 10, Unit: c.Unit}}, true},
		"below a script":     {reload, []host.Process{{PID: 11, Unit: c.Unit}, {PID: 12}}, false},
		"another unit's":     {reload, []host.Process{{PID: 11, Unit: "other.service"}}, true},
		"no $MAINPID":        {"[Service]\nExecReload=/bin/kill -s HUP \n", nil, false},
		"Type=notify-reload": {"[Service]\nType=notify-reload\n", nil, true},
		"a later Type=":      {"[Service]\nType=notify-reload\nType=simple\n", nil, false},
		"a later reset":      {reload + "ExecReload=\n", nil, false},
		"a comment":          {"[Service]\n#ExecReload=/bin/kill -s HUP $MAINPID\n", nil, false},
		"an empty directive": {"[Service]\nExecReload=\nUser=postgres\n", nil, false},
	} {
		facts := host.Facts{
			Files:     map[string]host.File{"/unit": {Content: []byte(test.unitFile)}},
			Units:     map[string]host.Unit{c.Unit: {PID: 10, Path: "/unit"}},
			Processes: map[string][]host.Process{"patroni": test.processes},
		}
		require.Equal(t, test.may, c.MayReload(facts), name)
	}
	require.False(t, clients.Client{Kind: clients.Patroni}.MayReload(host.Facts{}), "without a unit")
}

package inventory

import (
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"github.com/etcdrill/etcdrill/internal/testenv"
)

var (
	firstSeed = flag.Uint64("seed", 1, "first seed of TestSameAsAnsible")
	seedCount = flag.Uint64("seeds", 4, "number of inventories that TestSameAsAnsible generates")
)

func runAnsible(t *testing.T, program string, args ...string) []byte {
	cmd := exec.Command(program, args...)
	var said strings.Builder
	cmd.Stderr, cmd.Env = &said, append(os.Environ(), "LC_ALL=C.UTF-8", "ANSIBLE_INVENTORY_ANY_UNPARSED_IS_FAILED=1")
	out, err := cmd.Output()
	require.NoError(t, err, said.String())
	return out
}

// TestSameAsAnsible compares hosts, groups and variables with ansible-inventory.
// Ansible is slow to start, so the inventories are few and large.
func TestSameAsAnsible(t *testing.T) {
	testenv.Slow(t)
	needAnsible(t)
	for seed := *firstSeed; seed < *firstSeed+*seedCount; seed++ {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			generate(seed).enter(t)
			var listed map[string]struct {
				Hosts, Children []string
				Hostvars        map[string]map[string]any
			}
			require.NoError(t, json.Unmarshal(runAnsible(t, "ansible-inventory", "--list"), &listed))
			theirs := map[string][]string{} // the groups of each host
			var walk func(path ...string)
			walk = func(path ...string) {
				g := listed[path[len(path)-1]]
				for _, h := range g.Hosts {
					theirs[h] = append(theirs[h], path[1:]...)
				}
				for _, child := range g.Children {
					walk(append(slices.Clip(path), child)...)
				}
			}
			walk("all")

			paths, err := FindConfig(os.Environ()).Locate()
			require.NoError(t, err)
			v, err := (&Loader{Config: FindConfig(os.Environ()), More: paths[1:]}).Load(t.Context(), paths[0])
			require.NoError(t, err)
			set := func(names []string) []string { return slices.Compact(slices.Sorted(slices.Values(names))) }
			require.Equal(t, slices.Sorted(maps.Keys(theirs)), set(v.names))
			require.Greater(t, len(v.names), 20)
			for _, host := range v.names {
				require.Equal(t, set(theirs[host]), set(v.groupsOf(host)), "groups of %s", host)
				want := map[string]any{}
				maps.Copy(want, listed["_meta"].Hostvars[host])
				require.JSONEq(t, mustJSON(want), mustJSON(v.hostVars(host).written()), "variables of %s", host)
			}
		})
	}
}

func mustJSON(value any) string {
	text, err := json.Marshal(value)
	if err != nil {
		panic(err)
	}
	return string(text)
}

// A generator spreads few variables over many places, so that they collide.
type generator struct {
	*rand.Rand
	files  tree
	serial int
}

func (g *generator) pick(s ...string) string { return s[g.IntN(len(s))] }

func (g *generator) group() string { return fmt.Sprint("g", g.IntN(12)) }

func (g *generator) host() string {
	n := g.IntN(9)
	return g.pick(fmt.Sprint("10.0.0.", n), fmt.Sprint("db0", n), fmt.Sprint("solo", g.IntN(40)), fmt.Sprintf("db0%d:22%d", n, n), fmt.Sprintf("10.0.0.[%d:9:3]", n),
		fmt.Sprintf("db[0%d:10]", n), "n-[a:c][1:2].example:2200", fmt.Sprint("fd00::a", n), fmt.Sprintf("[fd00::a%d]:2222", n))
}

// vars gives names with values in the syntax of YAML or of INI. Most values are
// unique, so that each shows where it came from.
func (g *generator) vars(ini bool) (pairs [][2]string) {
	for _, i := range g.Perm(8)[:g.IntN(4)] {
		g.serial++
		value := g.pick("#", "v#", "'#'", "0#", "0x#", "#.5", "1_#", "[#, 'a']", "{'k#': 1, 'deep': {'k#': 2}}", "'{{ v# }}'", "http://a/?b=#", "yes", "true", "True", "None", "null", "-#", "#:30", "'a b#'")
		if ini && g.IntN(6) == 0 {
			value = g.pick("#,2", "(#)", `'it\'s #'`, "#e2", "0o1", "a=#", "")
		}
		pairs = append(pairs, [2]string{fmt.Sprint("v", i), strings.ReplaceAll(value, "#", fmt.Sprint(g.serial))})
	}
	return pairs
}

func (g *generator) flowVars(more ...string) string {
	for _, p := range g.vars(false) {
		more = append(more, p[0]+": "+p[1])
	}
	return "{ " + strings.Join(more, ", ") + " }"
}

// yamlGroup writes group number i. Its children have higher numbers, so there is no circle.
func (g *generator) yamlGroup(i int, indent string) string {
	var b strings.Builder
	for _, part := range g.Perm(3) {
		switch {
		case part == 0 && i >= 0 && g.IntN(4) == 0:
			fmt.Fprintf(&b, "%svars: %s\n", indent, g.flowVars(fmt.Sprint("ansible_group_priority: ", g.IntN(4))))
		case part == 0:
			fmt.Fprintf(&b, "%svars: %s\n", indent, g.flowVars())
		case part == 1:
			fmt.Fprintf(&b, "%shosts:\n", indent)
			for range g.IntN(4) {
				fmt.Fprintf(&b, "%s  %q: %s\n", indent, g.host(), g.pick("", g.flowVars(), g.flowVars("<<: *shared")))
			}
		case i < 11:
			fmt.Fprintf(&b, "%schildren:\n", indent)
			for range g.IntN(3) {
				child := i + 1 + g.IntN(11-i)
				fmt.Fprintf(&b, "%s  g%d:\n%s", indent, child, g.yamlGroup(child, indent+"    "))
			}
		}
	}
	return b.String()
}

func (g *generator) yamlSource() string {
	i := g.IntN(12)
	return fmt.Sprintf("ungrouped: { vars: &shared %s }\ng%d:\n%sall:\n%s", g.flowVars(), i, g.yamlGroup(i, "  "), g.yamlGroup(-1, "  "))
}

func (g *generator) iniSource() string {
	var b strings.Builder
	hosts := func() {
		for range g.IntN(4) {
			b.WriteString(g.host())
			for _, p := range g.vars(true) {
				fmt.Fprintf(&b, " %s=%q", p[0], p[1])
			}
			b.WriteString(g.pick("\n", " # comment\n", "\r\n; comment\n"))
		}
	}
	vars := func(group string) {
		fmt.Fprintf(&b, "[%s:vars]\n", group)
		for _, p := range g.vars(true) {
			fmt.Fprintf(&b, "%s%s%s%s\n", p[0], g.pick("=", " = "), p[1], g.pick("", "", " # comment"))
		}
	}
	hosts()
	vars("all")
	for range 3 {
		i := g.IntN(11)
		child := fmt.Sprint("g", i+1+g.IntN(11-i))
		fmt.Fprintf(&b, "[%s]\n", child)
		hosts()
		fmt.Fprintf(&b, "[g%d:children]\n%s\n", i, child)
		vars(g.pick(child, fmt.Sprint("g", i)))
	}
	return b.String()
}

func (g *generator) varsDirs(dir string) {
	for range 60 {
		name := g.pick("group_vars/"+g.group(), "group_vars/"+g.group(), "group_vars/"+g.pick("all", "ungrouped"),
			fmt.Sprint("host_vars/10.0.0.", g.IntN(9)), fmt.Sprint("host_vars/db0", g.IntN(9)), fmt.Sprint("host_vars/fd00::a", g.IntN(9)))
		path := dir + "/" + name + g.pick("", ".yml", ".yaml", ".json", ".txt", "/a.yml", "/B", "/a/z.yaml", "/a/b/c.json", "/.hidden.yml", "/b.yml~", "/c.d/a.yml", "/a.md", ".yml/a.yml")
		clashes := false
		for other := range g.files {
			clashes = clashes || strings.HasPrefix(other, path+"/") || strings.HasPrefix(path, other+"/")
		}
		if !clashes {
			g.files[path] = g.pick("", "---\n") + g.pick("", g.flowVars(), g.flowVars(), g.flowVars()) + "\n"
		}
	}
}

func generate(seed uint64) tree {
	g := &generator{Rand: rand.New(rand.NewPCG(seed, 28)), files: tree{}}
	for _, name := range []string{"inv/10.yml", "inv/9.yaml", "inv/sub/a", "inv/Z.yml", "inv/.hidden", "inv/old.yml.bak", "inv/x.retry", "inv/skipped.yml", "more/hosts.yml"} {
		g.files[name] = g.yamlSource()
	}
	for _, name := range []string{"inv/hosts", "inv/sub/b.list", "more/hosts.ini"} {
		g.files[name] = g.iniSource()
	}
	var tree any
	if err := yaml.Unmarshal([]byte(fmt.Sprintf("%s: { hosts: { %q: { v1: 1 } }, vars: { v2: [a] } }", g.group(), g.host())), &tree); err != nil {
		panic(err)
	}
	g.files["inv/c.json"] = mustJSON(tree)
	for _, dir := range []string{"inv", "inv/sub", "more", "play"} {
		g.varsDirs(dir)
	}
	g.files["ansible.cfg"] = "[defaults]\ninventory = inv, more/hosts.ini,more/hosts.yml\ninventory_ignore_patterns = ^skip\n" +
		[]string{"", "hash_behaviour = merge\n"}[seed%2] + []string{"", "playbook_dir = play\n"}[seed/2%2]
	return g.files
}

func TestAskingAnsible(t *testing.T) {
	testenv.Slow(t)
	needAnsible(t)
	tree{
		"password":                      "for tests\n",
		"inv/hosts.yml":                 trio,
		"inv/pg.sh":                     "#!/bin/sh\necho '" + `{"pg": {"hosts": ["db1"], "vars": {"pg_cluster": "main"}}, "dcs": ["10.0.1.1"], "_meta": {"hostvars": {"db1": {"ansible_port": 2222}}}}` + "'\n",
		"inv/group_vars/etcd/vault.yml": "etcd_safeguard: false\netcd_root_password: s3cret\n",
		"inv/group_vars/etcd/vars.yml":  "etcd_data: \"/srv/{{ 'a' | upper }}{{ etcd_seq + 10 }}\"\nwho: dba\nunused: '{{ 1 / 0 }}'\n",
		"inv/group_vars/all.yml":        "ansible_user: '{{ who }}'\nansible_become_password: ",
		"inv/group_vars/pg.yml":         "who: postgres\npatroni_port: '{{ missing + 1 }}'\n",
		"ansible.cfg":                   "[defaults]\nlog_path = ansible.log\nask_vault_pass = true\n",
	}.enter(t)
	t.Setenv("ANSIBLE_ASK_VAULT_PASS", "0")
	runAnsible(t, "ansible-vault", "encrypt", "--vault-password-file=password", "inv/group_vars/etcd/vault.yml")
	inline := runAnsible(t, "ansible-vault", "encrypt_string", "--vault-password-file=password", "sudo-s3cret")
	require.NoError(t, os.WriteFile("inv/group_vars/all.yml", append([]byte(read(t, "inv/group_vars/all.yml")), inline...), 0o600))
	t.Setenv("ANSIBLE_ASK_VAULT_PASS", "1")

	asked := 0
	loader := &Loader{Config: FindConfig(os.Environ()), AskVaultPassword: func() (string, error) { asked++; return "for tests", nil }}
	v, err := loader.Load(t.Context(), "inv")
	require.NoError(t, err)
	g := mustGroup(t, v)
	require.Contains(t, lintText(v), "inv/group_vars/pg.yml:2: warning: patroni_port on group pg is a Jinja template")
	require.NotContains(t, lintText(v), "error:")
	require.Equal(t, []any{false, "s3cret", "/srv/A12", "sudo-s3cret"}, []any{g.Safeguard, g.RootPassword, g.Hosts[1].DataDir, g.Hosts[1].BecomePassword})
	require.Equal(t, []any{"main", 2222, "postgres"}, []any{g.Postgres[0].Cluster, g.Others[0].SSHPort, g.Others[0].SSHUser})
	runs := len(loader.ansible.results)
	_, err = loader.Load(t.Context(), "inv")
	require.NoError(t, err)
	require.Len(t, loader.ansible.results, runs, "Ansible is not asked the same again")

	added, err := v.Add(t.Context(), "etcd", "10.0.0.4", 4)
	require.NoError(t, err)
	require.Equal(t, "/srv/A14", added.Host("10.0.0.4").DataDir)
	_, err = v.Add(t.Context(), "dcs", "10.0.1.2", 2)
	require.ErrorIs(t, err, ErrByHand)
	require.ErrorContains(t, err, "inv/pg.sh is a dynamic inventory; add to the hosts of group dcs: 10.0.1.2: {}")
	require.Equal(t, 1, asked)
	require.NotContains(t, read(t, "ansible.log"), "@etcdrill")

	require.NoError(t, os.Remove("inv/pg.sh"))
	v, err = (&Loader{Config: FindConfig(os.Environ()), AskVaultPassword: func() (string, error) { return "wrong", nil }}).Load(t.Context(), "inv")
	require.NoError(t, err)
	require.True(t, mustGroup(t, v).Safeguard)
	require.Contains(t, lintText(v), "inv/group_vars/etcd/vault.yml: error: cannot be read: it is encrypted with Ansible Vault, and the vault password does not decrypt it")
}

// A variable that is undefined on one host is unknown only there, and omit means "not set".
func TestUndefinedAndOmittedValues(t *testing.T) {
	testenv.Slow(t)
	needAnsible(t)
	tree{
		"inv/hosts.yml":              trio,
		"inv/group_vars/all.yml":     "ansible_host: '{{ mgmt | trim }}'\nansible_user: '{{ who | default(omit) }}'\n",
		"inv/host_vars/10.0.0.1.yml": "mgmt: 10.1.0.1\nwho: dba\n",
		"inv/host_vars/10.0.0.3.yml": "mgmt: 10.1.0.3\n",
	}.enter(t)
	v, err := (&Loader{Config: FindConfig(os.Environ())}).Load(t.Context(), "inv")
	require.NoError(t, err)
	first, last := v.Host("10.0.0.1"), v.Host("10.0.0.3")
	require.Equal(t, []string{"10.1.0.1", "dba", "10.1.0.3", ""}, []string{first.Addr, first.SSHUser, last.Addr, last.SSHUser})
	require.Contains(t, lintText(v), "uses an undefined variable")
	require.NotContains(t, lintText(v), "ansible_user")
}

func TestOtherPrecedenceIsLeftToAnsible(t *testing.T) {
	needAnsible(t)
	tree{
		"inv.yml":             trio + "      vars: { etcd_safeguard: true }\n",
		"group_vars/etcd.yml": "etcd_safeguard: false\n",
		"ansible.cfg":         "[defaults]\nprecedence = groups_plugins_inventory, groups_inventory\n",
	}.enter(t)
	v := mustLoad(t, "inv.yml")
	require.Empty(t, lintText(v))
	require.True(t, mustGroup(t, v).Safeguard)
}

func TestDynamicInventoryWithoutAnsible(t *testing.T) {
	tree{"inv.sh": "#!/bin/sh\necho {}\n"}.enter(t)
	withoutAnsible(t)
	_, err := Read("inv.sh")
	require.EqualError(t, err, "inventory inv.sh: it is a dynamic inventory, which needs ansible-inventory, and no Ansible is installed (install ansible-core)")
}

package inventory

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
)

const trio = `all:
  children:
    etcd:
      hosts:
        10.0.0.1: { etcd_seq: 1 }
        10.0.0.2: { etcd_seq: 2 }
        10.0.0.3: { etcd_seq: 3 }
`

// tree is files by their path. One that begins with #! is executable.
type tree map[string]string

// enter writes the files into a new working directory, which is the home
// directory too, and hides the user's Ansible settings.
func (files tree) enter(t *testing.T) string {
	dir := t.TempDir()
	for path, content := range files {
		mode := os.FileMode(0o600)
		if strings.HasPrefix(content, "#!") {
			mode = 0o700
		}
		path = filepath.Join(dir, path)
		require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o700))
		require.NoError(t, os.WriteFile(path, []byte(content), mode))
	}
	for _, e := range os.Environ() {
		if name, _, _ := strings.Cut(e, "="); strings.HasPrefix(name, "ANSIBLE_") {
			t.Setenv(name, "")
			require.NoError(t, os.Unsetenv(name))
		}
	}
	t.Setenv("HOME", dir)
	t.Chdir(dir)
	return dir
}

func withoutAnsible(t *testing.T) { t.Setenv("PATH", t.TempDir()) }

func needAnsible(t *testing.T) {
	testenv.NeedPrograms(t, "ansible-inventory")
}

// mustLoad reads an inventory as the command does.
func mustLoad(t *testing.T, path string) *Inventory {
	v, err := (&Loader{Config: FindConfig(os.Environ())}).Load(t.Context(), path)
	require.NoError(t, err)
	return v
}

func lintText(v *Inventory) string {
	var b strings.Builder
	for _, f := range v.Lint("etcd") {
		fmt.Fprintln(&b, f)
	}
	return b.String()
}

// The safeguard protects wherever Ansible would find it, and wherever it may be.
func TestSafeguardIsNeverMissed(t *testing.T) {
	const on = "etcd_safeguard: true\n"
	for name, c := range map[string]struct {
		files   tree
		protect bool
		finding string
	}{
		"nested":              {tree{"group_vars/etcd/a/b/main.yml": on}, true, ""},
		"no extension":        {tree{"group_vars/all": on}, true, ""},
		"JSON on one host":    {tree{"host_vars/10.0.0.2.json": `{"etcd_safeguard": true, "x": "\ud83d\ude00"}`}, true, ""},
		"later file wins":     {tree{"group_vars/etcd/a.yml": "etcd_safeguard: false", "group_vars/etcd/b/a.yml": on}, true, ""},
		"reference":           {tree{"group_vars/etcd.yml": "etcd_safeguard: '{{ env.locked }}'", "group_vars/all.yml": "env: { locked: yes }"}, true, ""},
		"reference to false":  {tree{"group_vars/etcd.yml": "etcd_safeguard: '{{ locked | default(false) }}'"}, false, ""},
		"playbook directory":  {tree{"ansible.cfg": "[defaults]\nplaybook_dir = play", "play/group_vars/etcd.yml": on}, true, ""},
		"ignored files":       {tree{"group_vars/etcd/.a.yml": on, "group_vars/etcd/a.yml~": on, "group_vars/etcd/a.txt": on, "group_vars/etcd/a.d/a.yml": on}, false, ""},
		"shadowed file":       {tree{"group_vars/etcd/a.yml": "", "group_vars/etcd.yml": on}, false, "group_vars/etcd.yml: warning: the file is skipped"},
		"upper case":          {tree{"group_vars/etcd.yml": "ETCD_SAFEGUARD: true"}, false, "ETCD_SAFEGUARD on group etcd has no effect"},
		"undefined":           {tree{"group_vars/etcd.yml": "etcd_safeguard: '{{ locked }}'"}, true, "group_vars/etcd.yml:1: error: etcd_safeguard on group etcd refers to locked, which is not defined"},
		"circular":            {tree{"group_vars/etcd.yml": "etcd_safeguard: '{{ a }}'\na: '{{ etcd_safeguard }}'"}, true, "refers to itself"},
		"filter":              {tree{"group_vars/etcd.yml": "etcd_safeguard: '{{ 1 == 2 }}'"}, true, "no Ansible is installed (install ansible-core)"},
		"encrypted":           {tree{"group_vars/all/v.yml": "$ANSIBLE_VAULT;1.1;AES256\n6162\n"}, true, "group_vars/all/v.yml: error: cannot be read: it is encrypted"},
		"broken":              {tree{"host_vars/10.0.0.3.yml": "a: [\n"}, true, "host_vars/10.0.0.3.yml: error: cannot be read: yaml: line"},
		"not UTF-8":           {tree{"group_vars/etcd.yml": "a: 1\n# \xc9\xfa\n"}, true, "line 2: the text is not valid UTF-8; save the file as UTF-8"},
		"vars plugin":         {tree{"ansible.cfg": "[defaults]\nvars_plugins_enabled = host_group_vars,community.sops.sops"}, true, "ansible.cfg:2: error: cannot be read: it changes how Ansible finds variables"},
		"unused template":     {tree{"group_vars/all.yml": "motd: '{{ a | b }}'\nkey: !vault abc\npg_role_x: '{% if a %}{% endif %}'"}, false, ""},
		"overridden template": {tree{"group_vars/all.yml": "etcd_safeguard: '{{ a | b }}'", "group_vars/etcd.yml": "etcd_safeguard: false"}, false, ""},
		"file of no host":     {tree{"group_vars/web.yml": "$ANSIBLE_VAULT;1.1;AES256\n6162\n"}, false, ""},
	} {
		t.Run(name, func(t *testing.T) {
			c.files["inv.yml"] = trio
			c.files.enter(t)
			withoutAnsible(t)
			v := mustLoad(t, "inv.yml")
			require.Equal(t, c.protect, mustGroup(t, v).Safeguard)
			if c.finding == "" {
				require.Empty(t, lintText(v))
			}
			require.Contains(t, lintText(v), c.finding)
		})
	}
}

func TestTemplatesWithoutAnsible(t *testing.T) {
	dir := tree{
		"inv.yml": trio + "    pg:\n      hosts: { db1: }\n    web:\n      hosts: { www: }\n",
		"group_vars/all.yml": `
ansible_ssh_private_key_file: "{{ inventory_dir }}/keys/{{ inventory_hostname }}"
ansible_user: "{{ lookup('env', 'WHO') | default('dba', true) }}"
ansible_become: "no"
etcd_data: "{{ node_data }}/etcd-{{ etcd_seq }}"
etcd_port: "{{ ports['etcd'][1] }}"
ports: { etcd: [1, 12379], url: http://a.example/?b=c }
etcd_extra_config: { log-level: "{{ level }}", client-transport-security: { auto-tls: no } }
level: warn
ansible_become_password: !unsafe "{{ braces"
`,
		"group_vars/pg.yml":  "pg_cluster: pg\npatroni_port: 8018\npatroni_ssl_enabled: 'yes'\nansible_host: '{{ address }}'\n",
		"group_vars/web.yml": "$ANSIBLE_VAULT;1.1;AES256\n6162\n",
	}.enter(t)
	withoutAnsible(t)
	t.Setenv("WHO", "ops")
	v := mustLoad(t, "inv.yml")
	g := mustGroup(t, v)
	h := g.Hosts[1]
	require.Equal(t, []any{dir + "/keys/10.0.0.2", "ops", false, "/data/etcd-2", 12379, "{{ braces"},
		[]any{h.SSHKey, h.SSHUser, h.Become, h.DataDir, h.ClientPort, h.BecomePassword})
	require.Equal(t, map[string]any{"log-level": "warn", "client-transport-security": map[string]any{"auto-tls": false}}, g.ExtraConfig)
	require.True(t, g.IsSet("etcd_port"))
	require.False(t, g.IsSet("etcd_peer_port"))
	require.Equal(t, []Postgres{{Host: "db1", Cluster: "pg", Port: 8018, TLS: true}}, g.Postgres)
	require.Len(t, g.Others[0].Unresolved, 1)

	// What is unknown of other hosts stops only changes that involve clients.
	var files []string
	for _, f := range v.Lint("etcd") {
		require.True(t, f.Level == Warning && f.Clients, f)
		files = append(files, f.File)
	}
	require.Equal(t, []string{"group_vars/pg.yml", "group_vars/web.yml"}, files)
}

func TestValueThatDiffersByHostIsRefused(t *testing.T) {
	v, err := Parse("x.yml", []byte(trio+"  vars: { etcd_package: 'etcd-{{ inventory_hostname }}' }\n"))
	require.NoError(t, err)
	require.Contains(t, lintText(v), "line 8: error: etcd_package on all.vars gives the members different values")
}

func TestConfig(t *testing.T) {
	dir := tree{
		"ansible.cfg": "[defaults]\ninventory = inv ; the directory\nREMOTE_USER: ops\nremote_port = 2222\nprivate_key_file = ./key\n" +
			"[privilege_escalation]\nbecome_method = su\n[ssh_connection]\nssh_args = -C\n  -J jump\n",
		".ansible.cfg":               "[defaults]\nremote_user = home\ninventory = other\n",
		"pigsty.yml":                 trio,
		"inv/hosts.yml":              trio,
		"inv/host_vars/10.0.0.2.yml": "ansible_user: root\n",
		"lab.yml":                    "# etcdrill lab: /x\n" + trio,
	}.enter(t)
	t.Setenv("ANSIBLE_REMOTE_PORT", "2200")
	paths, err := FindConfig(os.Environ()).Locate()
	require.NoError(t, err)
	require.Equal(t, []string{dir + "/inv"}, paths)
	v := mustLoad(t, paths[0])
	h := v.Host("10.0.0.1")
	require.Equal(t, []any{"ops", 2200, dir + "/key", "-C\n-J jump"}, []any{h.SSHUser, h.SSHPort, h.SSHKey, h.Vars["ansible_ssh_args"]})
	require.Equal(t, "root", v.Host("10.0.0.2").SSHUser)
	require.Equal(t, dir+"/ansible.cfg:7: error: ansible_become_method on all hosts is \"su\", which is not supported (use sudo)\n", lintText(v))
	state, keys := v.Dirs()
	require.Equal(t, []string{dir + "/.etcdrill", dir + "/files/pki"}, []string{state, keys})
	require.Empty(t, mustLoad(t, "lab.yml").Host("10.0.0.1").SSHUser, "production's settings are not a lab's")

	require.NoError(t, os.MkdirAll("inv/files/pki/ca", 0o700))
	require.NoError(t, os.WriteFile("inv/files/pki/ca/ca.crt", []byte("-----BEGIN CERTIFICATE-----"), 0o600))
	v = mustLoad(t, paths[0])
	_, keys = v.Dirs()
	require.Equal(t, dir+"/inv/files/pki", keys, "what was stored beside inv/hosts.yml is still found")
	require.Len(t, v.sources, 1)

	require.NoError(t, os.Chmod(dir, 0o777))
	require.Equal(t, dir+"/.ansible.cfg", FindConfig(os.Environ()).Path, "everyone may write to the working directory")
	paths, err = FindConfig(os.Environ()).Locate()
	require.NoError(t, err)
	require.Equal(t, []string{dir + "/pigsty.yml"}, paths)
}

func TestChanged(t *testing.T) {
	tree{"inv.yml": trio, "group_vars/etcd/a.yml": "a: 1"}.enter(t)
	for _, path := range []string{"group_vars/etcd/a.yml", "group_vars/etcd/b.yml", "host_vars/10.0.0.1", "inv.yml"} {
		v := mustLoad(t, "inv.yml")
		require.False(t, v.Changed())
		require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o700))
		require.NoError(t, os.WriteFile(path, []byte(trio+"\n"), 0o600))
		require.True(t, v.Changed(), path)
	}
}

func TestLimits(t *testing.T) {
	chain := "[g0]\nh\n"
	for i := range 70 {
		chain += fmt.Sprintf("[g%d:children]\ng%d\n", i+1, i)
	}
	for content, want := range map[string]string{
		"etcd: { hosts: { 'db[0:999][0:999]': } }": "it has more than 200000 hosts",
		chain: "nested more than 64 levels deep",
	} {
		_, err := Parse("hosts", []byte(content))
		require.ErrorContains(t, err, want)
	}
	v, err := Parse("hosts", []byte("[pg]\ndb[1:50000] pg_seq=1\n[etcd]\n10.0.0.1 etcd_seq=1\n"))
	require.NoError(t, err)
	require.Len(t, v.hosts, 50_001)
}

func TestEditing(t *testing.T) {
	const ini = "# ours\r\n[etcd]\r\n  10.0.0.1 etcd_seq=1 # first\r\n  10.0.0.2:2222 etcd_seq=2\r\n\r\n[etcd:vars]\r\netcd_clean=False"
	for name, c := range map[string]struct {
		files          tree
		file           string // that is to change
		added, removed string // with 10.0.0.4; without 10.0.0.2
	}{
		"INI": {tree{"inv/hosts": ini}, "inv/hosts",
			strings.Replace(ini, "=2\r\n", "=2\r\n  10.0.0.4 etcd_seq=4\r\n", 1), strings.Replace(ini, "  10.0.0.2:2222 etcd_seq=2\r\n", "", 1)},
		"JSON": {tree{"inv/a.json": `{"etcd": {"hosts": {"10.0.0.1": {"etcd_seq": 1}, "10.0.0.2": {"etcd_seq": 2}}}}`}, "inv/a.json",
			`{"etcd": {"hosts": {"10.0.0.1": {"etcd_seq": 1}, "10.0.0.2": {"etcd_seq": 2}, "10.0.0.4": {"etcd_seq": 4}}}}`, `{"etcd": {"hosts": {"10.0.0.1": {"etcd_seq": 1}}}}`},
		"a file for each host": {tree{"inv/0.yml": "etcd: { vars: { a: b?c } }", "inv/1.yml": "etcd: { hosts: { 10.0.0.1: { etcd_seq: 1 } } }",
			"inv/2.yml": "etcd:\n  hosts:\n    10.0.0.2:\n", "inv/3.yml": "pg: { hosts: { 10.0.0.2: } }", "inv/host_vars/10.0.0.2": "etcd_seq: 2"}, "inv/2.yml",
			"etcd:\n  hosts:\n    10.0.0.2:\n    10.0.0.4: { etcd_seq: 4 }\n", "etcd:\n  hosts:\n"},
	} {
		t.Run(name, func(t *testing.T) {
			c.files["inv/host_vars/10.0.0.4.yml"] = "etcd_data: /ssd/etcd\nansible_port: 2222\n"
			c.files.enter(t)
			v := mustLoad(t, "inv")
			before := []byte(c.files[c.file])
			added, err := v.Add(t.Context(), "etcd", "10.0.0.4", 4)
			require.NoError(t, err)
			require.Equal(t, []Change{{c.file, before, []byte(c.added)}}, added.Changes(v))
			h := added.Host("10.0.0.4")
			require.Equal(t, []any{4, "/ssd/etcd", 2222}, []any{h.Seq, h.DataDir, h.SSHPort})
			removed, err := v.Remove(t.Context(), "etcd", "10.0.0.2")
			require.NoError(t, err)
			require.Equal(t, []Change{{c.file, before, []byte(c.removed)}}, removed.Changes(v))
			_, err = removed.Remove(t.Context(), "etcd", "10.0.0.1")
			require.ErrorIs(t, err, ErrLastHost)
		})
	}
	_, err := RemoveHost([]byte("[etcd]\n10.0.0.[1:3]\n"), "etcd", "10.0.0.2")
	require.ErrorIs(t, err, ErrByHand)
	require.ErrorContains(t, err, "write the range without 10.0.0.2")
}

func TestTwinHasAPasswordForClientsIfTheSiteHas(t *testing.T) {
	withoutAnsible(t)
	for written, want := range map[string]string{
		"s3cret":           twinPassword,
		"123456":           twinPassword,
		"!vault s3cret":    twinPassword,
		"'{{ in_vault }}'": twinPassword,
		"'{{ blank }}'":    "",
		"''":               "",
		"null":             "",
	} {
		v, err := Parse("site.yml", []byte("etcd: { hosts: { 10.0.0.1: { etcd_seq: 1 } } }\n"+
			"shop: { hosts: { 10.0.0.2: { pg_role: primary } }, vars: { blank: '', pg_etcd_password: "+written+" } }\n"))
		require.NoError(t, err)
		text, err := v.Twin(t.Context(), "etcd")
		require.NoError(t, err, written)
		twin, err := Parse("twin.yml", text)
		require.NoError(t, err)
		password, _ := twin.Host("10.0.0.2").Vars["pg_etcd_password"].(string)
		require.Equal(t, want, password, written)
	}
}

func TestTwin(t *testing.T) {
	tree{
		"inv/hosts": "# root: s3cret\n[etcd]\n10.0.0.[1:3] ansible_password=s3cret\n[pg]\n10.0.0.3 pg_role=primary\n10.0.0.8\n[dbs:children]\npg\n[etcd:vars]\netcd_safeguard=yes\netcd_port=1\n",
		"inv/group_vars/all.yml": "etcd_root_password: s3cret\nanything: s3cret\npg_etcd_password: s3cret\nansible_become_pass: s3cret\netcd_port: 12379\n" +
			"etcd_extra_config: { discovery-password: s3cret, log-level: 'no' }\netcd_data: '/srv/{{ inventory_hostname }}'\nansible_host: '{{ unknown }}'\n",
		"inv/group_vars/dbs.yml":     "pg_cluster: main\npatroni_port: 8018\n",
		"inv/host_vars/10.0.0.1.yml": "etcd_seq: 1", "inv/host_vars/10.0.0.2.yml": "etcd_seq: 2", "inv/host_vars/10.0.0.3.yml": "etcd_seq: 3",
		"inv/host_vars/10.0.0.4.yml": "etcd_wal_dir: /wal/etcd\ntoken: s3cret",
		"inv/host_vars/10.0.0.5.yml": "$ANSIBLE_VAULT;1.1;AES256\n6162\n",
	}.enter(t)
	withoutAnsible(t)
	v := mustLoad(t, "inv")
	text, err := v.Twin(t.Context(), "etcd", "10.0.0.4")
	require.NoError(t, err)
	require.NotContains(t, string(text), "s3cret")
	twin, err := Parse("twin.yml", text)
	require.NoError(t, err)
	g := mustGroup(t, twin)
	require.Empty(t, lintText(twin), string(text))
	require.Equal(t, []any{true, 12379, twinPassword, "/srv/10.0.0.2", map[string]any{"log-level": "no"}}, []any{g.Safeguard, g.ClientPort, g.RootPassword, g.Hosts[1].DataDir, g.ExtraConfig})
	require.ElementsMatch(t, mustGroup(t, v).Postgres, g.Postgres)

	twin, err = twin.Add(t.Context(), "etcd", "10.0.0.4", 7)
	require.NoError(t, err)
	h := twin.Host("10.0.0.4")
	require.Equal(t, []any{7, "/srv/10.0.0.4", "/wal/etcd"}, []any{h.Seq, h.DataDir, h.WALDir})
	twin, err = twin.Remove(t.Context(), "etcd", "10.0.0.3")
	require.NoError(t, err)
	require.ElementsMatch(t, g.Postgres, mustGroup(t, twin).Postgres)

	_, err = v.Twin(t.Context(), "etcd", "10.0.0.5")
	require.ErrorContains(t, err, "inv/host_vars/10.0.0.5.yml: error: cannot be read")
}

func TestReport(t *testing.T) {
	tree{
		"inv.yml":             trio + "    pg: { hosts: { db1: { pg_seq: 1, ansible_user: '{{ who }}' } } }\n",
		"group_vars/etcd.yml": "\netcd_safeguard: true\nansible_become_password: s3cret\netcd_dta: /a/b\n",
	}.enter(t)
	r, err := mustLoad(t, "inv.yml").Report("etcd")
	require.NoError(t, err)
	require.NotContains(t, fmt.Sprintf("%#v", r), "s3cret")
	require.Equal(t, `inventory inv.yml, group etcd

members: 3
  10.0.0.1                   etcd-1 (member)  inv.yml:5
    etcd_seq                 1                inv.yml:5
  10.0.0.2                   etcd-2 (member)  inv.yml:6
    etcd_seq                 2                inv.yml:6
  10.0.0.3                   etcd-3 (member)  inv.yml:7
    etcd_seq                 3                inv.yml:7
  all members
    ansible_become_password  (secret)         group_vars/etcd.yml:3
    etcd_safeguard           true             group_vars/etcd.yml:2

clients: 1
  db1             pg (postgres)  inv.yml:8
    ansible_user  (unknown)      inv.yml:8

error: group_vars/etcd.yml:4: etcd_dta on group etcd is not known
  fix: did you mean etcd_data?
warning: inv.yml:8: ansible_user on host db1 refers to who, which is not defined; changes that involve clients are refused
  fix: define it in the inventory, or write the value itself
errors: 1, warnings: 1
`, r.Text())
}

func TestFindingsQuoteNoDefaultForAnInvalidValue(t *testing.T) {
	for variables, fallback := range map[string]string{
		"      vars: { etcd_election_timeout: soon, etcd_heartbeat_interval: 500 }": "1000 ms",
		"      vars: { etcd_port: abc, etcd_peer_port: 2379 }":                      "port 2379",
		"      vars: { etcd_port: abc }\n  vars: { etcd_port: 2179 }":               "etcd_port 2379",
		"      vars: { etcd_port: 2179 }\n  vars: { etcd_port: abc }":               "port 2379",
		"      vars: { etcd_data: data, etcd_wal_dir: /data/etcd/wal }":             "overlap",
	} {
		v, err := Parse("site.yml", []byte(trio+variables+"\n"))
		require.NoError(t, err)
		require.NotEmpty(t, lintText(v))
		require.NotContains(t, lintText(v), fallback)
	}
}

func TestValidPortsMustDiffer(t *testing.T) {
	v, err := Parse("site.yml", []byte(trio+"      vars: { etcd_peer_port: 2379 }\n"))
	require.NoError(t, err)
	require.Contains(t, lintText(v), "error: port 2379 on group etcd is both the client port and the peer port")
}

func TestUnquotedPasswordIsNotPrinted(t *testing.T) {
	_, err := parseYAML([]byte("all:\n  vars:\n    etcd_root_password: *Secret\n"))
	require.EqualError(t, err, "line 3: a value begins with *, and is neither quoted nor a known alias")

	for _, password := range []string{"!Secret", "! Secret"} {
		_, err = parseYAML([]byte("all:\n  vars:\n    etcd_root_password: " + password + "\n"))
		require.EqualError(t, err, "line 3: a value begins with !, which YAML reads as a tag and not as text; put the whole value in quotes")
	}
}

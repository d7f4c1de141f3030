package clients_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/clients"
)

var fencedClient = clients.Client{Kind: clients.Patroni, Path: "/etc/patroni.yml"}

func withPatroniFile(content string) host.Facts {
	file := host.File{Exists: true, Content: []byte(content), Owner: "dba", Group: "postgres", Mode: 0o660}
	return host.Facts{Files: map[string]host.File{fencedClient.Path: file}}
}

func tagged(t *testing.T, content string) string {
	t.Helper()
	write, err := fencedClient.WithFenceTag(withPatroniFile(content))
	require.NoError(t, err)
	require.Equal(t, "dba:postgres -rw-rw----", write.Owner+":"+write.Group+" "+write.Mode.String())
	require.True(t, write.Secret)
	i := fencedClient.Patroni(withPatroniFile(string(write.Content)))
	require.True(t, i.NoFailover && i.HasFenceTag, string(write.Content))
	return string(write.Content)
}

func untagged(t *testing.T, content string) string {
	t.Helper()
	writes, err := fencedClient.WithoutFenceTag(withPatroniFile(content))
	require.NoError(t, err)
	if len(writes) == 0 {
		return content
	}
	return string(writes[0].Content)
}

func TestLiftingAFenceRestoresEveryByte(t *testing.T) {
	for name, content := range map[string]string{
		"no tags":                "# ours\nscope: shop\n",
		"no final line break":    "scope: shop",
		"a document marker":      "---\n# ours\nscope: shop\n...\n",
		"an indented file":       "  scope: shop\n  name: a\n",
		"a byte order mark":      "\ufeffscope: shop\nname: a\n",
		"other tags":             "scope: shop\ntags:\n    # ours\n    clonefrom: true\n",
		"the tag is false":       "scope: shop\ntags:\n  nofailover: false   # why not\n  nosync: no\n",
		"it is on the last line": "scope: shop\ntags:\n  nofailover: False",
		"a priority":             "scope: shop\ntags:\n  failover_priority: 2\n",
		"an empty section":       "tags:\nscope: shop\n",
		"empty brackets":         "scope: shop\ntags: {}\n",
		"brackets":               "scope: shop\ntags: {nosync: true}\n",
		"brackets with the tag":  "scope: shop\ntags: { nofailover: no, nosync: true } # ours\n",
		"Windows line breaks":    "scope: shop\r\ntags:\r\n  nofailover: false\r\nname: a\r\n",
		"and no tags":            "scope: shop\r\nname: a\r\n",
	} {
		t.Run(name, func(t *testing.T) { require.Equal(t, content, untagged(t, tagged(t, content))) })
	}
}

func TestWhichFilesCannotBeTagged(t *testing.T) {
	for name, content := range map[string]string{
		"not YAML":                            "scope: [",
		"empty":                               "",
		"JSON":                                `{"scope": "shop"}`,
		"no keys":                             "{}\n",
		"the tags have an anchor":             "tags: &t\n  nosync: true\n  nofailover: false\nother: *t\n",
		"the tag has an anchor":               "tags:\n  nofailover: &no false\n  nosync: *no\n",
		"the brackets close on the next line": "scope: shop\ntags: {\n  }\n",
		"another key shares the tags":         "other: &t\n  nosync: true\ntags: *t\n",
		"the section is written as null":      "scope: shop\ntags: null\n",
	} {
		_, err := fencedClient.WithFenceTag(withPatroniFile(content))
		require.Error(t, err, name)
	}
	_, err := fencedClient.WithFenceTag(host.Facts{})
	require.ErrorContains(t, err, "is missing", "Patroni has its settings in variables")
	_, err = fencedClient.WithFenceTag(host.Facts{Files: map[string]host.File{
		fencedClient.Path: {Exists: true, Content: []byte("scope: shop\n"), Problem: "Input/output error"},
	}})
	require.ErrorContains(t, err, "cannot be read")
}

func TestAnInvalidFileKeepsItsTag(t *testing.T) {
	_, err := fencedClient.WithoutFenceTag(withPatroniFile(tagged(t, "scope: shop\n") + "name: [\n"))
	require.ErrorContains(t, err, "not valid YAML")
}

func TestLiftingAFenceKeepsTheUsersEdits(t *testing.T) {
	row := func(name, before, old, replacement, want string) {
		fenced := tagged(t, before)
		require.Contains(t, fenced, old, name)
		require.Equal(t, want, untagged(t, strings.Replace(fenced, old, replacement, 1)), name)
	}
	row("another key", "scope: shop\n", "shop", "store # new", "scope: store # new\n")
	row("a tag below the added heading", "scope: shop\n", "scope:", "  nosync: true\nscope:", "tags:\n  nosync: true\nscope: shop\n")
	row("the user's own nofailover", "tags:\n  nofailover: false\n",
		"true # etcdrill fence, was: nofailover: false", "true", "tags:\n  nofailover: true\n")
	row("a tag in the same brackets", "tags: {nofailover: false}\n", "true}", "true, nosync: true}",
		"tags: {nofailover: false, nosync: true}\n")
}

func TestTheLastFileOfADirectoryIsTagged(t *testing.T) {
	client := clients.Client{Kind: clients.Patroni, Path: "/etc/patroni/a.yml", Dir: "/etc/patroni"}
	facts := host.Facts{
		Globs: map[string][]string{client.Sources(host.Facts{}).Globs[0]: {"/etc/patroni/a.yml", "/etc/patroni/b.yml"}},
		Files: map[string]host.File{
			"/etc/patroni/a.yml": {Exists: true, Content: []byte("scope: shop\n")},
			"/etc/patroni/b.yml": {Exists: true, Content: []byte("tags:\n  nofailover: false\n")},
		},
	}
	write, err := client.WithFenceTag(facts)
	require.NoError(t, err)
	require.Equal(t, "/etc/patroni/b.yml", write.Path)
}

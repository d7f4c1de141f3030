package clients

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/etcdrill/etcdrill/sop/internal/memo"
)

// patroniSettings is Patroni's local configuration by dotted key, such as "etcd3.hosts". The items of a
// list are joined by commas. A section has an entry whose key ends with a dot.
type patroniSettings map[string]string

// settingsDepth is that of the deepest key that is used, restapi.authentication.username.
const settingsDepth = 3

var yamlOf = memo.Of(func(content string) (top yaml.Node, err error) {
	err = yaml.Unmarshal([]byte(content), &top)
	return top, err
})

// mergeFile applies a file as patch_config in patroni/utils.py does: sections are merged, other
// values are replaced, and null deletes a key.
func (s patroniSettings) mergeFile(content []byte) (err error) {
	defer func() {
		if recover() != nil { // the parser panics on some malformed input
			err = errNotYAML
		}
	}()
	top, err := yamlOf(string(content))
	if err != nil {
		return errNotYAML // the parser's error may quote a password
	}
	if len(top.Content) != 1 || top.Content[0].Kind != yaml.MappingNode {
		return errors.New("not a YAML mapping of keys to values")
	}
	s.mergeSection("", top.Content[0], settingsDepth)
	return nil
}

var errNotYAML = errors.New("not valid YAML")

func (s patroniSettings) mergeSection(prefix string, section *yaml.Node, depth int) {
	if depth == 0 {
		return
	}
	for name, value := range entries(section, map[*yaml.Node]bool{}) {
		key := prefix + name
		switch {
		case strings.Contains(name, "."): // a parameter of PostgreSQL, which must not pass for a section's key
		case value.Kind == yaml.MappingNode:
			delete(s, key)
			s[key+"."] = ""
			s.mergeSection(key+".", value, depth-1)
		case value.ShortTag() == "!!null":
			s.remove(key)
		default:
			s.remove(key)
			s[key] = textOf(value)
		}
	}
}

func (s patroniSettings) remove(key string) {
	delete(s, key)
	if s.hasSection(key) {
		maps.DeleteFunc(s, func(other, _ string) bool { return strings.HasPrefix(other, key+".") })
	}
}

func (s patroniSettings) hasSection(name string) bool {
	_, found := s[name+"."]
	return found
}

// section returns the settings in a section, without its name.
func (s patroniSettings) section(name string) map[string]string {
	inside := map[string]string{}
	for key, value := range s {
		if rest, found := strings.CutPrefix(key, name+"."); found && rest != "" {
			inside[rest] = value
		}
	}
	return inside
}

// entries returns the keys of a mapping, with those that "<<" merges into it. The last of a
// repeated key counts.
func entries(mapping *yaml.Node, seen map[*yaml.Node]bool) map[string]*yaml.Node {
	if mapping.Kind != yaml.MappingNode || seen[mapping] {
		return nil
	}
	seen[mapping] = true
	all := map[string]*yaml.Node{}
	var merged []*yaml.Node
	for pair := range slices.Chunk(mapping.Content, 2) {
		key, value := pair[0], withoutAlias(pair[1])
		switch {
		case key.ShortTag() != "!!merge":
			all[key.Value] = value
		case value.Kind == yaml.SequenceNode:
			merged = append(merged, value.Content...)
		default:
			merged = append(merged, value)
		}
	}
	for _, from := range merged {
		for name, value := range entries(withoutAlias(from), seen) {
			if all[name] == nil {
				all[name] = value
			}
		}
	}
	return all
}

func withoutAlias(n *yaml.Node) *yaml.Node {
	if n.Kind == yaml.AliasNode {
		return n.Alias
	}
	return n
}

func textOf(n *yaml.Node) string {
	if n.Kind != yaml.SequenceNode {
		return n.Value
	}
	var items []string
	for _, item := range n.Content {
		items = append(items, withoutAlias(item).Value)
	}
	return strings.Join(items, ",")
}

// patroniStores are the sections that select a store, in the order in which Patroni tries them.
var patroniStores = []string{"consul", "etcd", "etcd3", "exhibitor", "kubernetes", "raft", "zookeeper"}

// plainVariables maps the variables that are used, without "PATRONI_", to their keys.
var plainVariables = map[string]string{
	"NAME":                              "name",
	"NAMESPACE":                         "namespace",
	"SCOPE":                             "scope",
	"RESTAPI_LISTEN":                    "restapi.listen",
	"RESTAPI_CONNECT_ADDRESS":           "restapi.connect_address",
	"RESTAPI_CERTFILE":                  "restapi.certfile",
	"RESTAPI_KEYFILE":                   "restapi.keyfile",
	"RESTAPI_USERNAME":                  "restapi.authentication.username",
	"RESTAPI_PASSWORD":                  "restapi.authentication.password",
	"RESTAPI_KEYFILE_PASSWORD":          "restapi.keyfile_password",
	"RESTAPI_VERIFY_CLIENT":             "restapi.verify_client",
	"RESTAPI_ALLOWLIST":                 "restapi.allowlist",
	"RESTAPI_ALLOWLIST_INCLUDE_MEMBERS": "restapi.allowlist_include_members",
	"CTL_KEYFILE_PASSWORD":              "ctl.keyfile_password",
	"CTL_CERTFILE":                      "ctl.certfile",
	"CTL_KEYFILE":                       "ctl.keyfile",
	"CTL_USERNAME":                      "ctl.authentication.username",
	"CTL_PASSWORD":                      "ctl.authentication.password",
	"POSTGRESQL_CONNECT_ADDRESS":        "postgresql.connect_address",
	"POSTGRESQL_DATA_DIR":               "postgresql.data_dir",
	"POSTGRESQL_CONFIG_DIR":             "postgresql.config_dir",
	"POSTGRESQL_BIN_DIR":                "postgresql.bin_dir",
	"CITUS_GROUP":                       "citus.group",
	"CITUS_DATABASE":                    "citus.database",
	"RAFT_SELF_ADDR":                    "raft.self_addr",
	"RAFT_PARTNER_ADDRS":                "raft.partner_addrs",
}

// storeVariables are the keys that PATRONI_STORE_KEY can set. Any of them creates the store's section.
var storeVariables = []string{
	"host", "hosts", "port", "use_proxies", "protocol", "srv", "srv_suffix", "url", "proxy",
	"cacert", "cert", "key", "verify", "token", "dc", "namespace", "context", "labels", "use_endpoints", "pod_ip",
}

// mergeVariables applies the environment, as _build_environment_configuration in patroni/config.py does.
func (s patroniSettings) mergeVariables(env []string) {
	for name, key := range plainVariables {
		value := lastValue(env, "PATRONI_"+name)
		if key == "restapi.allowlist" && value != "" {
			value, _ = listInVariable(value) // Patroni ignores an invalid list too
		}
		if value != "" {
			s.set(key, value)
		}
	}
	for _, store := range patroniStores {
		inEnv := storeSettingsIn(env, store)
		if len(inEnv) == 0 {
			continue // Patroni then ignores the store's USERNAME and PASSWORD too
		}
		for _, key := range []string{"username", "password"} {
			if value := lastValue(env, storeVariable(store, key)); value != "" {
				inEnv[key] = value
			}
		}
		for key, value := range inEnv {
			s.set(store+"."+key, value)
		}
	}
}

func (s patroniSettings) set(key, value string) {
	s[key] = value
	if section, _, nested := strings.Cut(key, "."); nested {
		s[section+"."] = ""
	}
}

func storeVariable(store, key string) string {
	return strings.ToUpper(fmt.Sprintf("PATRONI_%s_%s", store, key))
}

// storeSettingsIn returns the valid settings of a store in the environment, without its login. An empty
// variable counts.
func storeSettingsIn(env []string, store string) map[string]string {
	found := map[string]string{}
	if len(env) == 0 {
		return found
	}
	for _, key := range storeVariables {
		value, valid := lookup(env, storeVariable(store, key))
		switch {
		case !valid:
		case key == "hosts":
			value, valid = listInVariable(value)
		case key == "port" && value != "":
			_, err := strconv.Atoi(value)
			valid = err == nil
		case key == "use_proxies" || key == "verify" || key == "use_endpoints":
			valid = slices.Contains(booleans, strings.ToLower(value))
		}
		if valid {
			found[key] = value
		}
	}
	return found
}

var booleans = []string{"on", "true", "yes", "1", "off", "false", "no", "0"}

// listInVariable parses a YAML list whose brackets are optional.
func listInVariable(value string) (items string, valid bool) {
	isYAML := strings.HasPrefix(strings.TrimSpace(value), "-") || strings.Contains(value, "[")
	if !isYAML {
		value = "[" + value + "]"
	}
	parsed := patroniSettings{}
	err := parsed.mergeFile([]byte("list:\n " + strings.ReplaceAll(value, "\n", "\n ")))
	return parsed["list"], err == nil
}

package inventory

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/localfile"
)

// A Config is Ansible's configuration: an ansible.cfg, and the ANSIBLE_*
// variables of the environment, which win over it. The zero Config has no
// settings and ignores the environment.
type Config struct {
	// Path is the ansible.cfg in use; "" where there is none.
	Path string

	values      map[string]setting // by "section.key"
	env         map[string]string  // nil where the environment is not known
	envSettings bool               // its ANSIBLE_* variables apply
	chosen      bool               // by ANSIBLE_CONFIG or the working directory
	playbooks   string             // its directory, if that has the playbooks
	err         error              // why the file cannot be parsed
}

// A setting is one value of a Config.
type setting struct {
	value string
	at    place // a line of the file, or $NAME
}

// FindConfig reads the configuration that Ansible would use in an environment,
// given as os.Environ gives it. That is the first readable
// file of $ANSIBLE_CONFIG, ./ansible.cfg (unless everyone may write to the
// directory), ~/.ansible.cfg and /etc/ansible/ansible.cfg. A file that cannot be
// parsed is a finding of every inventory that is read with it.
func FindConfig(environ []string) *Config {
	c := &Config{env: map[string]string{}, envSettings: true}
	for _, pair := range environ {
		name, value, _ := strings.Cut(pair, "=")
		c.env[name] = value
	}
	var chosen []string
	if path := c.env["ANSIBLE_CONFIG"]; path != "" {
		if path = c.expand(path, "."); isDir(path) {
			path = filepath.Join(path, "ansible.cfg")
		}
		chosen = append(chosen, path)
	}
	if info, err := os.Stat("."); err == nil && info.Mode()&0o002 == 0 {
		chosen = append(chosen, absolute("ansible.cfg"))
	}
	for i, path := range append(chosen, c.expand("~/.ansible.cfg", "."), "/etc/ansible/ansible.cfg") {
		if content, err := readFile(path); err == nil {
			found := parseConfig(path, content)
			found.env, found.envSettings, found.chosen = c.env, true, i < len(chosen)
			found.playbooks = playbooksBeside(path)
			return found
		}
	}
	return c
}

var (
	configOption  = regexp.MustCompile(`^([^=:]+?)\s*[=:]\s*(.*)$`)
	configComment = regexp.MustCompile(`^\s*[#;].*|\s;.*`)
)

// parseConfig reads a file as Python's configparser does for Ansible.
func parseConfig(path string, content []byte) *Config {
	c := &Config{Path: path, values: map[string]setting{}}
	section, last, lastIndent := "", "", 0
	for i, raw := range strings.Split(strings.TrimPrefix(string(content), "\ufeff"), "\n") {
		line := strings.TrimSpace(configComment.ReplaceAllString(raw, ""))
		indent := len(raw) - len(strings.TrimLeft(raw, " \t"))
		option := configOption.FindStringSubmatch(line)
		switch end := strings.LastIndex(line, "]"); {
		case line == "":
		case last != "" && indent > lastIndent:
			c.values[last] = setting{strings.TrimSpace(c.values[last].value + "\n" + line), c.values[last].at}
		case line[0] == '[' && end > 1:
			section, last = line[1:end], ""
		case section == "" || option == nil:
			c.err = fmt.Errorf("line %d is neither a [section] nor a name = value inside a section", i+1)
			return c
		default:
			last, lastIndent = section+"."+strings.ToLower(option[1]), indent
			c.values[last] = setting{option[2], place{path, i + 1}}
		}
	}
	return c
}

// get looks a setting up by its names, the weakest first. A name with a dot is
// section.key of the file, any other a variable of the environment.
func (c *Config) get(names ...string) (setting, bool) {
	for _, name := range slices.Backward(names) {
		_, key, inFile := strings.Cut(name, ".")
		if !inFile {
			if value := c.env[name]; value != "" && c.envSettings {
				return setting{value, place{file: "$" + name}}, true
			}
			continue
		}
		s, ok := c.values[name]
		if !ok {
			s, ok = c.values["DEFAULT."+key]
		}
		if n := len(s.value); n >= 2 && s.value[0] == s.value[n-1] && (s.value[0] == '"' || s.value[0] == '\'') {
			s.value = s.value[1 : n-1]
		}
		if ok && s.value != "" {
			return s, true
		}
	}
	return setting{}, false
}

// list gives the items of a setting that is a list; nil where it is not set.
func (c *Config) list(names ...string) []string {
	s, _ := c.get(names...)
	return s.list()
}

func (s setting) list() []string {
	var items []string
	for item := range strings.SplitSeq(s.value, ",") {
		if item = strings.Trim(item, " \t\n\"'"); item != "" {
			items = append(items, item)
		}
	}
	return items
}

func (c *Config) enabled(names ...string) bool {
	s, _ := c.get(names...)
	on, _ := looseBool(s.value)
	return on
}

// path makes a path of a setting absolute. In a file it is relative to the file.
func (c *Config) path(s setting, path string) string {
	if s.at.line == 0 {
		return c.expand(path, ".")
	}
	return c.expand(path, filepath.Dir(s.at.file))
}

// expand resolves ~ and variables of the environment, and makes a path absolute.
func (c *Config) expand(path, dir string) string {
	path = os.Expand(path, func(name string) string {
		if value, ok := c.env[name]; ok {
			return value
		}
		return "$" + name
	})
	if home := c.env["HOME"]; home != "" && (path == "~" || strings.HasPrefix(path, "~/")) {
		path = home + path[1:]
	}
	if !filepath.IsAbs(path) {
		path = filepath.Join(dir, path)
	}
	return absolute(path)
}

func absolute(path string) string {
	if abs, err := filepath.Abs(path); err == nil {
		return abs
	}
	return path
}

// inventories are the sources that the configuration names, and whether the user
// chose them for this shell or directory.
func (c *Config) inventories() (paths []string, chosen bool) {
	s, ok := c.get("defaults.inventory", "ANSIBLE_INVENTORY")
	for _, item := range s.list() {
		paths = append(paths, c.path(s, item))
	}
	return paths, ok && (c.chosen || s.at.line == 0)
}

// Locate finds the inventory where the user has named none, as absolute paths.
// The first of these wins: what ANSIBLE_INVENTORY, $ANSIBLE_CONFIG or
// ./ansible.cfg names; ./pigsty.yml; ~/pigsty/pigsty.yml; what ~/.ansible.cfg or
// /etc/ansible/ansible.cfg names.
func (c *Config) Locate() ([]string, error) {
	if c.err != nil && c.chosen {
		return nil, fmt.Errorf("%s: %w", c.Path, c.err)
	}
	named, chosen := c.inventories()
	if chosen && len(named) > 0 {
		return named, nil
	}
	tried := []string{"pigsty.yml", c.expand("~/pigsty/pigsty.yml", ".")}
	for _, path := range tried {
		if localfile.Exists(path) {
			return []string{absolute(path)}, nil
		}
	}
	if len(named) > 0 {
		return named, nil
	}
	return nil, errors.New("no ansible.cfg names one, and there is neither " + strings.Join(tried, " nor "))
}

// connectionSettings are the settings that give a variable its default.
var connectionSettings = []struct {
	variable string
	names    []string
}{
	{"ansible_user", []string{"defaults.remote_user", "ANSIBLE_REMOTE_USER"}},
	{"ansible_port", []string{"defaults.remote_port", "ANSIBLE_REMOTE_PORT"}},
	{"ansible_private_key_file", []string{"defaults.private_key_file", "ANSIBLE_PRIVATE_KEY_FILE"}},
	{"ansible_connection", []string{"defaults.transport", "ANSIBLE_TRANSPORT"}},
	{"ansible_ssh_args", []string{"ssh_connection.ssh_args", "ANSIBLE_SSH_ARGS"}},
	{"ansible_ssh_common_args", []string{"ssh_connection.ssh_common_args", "ANSIBLE_SSH_COMMON_ARGS"}},
	{"ansible_ssh_extra_args", []string{"ssh_connection.ssh_extra_args", "ANSIBLE_SSH_EXTRA_ARGS"}},
	{"ansible_become_method", []string{"privilege_escalation.become_method", "ANSIBLE_BECOME_METHOD"}},
	{"ansible_become_user", []string{"privilege_escalation.become_user", "sudo_become_plugin.user", "ANSIBLE_BECOME_USER", "ANSIBLE_SUDO_USER"}},
	{"ansible_become_password", []string{"sudo_become_plugin.password", "ANSIBLE_BECOME_PASS", "ANSIBLE_SUDO_PASS"}},
}

// variables gives the connection settings as the weakest layer of variables.
func (c *Config) variables() layer {
	vars := layer{}
	set := func(name string, s setting) variable {
		vars[name] = variable{name: name, key: plainNode(name, s.at.line), value: taggedNode(finalTag, s.value, s.at.line), on: "all hosts", file: s.at.file}
		return vars[name]
	}
	for _, k := range connectionSettings {
		if s, ok := c.get(k.names...); ok {
			if k.variable == "ansible_private_key_file" {
				s.value = c.path(s, s.value)
			}
			set(k.variable, s)
		}
	}
	if s, ok := c.get("defaults.become_password_file", "ANSIBLE_BECOME_PASSWORD_FILE"); ok {
		path := c.path(s, s.value)
		content, err := readFile(path)
		if err == nil && isExecutable(path) {
			err = fmt.Errorf("%s is a program, which etcdrill does not run", path)
		}
		s.value = strings.TrimSpace(string(content))
		if x := set("ansible_become_password", s); err != nil {
			x.unresolved = &unresolved{why: "cannot be read: " + err.Error(), public: true}
			vars[x.name] = x
		}
	}
	return vars
}

// AsksBecomePassword reports whether become_ask_pass is set.
func (c *Config) AsksBecomePassword() bool {
	return c.enabled("privilege_escalation.become_ask_pass", "ANSIBLE_BECOME_ASK_PASS")
}

func (c *Config) asksVaultPassword() bool {
	return c.enabled("defaults.ask_vault_pass", "ANSIBLE_ASK_VAULT_PASS")
}

func (c *Config) hasVaultPassword() bool {
	_, ok := c.get("defaults.vault_password_file", "defaults.vault_identity_list", "ANSIBLE_VAULT_PASSWORD_FILE", "ANSIBLE_VAULT_IDENTITY_LIST")
	return ok
}

// mergesMaps reports whether a map is merged with the one that it overrides.
func (c *Config) mergesMaps() bool {
	s, _ := c.get("defaults.hash_behaviour", "ANSIBLE_HASH_BEHAVIOUR")
	return s.value == "merge"
}

// needsAnsible gives a setting with which only Ansible can say what the variables
// of a host are: another precedence, or other vars plugins.
func (c *Config) needsAnsible() (setting, bool) {
	if s, ok := c.get("defaults.precedence", "ANSIBLE_PRECEDENCE"); ok {
		return s, true
	}
	s, ok := c.get("defaults.vars_plugins_enabled", "ANSIBLE_VARS_ENABLED")
	return s, ok && strings.TrimPrefix(s.value, "ansible.builtin.") != "host_group_vars"
}

func (c *Config) yamlExtensions() []string {
	if list := c.list("defaults.yaml_valid_extensions", "ANSIBLE_YAML_FILENAME_EXT"); list != nil {
		return list
	}
	return []string{".yml", ".yaml", ".json"}
}

// ignoredExtensions are the endings of files that are skipped in an inventory
// directory, and whether they are Ansible's default.
func (c *Config) ignoredExtensions() (endings []string, byDefault bool) {
	if list := c.list("defaults.inventory_ignore_extensions", "inventory.ignore_extensions", "ANSIBLE_INVENTORY_IGNORE"); list != nil {
		return list, false
	}
	return []string{".pyc", ".pyo", ".swp", ".bak", "~", ".rpm", ".md", ".txt", ".rst", ".orig", ".cfg", ".retry"}, true
}

func (c *Config) ignoredPatterns() []string {
	return c.list("defaults.inventory_ignore_patterns", "inventory.ignore_patterns", "ANSIBLE_INVENTORY_IGNORE_REGEX")
}

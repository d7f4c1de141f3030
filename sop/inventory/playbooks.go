package inventory

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"

	"github.com/etcdrill/etcdrill/internal/localfile"
)

// playbookDir is the directory of the playbooks, whose group_vars and host_vars Ansible reads too:
// playbook_dir, or the directory of ansible.cfg if it has variables for the playbooks or is
// Pigsty's. It is "" where there is none.
func (c *Config) playbookDir() string {
	if s, ok := c.get("defaults.playbook_dir", "ANSIBLE_PLAYBOOK_DIR"); ok {
		return c.path(s, s.value)
	}
	return c.playbooks
}

// playbooksBeside returns the directory of an ansible.cfg if it is that of the playbooks.
func playbooksBeside(config string) string {
	dir := filepath.Dir(config)
	if localfile.Exists(filepath.Join(dir, "etcd.yml")) && isDir(filepath.Join(dir, "roles")) || hasVarsDirs(dir) && hasPlaybook(dir) {
		return dir
	}
	return ""
}

func hasVarsDirs(dir string) bool {
	return isDir(filepath.Join(dir, "group_vars")) || isDir(filepath.Join(dir, "host_vars"))
}

// aPlay matches the key that makes an item of a top-level list a play.
var aPlay = regexp.MustCompile(`(?m)^ {0,2}- +(hosts|(ansible\.builtin\.)?import_playbook):|^ {0,2}- +\w.*\n(\s*#.*\n|\s*\n|  +.*\n)*? {2,4}(hosts|(ansible\.builtin\.)?import_playbook):`)

func hasPlaybook(dir string) bool {
	entries, _ := os.ReadDir(dir) // Ansible could not read them either
	return slices.ContainsFunc(entries, func(e os.DirEntry) bool {
		if extension := filepath.Ext(e.Name()); extension != ".yml" && extension != ".yaml" {
			return false
		}
		content, _ := readFile(filepath.Join(dir, e.Name()))
		return aPlay.Match(content[:min(len(content), 64<<10)])
	})
}

// warnOfOtherVarsDirs names the group_vars and host_vars that Ansible may read, and that are not
// among dirs. Which of them count depends on the playbook and on the working directory.
func (l *loading) warnOfOtherVarsDirs(dirs []string) {
	if !l.config.envSettings {
		return
	}
	above := filepath.Dir(filepath.Dir(absolute(l.Path))) // as in PROJECT/inventory/hosts and PROJECT/inventories/prod/hosts
	candidates := []string{absolute("."), above, filepath.Dir(above)}
	if l.config.chosen {
		project := filepath.Dir(l.config.Path)
		candidates = append(candidates, project)
		entries, _ := os.ReadDir(project) // it has been read before
		for _, e := range entries {
			candidates = append(candidates, filepath.Join(project, e.Name()))
		}
	}
	for _, dir := range slices.Compact(slices.Sorted(slices.Values(candidates))) {
		read := slices.ContainsFunc(dirs, func(d string) bool { return absolute(d) == dir })
		if !read && hasVarsDirs(dir) && (hasPlaybook(dir) || l.config.chosen && dir == filepath.Dir(l.config.Path)) {
			l.warn(place{file: dir}, "its group_vars and host_vars are not read, although Ansible may use them; they could set etcd_safeguard",
				"set playbook_dir in ansible.cfg, or ANSIBLE_PLAYBOOK_DIR="+dir)
		}
	}
}

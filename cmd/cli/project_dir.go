package cli

import (
	"os"
	"path/filepath"

	"github.com/etcdrill/etcdrill/internal/localfile"
	"github.com/etcdrill/etcdrill/sop/command"
	"github.com/etcdrill/etcdrill/sop/target"
)

// enterProjectDir gives a command that was started in /, as systemd starts a service, the working directory in which
// people run it. Ansible's configuration is found there, and the relative paths of keys and of SSH's options start there.
func enterProjectDir(c command.Call) error {
	if here, _ := os.Getwd(); here != "/" || !target.Named(c.Target).ReadsInventory() || namesRelativeFile(c) {
		return nil
	}
	path, _ := inventoryPath() // the command reports the error
	if !filepath.IsAbs(path) {
		return nil
	}
	for dir := path; dir != "/"; dir = filepath.Dir(dir) {
		if localfile.Exists(filepath.Join(dir, "ansible.cfg")) {
			return os.Chdir(dir)
		}
	}
	return os.Chdir(filepath.Dir(path))
}

func namesRelativeFile(c command.Call) bool {
	args := target.Named(c.Target).Args
	if len(args) > 0 && args[0].Name == "FILE" && len(c.Args) > 0 && !filepath.IsAbs(c.Args[0]) {
		return true
	}
	for _, flag := range []string{"metrics", "snapshot"} {
		if c.Has(flag) && !filepath.IsAbs(c.Text(flag)) {
			return true
		}
	}
	return false
}

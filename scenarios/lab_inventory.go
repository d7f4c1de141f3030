package scenarios

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

// ForLab gives a user's inventory as a lab can follow it: what only production has is
// set aside under another name, so that all else stays as it was written. Etcds are the
// versions that the lab has. It also tells what was set aside, and why.
func ForLab(content []byte, g *inventory.Group, etcds ...string) (text []byte, left []string) {
	form := config.Form(cmp.Or(g.ConfForm, string(config.FormOf(g.Conf))))
	for _, x := range []struct {
		set   bool
		names []string
		why   string
	}{
		{g.Version != "" && !slices.Contains(etcds, g.Version), []string{"etcd_version"},
			g.Version + " is not what hosts of this lab have"},
		{g.Binary != config.BinaryPath, []string{"etcd_binary"},
			"hosts of a lab have etcd at " + config.BinaryPath},
		{g.BinaryFrom != "" || g.Package != "etcd" || g.PackageVersion != "", []string{"etcd_binary_from", "etcd_binary_sha256", "etcd_package", "etcd_package_version"},
			"a lab has packages of its own"},
		{g.ClientCert != "" || g.ClientKey != "" || g.ClientCA != "", []string{"etcd_client_cert", "etcd_client_key", "etcd_client_ca"},
			"a lab has a CA of its own, and production's key is for production"},
		{g.Scheme == "http", []string{"etcd_scheme"},
			"members of a lab speak TLS"},
		{form == config.Env, []string{"etcd_conf", "etcd_conf_form"},
			"a lab's package has no unit that reads such a file"},
	} {
		if x.set {
			content = setAside(content, x.names...)
			left = append(left, fmt.Sprintf("%s of the inventory: %s", strings.Join(x.names, ", "), x.why))
		}
	}
	return content, left
}

// setAside gives variables names that nobody reads, wherever they are set.
func setAside(content []byte, names ...string) []byte {
	key := regexp.MustCompile(`\b(` + strings.Join(names, "|") + `)(["']?[ \t]*:)`)
	return key.ReplaceAll(content, []byte("production_$1$2"))
}

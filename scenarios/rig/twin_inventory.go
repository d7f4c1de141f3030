package rig

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

// TwinInventory turns a user's inventory into that of a lab: one file with the resolved
// variables and without secrets (see inventory.Inventory.Twin), adapted by ForLab. Spares
// are hosts that may be added to the group. It also says what was set aside, and why.
func TwinInventory(ctx context.Context, inv *inventory.Inventory, group string, spares []string, etcds ...string) (text []byte, left []string, err error) {
	return twinInventory(ctx, inv, inv.Twin, group, spares, etcds)
}

// TwinInventoryForScripts is TwinInventory for a lab in which users' commands run. It also has
// the variables that only they use; see inventory.Inventory.TwinForScripts.
func TwinInventoryForScripts(ctx context.Context, inv *inventory.Inventory, group string, spares []string, etcds ...string) (text []byte, left []string, err error) {
	return twinInventory(ctx, inv, inv.TwinForScripts, group, spares, etcds)
}

func twinInventory(ctx context.Context, inv *inventory.Inventory, write func(context.Context, string, ...string) ([]byte, error), group string, spares, etcds []string) (text []byte, left []string, err error) {
	g, err := inv.Group(group)
	if err != nil {
		return nil, nil, err
	}
	if text, err = write(ctx, group, spares...); err != nil {
		return nil, nil, err
	}
	text, left = ForLab(text, g, etcds...)
	left = append(left, missingInTwin(inv, group, text)...)
	byAddress := renameHosts(text, AliasResolver(inv))
	if !bytes.Equal(byAddress, text) {
		left = append(left, "the inventory's aliases: the lab lists those hosts by their addresses")
	}
	return byAddress, left, nil
}

// renameHosts replaces the names of the hosts in a twin's YAML.
func renameHosts(text []byte, rename func(string) string) []byte {
	return yamlKey.ReplaceAllFunc(text, func(line []byte) []byte {
		name := bytes.Trim(line, " :")
		return bytes.Replace(line, name, []byte(rename(string(name))), 1)
	})
}

// yamlKey matches a key of a twin's YAML that may be a host.
var yamlKey = regexp.MustCompile(`(?m)^ +[A-Za-z][\w.-]*:`)

// AliasResolver returns a function that replaces an inventory's alias with its address, and
// leaves any other word as it is.
func AliasResolver(inv *inventory.Inventory) func(string) string {
	return func(word string) string {
		if inv == nil || !HostNamePattern.MatchString(word) {
			return word
		}
		h := inv.Host(word)
		if address, err := netip.ParseAddr(h.Addr); h.IP == "" && err == nil && address.IsGlobalUnicast() {
			return address.String() // ansible_host
		}
		return cmp.Or(h.IP, word)
	}
}

// missingInTwin lists the inventory problems that make a procedure refuse to run in production
// but not in the twin.
func missingInTwin(inv *inventory.Inventory, group string, text []byte) (missing []string) {
	twin, err := inventory.Parse("twin", text)
	if err != nil {
		return nil // the lab reports it
	}
	has := twin.Lint(group)
	for _, f := range inv.Lint(group) {
		if (f.Level == inventory.Fault || f.Clients) && !slices.ContainsFunc(has, func(o inventory.Finding) bool { return o.Text == f.Text }) {
			missing = append(missing, "an inventory problem that the twin may not have: "+f.String())
		}
	}
	return missing
}

// ForLab adapts a user's inventory to a lab. It renames the variables that apply only to
// production and leaves everything else as written, and returns what it renamed and why.
// Etcds are the versions that the lab has. It does not remove secrets: TwinInventory does.
func ForLab(content []byte, g *inventory.Group, etcds ...string) (text []byte, left []string) {
	form := config.Form(cmp.Or(g.ConfForm, string(config.FormOf(g.Conf))))
	for _, x := range []struct {
		set   bool
		names []string
		why   string
	}{
		{g.Version != "" && !slices.Contains(etcds, g.Version), []string{"etcd_version"},
			g.Version + " does not apply to the hosts of this lab"},
		{g.Binary != config.BinaryPath, []string{"etcd_binary"},
			"lab hosts have etcd at " + config.BinaryPath},
		{g.BinaryFrom != "" || g.Package != "etcd" || g.PackageVersion != "", []string{"etcd_binary_from", "etcd_binary_sha256", "etcd_package", "etcd_package_version"},
			"a lab uses its own packages"},
		{g.ClientCert != "" || g.ClientKey != "" || g.ClientCA != "", []string{"etcd_client_cert", "etcd_client_key", "etcd_client_ca"},
			"a lab uses its own CA, never production's key"},
		{g.CACertFrom != "", []string{"etcd_ca_cert_from", "etcd_ca_key_from"},
			"a lab uses its own CA, never production's key"},
		{g.Scheme == "http", []string{"etcd_scheme"},
			"lab members always use TLS"},
		{form == config.Env, []string{"etcd_conf", "etcd_conf_form"},
			"the lab's unit does not read such a file"},
	} {
		if x.set {
			content = DisableVariables(content, x.names...)
			left = append(left, fmt.Sprintf("%s of the inventory: %s", strings.Join(x.names, ", "), x.why))
		}
	}
	return content, left
}

// DisableVariables renames variables, wherever they are set, so that they are ignored.
func DisableVariables(content []byte, names ...string) []byte {
	key := regexp.MustCompile(`\b(` + strings.Join(names, "|") + `)(["']?[ \t]*:)`)
	return key.ReplaceAll(content, []byte("production_$1$2"))
}

// FoundingInventory returns the inventory with exactly the given members in the group.
func FoundingInventory(content []byte, group string, g *inventory.Group, members []string) ([]byte, error) {
	seq := g.NextSeq()
	var err error
	for _, m := range members {
		if _, ok := g.Host(m); ok {
			continue
		}
		if content, err = inventory.AddHost(content, group, m, seq); err != nil {
			return nil, fmt.Errorf("add member %s, which is not in the inventory, to the twin: %w", m, err)
		}
		seq++
	}
	for _, h := range g.Hosts {
		if slices.Contains(members, h.Name) {
			continue
		}
		if content, err = inventory.RemoveHost(content, group, h.Name); err != nil {
			return nil, fmt.Errorf("leave member %s out of the twin: %w", h.Name, err)
		}
	}
	return content, nil
}

// HostNamePattern matches a host name, but no IP address.
var HostNamePattern = regexp.MustCompile(`^[A-Za-z][A-Za-z0-9._-]*$`)

package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/etcdrill/etcdrill/lab/container"
	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/sop/command"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/output"
	"github.com/etcdrill/etcdrill/sop/output/describe"
	"github.com/etcdrill/etcdrill/sop/view"
)

// inventoryInit prints an inventory for the cluster of a host.
func (p Program) inventoryInit(ctx context.Context, c command.Call) error {
	user, name := "", c.Args[0]
	if before, after, hasUser := strings.CutLast(name, "@"); hasUser {
		user, name = before, after
	}
	inv, err := inventoryOfOne(name, user)
	if err != nil {
		return exitf(output.ExitUsage, "%q is not a host name or an IP address; put a port or other SSH options in ~/.ssh/config", name)
	}
	mark, err := labMark()
	if err != nil {
		return failed(err)
	}
	s := &session{Program: p, call: c}
	if mark != "" {
		err = s.readLabInventory(ctx)
	} else {
		err = s.useInventory(inv, "etcd")
	}
	if err == nil {
		err = s.connect(ctx, access{readOnly: true, root: !c.Has("sudo") || c.Bool("sudo")})
	}
	if err != nil {
		return failed(err)
	}
	defer s.close()
	unit := c.Text("unit")
	if unit != "" {
		unit = strings.TrimSuffix(unit, ".service") + ".service"
	}
	text, notes, err := describe.DraftInventory(ctx, s.site.Observer(), s.inv.Host(name), unit, s.caller())
	switch {
	case errors.Is(err, host.ErrSudoPassword):
		return infrastructure(fmt.Errorf("%w; add -askBecomePass, or -sudo=false to read only what your login can", err))
	case errors.Is(err, host.ErrUnreachable):
		return infrastructure(err)
	case err != nil:
		return failed(err)
	}
	if _, err := fmt.Fprint(p.Stdout, mark, text); err != nil {
		return failed(err)
	}
	dir := "this directory"
	if mark != "" {
		dir = filepath.Dir(s.inv.Path)
	}
	fmt.Fprintf(p.Stderr, "%sSave the inventory in %s.\n"+
		"Check that the group postgres_cluster has every Patroni host, also those that are stopped.\n"+
		"Then run: INVENTORY=FILE %sstatus\n", notes, dir, p.called())
	return nil
}

// readLabInventory needs only the ways to reach the hosts, so the inventory may lack a group of members.
func (s *session) readLabInventory(ctx context.Context) error {
	inv, err := s.loadAllGroups(ctx)
	if err != nil {
		return err
	}
	group, err := inv.Choose(os.Getenv(envCluster))
	if err != nil {
		group = "all"
	}
	return s.useInventory(inv, group)
}

// inventoryOfOne returns an inventory of one host, as if it were in the working directory.
func inventoryOfOne(name, user string) (*inventory.Inventory, error) {
	content, err := inventory.AddHost([]byte("etcd:\n  hosts:\n"), "etcd", name, 1)
	if err != nil {
		return nil, err
	}
	if user != "" {
		quoted, _ := json.Marshal(user) // a string can always be encoded
		content = fmt.Appendf(content, "  vars: { ansible_user: !unsafe %s }\n", quoted)
	}
	return inventory.Parse("inventory.yml", content)
}

// labMark returns the line that ties the user's inventory to a lab, or "" if there is no such
// inventory. A user who wanted a lab must not get production, so an INVENTORY that cannot be
// read is an error.
func labMark() (string, error) {
	path, _ := inventoryPath() // none is needed
	content, err := os.ReadFile(path)
	if _, set := os.LookupEnv(envInventory); set && len(content) == 0 && !errors.Is(err, syscall.EISDIR) {
		return "", fmt.Errorf("%w: INVENTORY names no file, or an empty one: unset it, or set it to the inventory of a lab", view.ErrInventory)
	}
	for line := range bytes.Lines(content) {
		_, isEmbedded := embedded.SocketOf(line)
		if _, isContainer := container.DirOf(line); isEmbedded || isContainer {
			return string(line), nil
		}
	}
	return "", nil
}

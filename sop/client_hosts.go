package sop

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"slices"

	"github.com/etcdrill/etcdrill/sop/inventory"
)

// A host that leaves the inventory with its member may still run Patroni. So the members' hosts
// that have clients are recorded, and remain client hosts until those clients are gone.

// A clientHost records how to log in to a host, and its etcd_client_files. It has no password.
type clientHost struct {
	Name       string            `json:"name"`
	Addr       string            `json:"address"`
	User       string            `json:"user,omitempty"`
	Port       int               `json:"port,omitempty"`
	Key        string            `json:"key_file,omitempty"`
	Connection string            `json:"connection"`
	Become     bool              `json:"become"`
	BecomeUser string            `json:"become_user,omitempty"`
	SSHArgs    map[string]string `json:"ssh_args,omitempty"` // by variable; "" stands for a member's value
	Files      []string          `json:"files,omitempty"`

	file string // where the record is
}

func (s *Site) clientHostsDir() string { return filepath.Join(s.State, "client-hosts."+s.Group) }

func (s *Site) clientHosts() (all []clientHost) {
	for _, file := range inside(s.clientHostsDir(), "*.json") {
		c := clientHost{file: file}
		if b, err := os.ReadFile(file); err == nil && json.Unmarshal(b, &c) == nil && validHost(c.Name) == nil {
			all = append(all, c)
		}
	}
	return all
}

// recordClientHosts updates the records of the reachable hosts.
func (s *Site) recordClientHosts(v View) error {
	for _, h := range v.Hosts {
		if !h.Reachable() {
			continue
		}
		file := filepath.Join(s.clientHostsDir(), url.PathEscape(h.Name)+".json")
		if describedByInventory(v, h.Name) || !slices.ContainsFunc(foundFiles(h), func(a Refresh) bool { return usesCluster(v, a) }) {
			if err := os.Remove(file); err != nil && !errors.Is(err, fs.ErrNotExist) {
				return err
			}
			continue
		}
		spec, inGroup := v.Wanted.Host(h.Name)
		if !inGroup {
			continue
		}
		c := clientHost{Name: h.Name, Addr: spec.Addr, User: spec.SSHUser, Port: spec.SSHPort, Key: spec.SSHKey, Connection: spec.Connection,
			Become: spec.Become, BecomeUser: spec.BecomeUser, SSHArgs: map[string]string{}, Files: v.Wanted.ClientFiles[h.Name]}
		for _, name := range []string{"ansible_ssh_args", "ansible_ssh_common_args", "ansible_ssh_extra_args"} {
			if args, ok := spec.Vars[name].(string); ok && args != "" {
				if !bytes.Contains(v.Inventory.Content, []byte(args)) {
					args = "" // it may come from a vault
				}
				c.SSHArgs[name] = args
			}
		}
		b, err := json.MarshalIndent(c, "", "  ")
		if err = cmp.Or(err, os.MkdirAll(filepath.Dir(file), 0o700), s.noteIn(file, b)); err != nil {
			return err
		}
	}
	return nil
}

// formerHosts returns the recorded hosts that the inventory no longer has as members or clients.
func formerHosts(v View) []clientHost {
	return slices.DeleteFunc(slices.Clone(v.Admin.clientHosts), func(c clientHost) bool {
		_, member := v.Wanted.Host(c.Name)
		return member || v.Inventory.loaded.group.IsClient(c.Name)
	})
}

func isFormerHost(v View, name string) bool {
	return slices.ContainsFunc(formerHosts(v), func(c clientHost) bool { return c.Name == name })
}

// withFormerHosts returns the inventory's group with the former hosts added as clients.
func withFormerHosts(v View) inventory.Group {
	g := v.Wanted
	for _, c := range formerHosts(v) {
		spec := v.Inventory.loaded.inv.Host(c.Name)
		if spec.Line == 0 { // it is in no other group either
			spec.Addr, spec.SSHUser, spec.SSHPort, spec.SSHKey = c.Addr, c.User, c.Port, c.Key
			spec.Connection, spec.Become, spec.BecomeUser = c.Connection, c.Become, c.BecomeUser
			for name, args := range c.SSHArgs {
				if args == "" && len(g.Hosts) > 0 {
					args, _ = g.Hosts[0].Vars[name].(string)
					spec.Secrets = slices.Concat(spec.Secrets, g.Hosts[0].Secrets)
				}
				spec.Vars = kept(spec.Vars, map[string]any{name: args})
			}
		}
		g.Others, g.ClientFiles = append(slices.Clip(g.Others), spec), kept(g.ClientFiles, map[string][]string{c.Name: c.Files})
	}
	return g
}

// formerHostsUnreachable describes the former hosts that cannot be reached. They do not stop a
// procedure, because a removed member's host is often gone for good.
func formerHostsUnreachable(v View) (all []string) {
	for _, c := range formerHosts(v) {
		if !v.hostView(c.Name).Reachable() {
			all = append(all, fmt.Sprintf("%s has left the inventory and cannot be reached, so the endpoint lists of its clients are not updated; "+
				"run reloadConfig when it is back, or delete %s if it is permanently gone", c.Name, c.file))
		}
	}
	return all
}

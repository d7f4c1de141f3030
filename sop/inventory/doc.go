// Package inventory reads, checks and edits the inventory of an etcd cluster.
//
// The inventory is the user's own Ansible inventory, usually Pigsty's: a group with a host for
// every member, each with its etcd_seq, and variables on hosts, on groups and on all. It
// describes the desired state, not the actual one.
//
//	v, err := inventory.Read("pigsty.yml")
//	name, err := v.Choose("")        // the group: etcd, or the only one there is
//	for _, f := range v.Lint(name) { // everything that is wrong, at once
//		fmt.Println(f)
//	}
//	g, err := v.Group(name)          // values as Ansible would resolve them
//
// Only an inventory of which no source can be read is an error. Every other defect is a
// Finding, and Group still returns a result, so that a cluster can be inspected and repaired
// despite errors in the inventory. If a variable that protects data cannot be resolved, the
// data counts as protected.
//
// # Values
//
// Sources, precedence and types are Ansible's: see docs/operating/inventory.md. A Loader reads files,
// directories, group_vars, host_vars and ansible.cfg, and resolves plain references in
// templates. It leaves vault, dynamic inventories and the rest of Jinja to the user's Ansible.
// What stays unknown is a Finding with Unresolved set, if etcdrill uses it.
//
// # Edits
//
// AddHost and RemoveHost take bytes and return bytes, and change the one host: indentation,
// comments, flow or block style, line ends and a missing last newline stay. Each edit reads
// its own result again and compares it with what was there; where anything but that host would
// differ, it fails with ErrByHand, says at which line, and changes nothing. Write puts the
// result in place, and only if the file has not changed since it was read. Inventory.Add and
// Inventory.Remove do the same for an inventory of several files.
//
// Variables lists all known variables, and Reference prints it.
package inventory

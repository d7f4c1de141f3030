package safeguard

import "slices"

// Show returns a command that shows the problem, for a refusal that a Plan method returns. A
// Safeguard has its command in its Show field.
func Show(name string) string { return shows[name] }

var shows = map[string]string{
	"ca-rotation":     "ls -R files/pki/ca",
	"consent":         "the same command with -plan -sudo",
	"etcd_clean":      "systemctl status etcd; ls -A DATA",
	"etcd_safeguard":  "systemctl status etcd; ls -A DATA",
	"heir":            "etcdctl endpoint status --cluster -w table",
	"inventory-sound": "status",
	"enough-hosts":    "etcdctl member list",
	"known-host":      "etcdctl member list",
	"known-reference": "status",
	"new-hosts":       "etcdctl member list",
	"known-version":   "etcdctl endpoint status --cluster -w table",
	"not-newer":       "etcdctl endpoint status --cluster -w table",
	"not-older":       "etcdctl endpoint status --cluster -w table",
	"one-minor":       "etcdctl endpoint status --cluster -w table",
	"patch-level":     "etcdctl endpoint status --cluster -w table",
	"no-member":       "etcdctl member list",
	"no-member-yet":   "etcdctl member list",
	"not-after":       "date",
	"quorum":          "etcdctl endpoint health --cluster",
	"valid-host":      "etcdctl member list",
	"valid-hosts":     "etcdctl member list",
	"valid-version":   "etcdctl endpoint status --cluster -w table",
	"voters-answer":   "etcdctl endpoint status --cluster -w table",
}

// Lasting reports whether a safeguard refuses a command for its own arguments. No repair makes
// the same command work.
func Lasting(name string) bool { return slices.Contains(lasting, name) }

var lasting = []string{"valid-host", "valid-hosts", "valid-version", "known-host", "known-reference", "known-version", "no-member-yet", "no-overwriting",
	"not-newer", "not-older", "one-minor", "etcd_clean", "etcd_safeguard", "host-lost", "snapshot-sound", "past-revision", "new-hosts"}

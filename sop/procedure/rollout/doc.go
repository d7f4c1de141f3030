// Package rollout has the procedure reloadConfig, which brings the inventory's endpoints, settings, ports and
// directories to the hosts.
package rollout

package rig

import "fmt"

// BuiltInInventory is the inventory of the drill, and the default inventory of a lab.
const BuiltInInventory = `all:
  children:
    etcd:
      hosts:
        10.10.10.10: { etcd_seq: 1 }
        10.10.10.11: { etcd_seq: 2 }
        10.10.10.12: { etcd_seq: 3 }
      vars:
        etcd_cluster: etcd
`

// BuiltIn returns the built-in inventory, and the spare hosts that its lab has for new
// members.
func BuiltIn() (inventory []byte, spares []string) {
	return []byte(BuiltInInventory), []string{"10.10.10.13", "10.10.10.14", "10.10.10.15"}
}

// The addresses of the built-in inventory.
const (
	InfraHost     = "10.10.10.9"
	firstHostByte = 10
)

// BuiltInHost returns the address of the i-th host of a built-in inventory, counted from 0.
func BuiltInHost(i int) string { return fmt.Sprintf("10.10.10.%d", firstHostByte+i) }

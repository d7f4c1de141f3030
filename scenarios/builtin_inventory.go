package scenarios

// builtIn is the inventory of the drill, and the default inventory of a lab.
const builtIn = `all:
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
	return []byte(builtIn), []string{"10.10.10.13", "10.10.10.14", "10.10.10.15"}
}

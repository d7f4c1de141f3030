// Package fake has what the tests of the layers share: fake hosts, etcd, Patroni and vip-manager
// in a World that runs under a fake clock, and a Rig that runs procedures on them.
//
// Only tests may import it. It imports the layers, so their tests are external test packages.
// Keep them so: with a test file inside a layer, go test compiles every layer above it again.
package fake

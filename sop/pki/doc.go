// Package pki manages a cluster's CA and certificates. They are stored beside the
// inventory, in Pigsty's layout:
//
//	files/pki/ca/ca.key, ca.crt       the CA
//	files/pki/etcd/NAME.key, NAME.crt one pair for each member
//	files/pki/csr/NAME.csr            its signing request
//
// A member uses one certificate as a server for clients and peers, and as a client
// of its peers. Its host has a copy of the pair.
//
//	ca, err := pki.DirAt(dir).Load()
//	pair, err := ca.Issue(rand.Reader, now, pki.Leaf{Name: "etcd-1", Host: "10.10.10.10"})
//	err = pki.DirAt(dir).SavePair("etcd-1", pair)
//
// Creating a second CA because the first is missing would lock the members out of
// each other. So NewCA is only for empty hosts, and Save never overwrites a CA.
//
// A CA is replaced in three phases, which the code calls strides: trust the new
// CA, sign with it, and retire the old one. See rotation.go.
//
// Private keys are stored in files of mode 0600. No error or String method of
// this package contains one.
package pki

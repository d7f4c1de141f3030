// Package textfmt formats text for people: counts, sizes, wrapped lines, and sentences that are said once.
// It also has the few functions on strings that several layers share.
//
// It has only pure functions, and knows nothing of etcd, hosts or plans.
package textfmt

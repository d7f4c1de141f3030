// Package textfmt formats text for people: counts, sizes, and lines that are wrapped at 80 columns.
// It also has the few functions on strings that several layers share.
//
// It has only pure functions, and knows nothing of etcd, hosts or plans.
package textfmt

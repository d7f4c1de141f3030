// Package clientadvice finds out why a Patroni or a vip-manager does not work with etcd, and in which order to repair that
// without changing the primary. The rules of package diagnose turn its results into diagnoses.
package clientadvice

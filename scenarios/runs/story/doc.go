// Package story runs a series of procedures on the etcd of a small site, while PostgreSQL under
// Patroni takes writes through its virtual IP.
//
// The tales are in story.go. They need the container lab, and inject no faults.
package story

// Package datadir reads the files of an etcd member: its write-ahead log (WAL), its backend
// database, and snapshots of that database.
//
// Any of them may be damaged, so the readers check what they read and return an error where
// etcd's own would panic. They need only the content of files, and run on the admin host.
// Identify and ReadLog read a WAL, ReadBackend reads a database, and OpenBackup and
// TrailerCheck handle the forms in which a database is backed up.
package datadir

// Package datadir reads and writes the files of an etcd member: its write-ahead log (WAL), its backend
// database, and snapshots of that database.
//
// Any of them may be damaged, so the readers check what they read and return an error where
// etcd's own would panic. They need only the content of files, and run on the admin host.
// Identify and ReadLog read a WAL, ReadBackend reads a database, and OpenBackup and
// TrailerCheck handle the forms in which a database is backed up.
//
// Four functions change files on the machine that they run on. EditKeys and ReplaceAuth edit a snapshot in
// place, and WriteEmptySnapshot replaces one. RaiseRaftIndex rewrites the database, the WAL and the
// raft snapshot of a data directory that etcdutl has just restored. WriteSnapshot and TailOf only
// produce bytes, which the caller stores.
package datadir

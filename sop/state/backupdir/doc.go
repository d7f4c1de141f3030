// Package backupdir keeps a directory of backups: it names them, finds the newest, and deletes the old ones.
//
// The directory may also have other clusters' backups and anybody's files. A file counts as a backup only if its
// name, its record and its content agree. The clock decides nothing: each record has a sequence number.
//
// The package does not take snapshots, and does not connect to a host or to etcd.
package backupdir

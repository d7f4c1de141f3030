// Package pgdata reads the state of a PostgreSQL instance from its data directory. It runs none of
// PostgreSQL's programs, and does no I/O: it says which files it needs, and interprets them.
//
// A recovery needs it for the instances whose Patroni does not answer. The control file shows the
// role and the timeline, but not where the WAL ends: only a running instance reports that.
package pgdata

// Package pgdata reads the state of a PostgreSQL instance from its data directory. It runs none of
// PostgreSQL's programs, and does no I/O: it says which files it needs, and interprets them.
package pgdata

// Package activity answers one question: what is this PostgreSQL instance doing?
//
// No single source knows. Patroni reports "stopped" while pg_rewind runs, postmaster.pid says "ready" on a
// replica too, and the leader key outlives the primary. Classify weighs all of them, and every caller uses its
// result. Three rules follow from that result:
//
//   - Only an instance that accepts writes, or may, counts as a primary: see State.Writes.
//   - Nothing stops a Patroni whose activity ends by itself, unless it says what that destroys: see
//     State.EndsByItself and State.LostByStop.
//   - Unknown is never good news: an Unknown instance may accept writes, and is not down.
//
// The package does no I/O. It says which script to run on a host, and interprets the output.
package activity

// Package quorum finds the periods in which a cluster had no quorum, and decides whether the
// command under test caused them. It is a pure function of a Timeline.
//
// An outage needs two kinds of evidence: no request succeeded, and a majority of the voters
// could not vote. So an election or a busy machine, which only delays requests, is no outage.
// A partition leaves all members running. It counts once the members have reported for several
// election timeouts that they have no leader.
//
// A procedure's journal says when it last checked the cluster. For a script, Scripts derives that from
// the order of its calls, so that the result does not depend on the machine's speed.
package quorum

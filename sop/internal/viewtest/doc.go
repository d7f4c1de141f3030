// Package viewtest builds a View as a plain value, for the table tests of code that only reads one.
// A row begins with a healthy cluster and says what has happened to it:
//
//	viewtest.New().Stop(A, B).Wipe(B).View()
//
// The member list, the quorum and the leader then follow from who answers. A safeguard must also judge
// observations in which they do not, as during an election. For those, a row edits the finished View:
//
//	viewtest.Voters(3, Silent(A), UpFor(time.Second, C))
//
// Nothing runs and no time passes. Package fake has the cluster on which procedures run.
package viewtest

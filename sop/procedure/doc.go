// Package procedure has what the built-in procedures share: stages, steps, safeguards and hints. The procedures are in
// its folders, by subject, each in the file of its name, such as membership/add_member.go. Further files of a
// procedure begin with the same word. The tests of all procedures are here, because most of them run several.
//
// A procedure turns a View into a Plan, from the steps of package step and the safeguards of
// package guard. Its Plan method reads nothing but the View and changes nothing. It must not
// import package engine, which runs the plan, or package observe. What lower layers may know about a procedure is in
// its traits; see traits.go. Removal, ResumeCreate and InterruptedMove choose a procedure before it
// is planned, from the history of earlier runs.
package procedure

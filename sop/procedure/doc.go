// Package procedure has the built-in procedures, each in the file of its name, such as
// add_member.go. Further files of a procedure begin with the same word. What all procedures share
// is in stages.go, steps.go, safeguards.go, refusals.go, hints.go and hosts.go.
//
// A procedure turns a View into a Plan, from the steps of package step and the safeguards of
// package guard. Its Plan method reads nothing but the View and changes nothing. It must not
// import package engine, which runs the plan, or package observe. What lower layers may know about a procedure is in
// its traits; see traits.go. Removal, ResumeCreate and InterruptedMove choose a procedure before it
// is planned, from the history of earlier runs.
package procedure

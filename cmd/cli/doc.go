// Package cli carries out etcdrill's targets. It connects the procedures to an
// inventory, to hosts and labs, and to the terminal. It is the only package that
// reads the command line and the environment.
//
// Main is the whole etcdrill program. A magefile calls Init first, and then Mage from each
// of its targets. Another front end calls Init, and then Program.Run for each call that
// command.ReadTyped finds on the command line. [Register] adds procedures of your own.
//
// Targets and flags are declared in package command. The files here are:
//
//	main.go         Main and Init: from the command line to the calls
//	imported.go     targets that a user's own magefile imports
//	mage_lines.go   which command lines of such a magefile are for etcdrill
//	custom*.go      Register: a user's own procedures as targets
//	help.go         help, version and completion
//	program.go      Run, and the table from target to function
//	exit.go         exit statuses
//	procedures.go   the targets that are procedures, and the access that they need
//	perform.go      running a procedure, or showing its plan
//	capture.go      capture
//	rehearse.go     -rehearse, and the drill
//	inventory*.go   finding and reading the inventory, inventory:check and inventory:init
//	session.go      the connections of one call
//	progress.go     the live list, plain lines or JSON during a run
//	prompt.go       passwords and progress on the terminal
//	hooks.go        test hooks, which work in labs only
//	query.go        status, alarm:list, clientEnv and sudoers
//	lab*.go         the lab: targets, and running a call inside a lab
//	etcdctl.go      this binary as the etcdctl of labs
//	scenario.go     the scenario: targets and bench
//	develop.go      test, lint and check
package cli

// Package cli carries out etcdrill's targets. It connects the procedures to an
// inventory, to hosts and labs, and to the terminal. It is the only package that
// reads the command line and the environment.
//
// A front end calls Init first, and then Program.Run for each call on the command
// line. The magefile is one such front end; another one needs no more than this:
//
//	cli.Init()
//	calls, _ := command.Parse(os.Args[1:], command.Targets()) // Init has checked it
//	for _, c := range calls {
//		if err := cli.Current().Run(ctx, c); err != nil {
//			fmt.Fprintln(os.Stderr, "Error:", err)
//			os.Exit(cli.ExitStatus(err))
//		}
//	}
//
// Targets and flags are declared in package command. The files here are:
//
//	program.go      Init, Run, and the table from target to function
//	exit.go         exit statuses
//	procedures.go   the table from target to sop.Procedure
//	perform.go      running a procedure, or showing its plan
//	rehearse.go     -rehearse, and the drill
//	inventory.go    finding and reading the inventory, and inventory:check
//	session.go      the connections of one call
//	progress.go     the live list, plain lines or JSON during a run
//	prompt.go       passwords and progress on the terminal
//	hooks.go        test hooks, which work in labs only
//	query.go        status, alarm:list, clientEnv and sudoers
//	lab*.go         the lab: targets, and running a call inside a lab
//	scenario.go     the scenario: targets and bench
//	develop.go      test, lint and check
package cli

//go:generate go run ../internal/magegen ../../magefile.go

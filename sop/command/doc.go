// Package command lists the targets and their flags, and reads a whole command
// line before any of it runs.
//
// ReadTyped is the parser of both the etcdrill program and the magefile:
//
//	request, err := command.ReadTyped(os.Args[1:], target.All())
//
// It accepts the usual spellings: add-member for addMember, --plan and --dry-run for
// -plan, "--reason TEXT" for -reason=TEXT, and flags before arguments. It refuses a line
// that could be read in two ways, such as "createCluster -clean false".
//
// Mage knows only one spelling, and starts a target before it has read the rest of the
// line. So Read also returns the line in that canonical form: the target, its arguments,
// then its flags as -name=value. Mage, advice and processes in labs get that form.
//
// Read is the same parser without -i, for the steps of runbooks and scenarios.
//
// The flag and pflag packages do not fit. The first stops at the first argument, the second
// reads -plan as four short flags, and both read "-clean false" as -clean=true.
//
// The targets are declared in sop/target.
package command

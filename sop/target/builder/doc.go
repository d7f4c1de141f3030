// Package builder turns a call of a target into its procedure. The front end uses it for real runs,
// and package predict for the calls that etcdrill advises, so both get the same procedure.
//
// It changes nothing, and never plans or runs a procedure.
package builder

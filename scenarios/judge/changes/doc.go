// Package changes compares a cluster before and after a command. It lists every difference, and
// marks those that are harmful unless they are intended.
//
// A State holds hashes of values and files, so that no change shows a secret. Compare is a pure
// function of two states and of what the scenario declares.
package changes

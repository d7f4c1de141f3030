// Package changes compares a cluster before and after a command. It lists every difference, and
// marks those that are harmful unless they are intended.
package changes

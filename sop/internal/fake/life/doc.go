// Package life has only tests. A seed draws a site and its life: procedures, edits of the inventory, backups,
// damage and killed runs. After each command, the laws are checked. Each has a file:
//
//	data        no acknowledged key or row is lost without consent, and a sound backup remains
//	access      no stranger is let in, no replaced password works, and each client keeps working
//	ownership   nothing has changed but what the command is for
//	agreement   after a success, status and apply find only what the run has announced
//	prediction  the run did what its dry run said
//	advice      each printed command is accepted, and following them ends in health
//
// The laws know what happened from the fakes. They must not ask the product.
package life

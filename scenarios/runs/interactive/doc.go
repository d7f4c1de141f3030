// Package interactive works on a lab that lab:up has created, and that outlives this process.
//
// It serves lab:shell, lab:exec, lab:fault, lab:heal and lab:logs, and installs a layout, a twin
// or PostgreSQL in a new lab.
//
// It refuses an inventory that is not a lab's. It runs no load and no check, and removes no lab.
package interactive

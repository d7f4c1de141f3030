// Package membership has the procedures that add, remove, replace, migrate and repair members. Read add_member.go first.
package membership

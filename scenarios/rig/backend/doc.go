// Package backend puts the kinds of lab behind one interface, Lab, so that the
// executor does not know which one it runs on.
//
// Embedded is an embedded lab, with or without namespaces. Container is a container lab. Each
// also implements those interfaces of package fault that its kind supports.
package backend

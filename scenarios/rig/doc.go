// Package rig starts a lab for an inventory, and gives access to it.
//
// A Rig runs etcdrill (command.go) and users' shell commands (shell*.go), connects to members
// (connect.go, members.go), and knows where each layout has its files (paths.go). After a script has begun, it
// derives each connection from the running member (member_*.go), and tries the site's own clients with what
// their files say (site_client*.go). A Twin describes
// the cluster that a lab starts with; twin_capture.go builds one from a capture. A Stand is a
// container lab that is reset between runs.
//
// It reports what a lab does, and judges nothing. It knows no scenario, and no expected members.
package rig

// Package logins decides who may connect to a cluster that is created, rebuilt or restored.
//
// A recovery brings back keys, and leaves the access to them as it was before the disaster:
//
//   - The users and roles come from the newest copy of the cluster that can be read.
//   - That copy also says whether authentication is on. If it may be outdated, other signs count too.
//   - Root and the known clients keep the passwords that they use now.
//
// Decide is that decision. Its result is written into the members' data before their first start, so the
// new cluster never serves a client that the former one rejected. The package does no I/O.
package logins

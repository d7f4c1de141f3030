// Package maintenance has the procedures that keep the members and their settings: restart, stopMember, startMember,
// moveLeader, upgrade, compact, defrag and alarm:disarm.
package maintenance

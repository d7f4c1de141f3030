// Package starvation measures the lab's own scheduling delay, so that a busy machine is not taken
// for a broken cluster.
//
// A Meter sets a short timer again and again. If it wakes up late, the machine did not run the
// lab for that time, and probably did not run the members either. The checks use the result in
// three ways: they give each request more time, they wait longer for a condition, and they report
// a limit that was missed because of the delay as unknown.
//
// It knows nothing about etcd, and judges nothing.
package starvation

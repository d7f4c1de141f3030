// Package predict says whether a call of etcdrill would be refused, so that advice never offers a
// command that is bound to fail. It builds the call's procedure, plans it on a View, and checks its safeguards.
//
// It reads only the View, and runs nothing. What a prediction assumes is an argument: the names of the
// safeguards that are taken to hold.
package predict

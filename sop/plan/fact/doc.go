// Package fact names what a check reads beyond the members' answers, which every observation has.
// Safeguards and steps declare their facts, and the engine observes the union of them.
//
// The package only describes observations. It makes none.
package fact

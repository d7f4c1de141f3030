// Package wording formats the text of messages and reports: counts, shortened and folded lines,
// and suggestions for a misspelled name.
//
// It has only pure functions on strings, and knows nothing of labs or scenarios.
package wording

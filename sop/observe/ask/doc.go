// Package ask builds the questions that an observation sends to a host, and the scripts of its trials.
// It sends nothing: package observe does that.
package ask

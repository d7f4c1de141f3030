// Package suites holds the files of the built-in scenarios: a folder for each suite, and a file for each subject.
package suites

import "embed"

// Files are the scenario files, such as learner/leader-fails.yml.
//
//go:embed */*.yml
var Files embed.FS

// ClientFaults is the file of the suite that tests a user's own client.
//
//go:embed client-faults.yml
var ClientFaults []byte

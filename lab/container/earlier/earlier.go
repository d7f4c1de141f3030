// Package earlier prevents testcontainers-go from listing all processes of the machine at
// every program start.
//
// testcontainers-go builds that list before main, to name its test session. Labs and runs
// consist of many processes of one program, and each list takes longer as their number grows.
// etcdrill needs no session name, because it groups resources by its own labels.
//
// Among the packages whose imports are initialized, Go initializes the first by import path
// next (Go specification, "Program initialization"). This package imports only os, so it is
// initialized in time regardless of which package imports it.
package earlier

import "os"

// variable tells gopsutil, which builds the list, where to find processes.
const variable = "HOST_PROC"

func init() {
	if _, set := os.LookupEnv(variable); !set {
		_ = os.Setenv(variable, os.DevNull) // not a directory, so listing fails
	}
}

// Over restores the environment. Call it from the init function of a package that imports
// testcontainers-go, which runs after the list would have been built.
func Over() {
	if os.Getenv(variable) == os.DevNull {
		_ = os.Unsetenv(variable)
	}
}

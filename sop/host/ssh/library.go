package ssh

import (
	_ "embed" // for the scripts
	"fmt"
)

var (
	//go:embed prelude.sh
	preludeScript string
	//go:embed look.sh
	lookScript string
	//go:embed act.sh
	actScript string
	//go:embed serve.sh
	serveScript string
)

// library returns the shell functions that the scripts of a session call.
func library(uid int, config Config) string {
	functions := fmt.Sprintf("session_uid=%d timeout_factor=%d\n", uid, config.TimeoutFactor) + preludeScript + lookScript
	if config.ReadOnly {
		return functions
	}
	return functions + actScript
}

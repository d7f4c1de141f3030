//go:build !linux

package machine

import "os"

func noReadAhead(*os.File) {}

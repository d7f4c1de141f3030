//go:build !linux

package hosttools

import "time"

func identify(string) (id string, born time.Time) { return "", time.Time{} }

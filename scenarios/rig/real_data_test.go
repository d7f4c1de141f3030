package rig

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/scenarios/rig/twin"
	"github.com/etcdrill/etcdrill/sop/capture"
)

func TestRealDataStaysOutOfALabThatOthersCanRead(t *testing.T) {
	const tls, plain = "https://10.10.10.10:2379", "http://10.10.10.10:2379"
	for name, c := range map[string]struct {
		installation capture.Installation
		kind         string
		isRefused    bool
	}{
		"no TLS":                  {capture.Installation{ClientURL: plain}, LoopbackLab, true},
		"no TLS, with namespaces": {capture.Installation{ClientURL: plain}, EmbeddedLab, false},
		"client certificates":     {capture.Installation{ClientURL: tls}, LoopbackLab, false},
		"TLS without them":        {capture.Installation{ClientURL: tls, NoClientCA: true}, LoopbackLab, true},
		"a second port without TLS": {capture.Installation{ClientURL: tls,
			Settings: capture.Settings{"listen-client-urls": tls + ",http://127.0.0.1:2379"}}, LoopbackLab, true},
	} {
		site := capture.Capture{Hosts: []capture.Host{{Installation: &c.installation}}}
		err := (&Twin{Captured: &CapturedTwin{Twin: &twin.Twin{Capture: site}}}).CheckMayHaveRealData(c.kind)
		require.Equal(t, c.isRefused, errors.Is(err, ErrLab), name)
	}
}

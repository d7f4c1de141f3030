package ssh

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestConnectingAfterAFailure(t *testing.T) {
	const slowHandshake = 5 * time.Second
	errEarlier := errors.New("the earlier attempt has failed")
	type ending struct {
		err  error
		took time.Duration
	}
	refused, timedOut, connected := ending{errEarlier, 20 * time.Millisecond}, ending{errEarlier, handshake}, ending{nil, slowHandshake}
	for name, c := range map[string]struct {
		earlier []ending
		idle    time.Duration // since the last of those
		waits   time.Duration
		err     error
	}{
		"sshd was not running yet":   {[]ending{refused}, 0, slowHandshake, nil},
		"the host did not answer":    {[]ending{timedOut}, 2 * retryWait, retryWait, errEarlier},
		"it has only just timed out": {[]ending{timedOut}, 0, 0, errEarlier},
		"the host has booted since":  {[]ending{timedOut, refused}, 0, slowHandshake, nil},
		"a slow connection was lost": {[]ending{timedOut, connected}, 0, slowHandshake, nil},
	} {
		synctest.Test(t, func(t *testing.T) {
			l := newLink(nil, Spec{}, "")
			start := func(e ending) *attempt {
				a := &attempt{done: make(chan struct{})}
				go l.try(a, func(*attempt) {
					<-time.After(e.took)
					a.err = e.err
				})
				return a
			}
			for _, e := range c.earlier {
				<-start(e).done
			}
			<-time.After(c.idle)
			l.attempt = start(connected)
			defer func() { <-l.attempt.done }()

			began := time.Now()
			_, err := l.connect(t.Context())
			require.ErrorIs(t, err, c.err, name)
			require.Equal(t, c.waits, time.Since(began), name)
		})
	}
}

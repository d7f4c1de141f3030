package ssh

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestAStepOfTheClockIsNoChangedFile(t *testing.T) {
	const hour, day = time.Hour, 24 * time.Hour
	start := time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)
	for name, row := range map[string]struct {
		written   time.Duration // the file's stamp, from that of the start
		age, step time.Duration // of the process; of the clock since
		isChanged bool
	}{
		"written before the start":                {-time.Second, hour, 0, false},
		"edited since":                            {time.Second, hour, 0, true},
		"the clock was just set back":             {-hour, time.Minute, -3 * hour, false},
		"edited, and then set back":               {time.Minute, hour, -3 * hour, true},
		"set back, and then edited":               {-2 * hour, day, -3 * hour, true},
		"set back days after the setup":           {-time.Second, 9 * day, -3 * hour, false},
		"edited as the start's time comes again":  {-time.Second, 3 * hour, -3 * hour, true},
		"set back, and then restarted":            {3 * hour, hour, 0, false},
		"set forward after a boot without an RTC": {day, hour, 9 * day, false},
	} {
		stamp := start.Format("ExecMainStartTimestamp=Mon 2006-01-02 15:04:05 MST\n")
		ticks := int64((2*time.Second + row.age) / (10 * time.Millisecond))
		f, err := answered(strings.NewReplacer(
			"MainPID=5\n", "MainPID=5\n"+stamp,
			"990.500000000", fmt.Sprint(start.Add(row.written).Unix()),
			"1000 1000.5", fmt.Sprint(ticks, start.Add(row.age+row.step).Unix()),
		).Replace(anAnswer()))
		require.NoError(t, err)
		assert.Equal(t, row.isChanged, f.Files["/a"].Changed.After(f.Units["a.service"].Since), name)
	}
}

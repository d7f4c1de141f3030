package remedy_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/status/report"
)

func TestAdviceWhenAllDataIsGone(t *testing.T) {
	for hasBackup, command := range map[bool]string{true: `restore \S+\.db$`, false: `createCluster -clean=true$`} {
		fake.InFakeTime(t, 3, func(g *fake.Rig) {
			g.UpWith()
			if hasBackup {
				g.Must(g.Snapshot())
			}
			g.WipeData(fake.Hosts[:3]...)
			time.Sleep(3 * time.Second)
			d := report.ReportOf(g.Examine()).Diagnoses[0]
			require.Equal(g.T, "majority-lost", d.ID, d.Text())
			require.Len(g.T, d.Choices, 1, d.Text())
			require.Regexp(g.T, command, strings.Join(d.Choices[0].Commands, "\n"))
		})
	}
}

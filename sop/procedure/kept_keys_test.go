package procedure_test

import (
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// keptKeysOfShop is the record that release 09fa407 leaves on the admin host if its repair is killed.
const keptKeysOfShop = `[{"prefix": "/pg/shop/", "by": "startMember", "host": "10.10.10.41", "name": "shop-1",
  "data_dir": "/pg/data", "wal": {"system_id": "7000000000000000001", "timeline": 1, "end": 5000},
  "lagging": ["shop-2", "shop-3"]}]`

func TestARecordOfKeptKeysIsTakenUp(t *testing.T) {
	withRecord := func(name string, test func(s shop, record string)) {
		onShop(t, name, func(s shop) {
			record := s.Operator().Site.StateDir().File("kept-keys") + ".json"
			require.NoError(s.T, os.WriteFile(record, []byte(keptKeysOfShop), 0o600))
			test(s, record)
		})
	}
	withRecord("etcd is still down", func(s shop, record string) {
		s.Must(startAll)
		s.requireBackWithoutFences()
		s.Must(startAll)
		require.NoFileExists(s.T, record)
	})
	withRecord("a replica was promoted since", func(s shop, record string) {
		s.startMembersByHand()
		s.LetPatroniLoop(2 * time.Minute)
		require.Equal(s.T, shopHosts[1], s.primaryHost())
		_, err := s.Operator().Do(startAll)
		require.ErrorContains(s.T, err, "shop-2 of shop was promoted")
		require.False(s.T, s.machine(0).Patroni.On)
		require.FileExists(s.T, record)

		op := s.Operator()
		op.Runner.Waive = []string{givingUp(0)}
		s.MustAs(op, startAll)
		require.NoFileExists(s.T, record)
	})
}

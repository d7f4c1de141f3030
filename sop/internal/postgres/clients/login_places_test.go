package clients

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestALoginIsNotChangedWhileAVariableHasTheOldOne(t *testing.T) {
	const file = "scope: shop\nname: a\netcd3:\n  hosts: 10.0.0.1:2379\n  username: shop\n  password: old\n"
	for variable, isRefused := range map[string]bool{
		"PATRONI_ETCD3_PASSWORD=old":  true,
		"PATRONI_ETCD3_USERNAME=shop": true,
		"PATRONI_ETCD3_PASSWORD=":     false,
		"PATRONI_LOG_LEVEL=DEBUG":     false,
	} {
		facts := hostWith("/a.yml", map[string]string{"/a.yml": file})
		unit := unitFor("/a.yml")
		unit.Env = []string{variable}
		facts.Units["patroni.service"] = unit
		_, err := search(facts, nil)[0].WithOtherLogin(facts, "shop.etcdrill-1", "new")
		if name, _, _ := strings.Cut(variable, "="); isRefused {
			require.ErrorContains(t, err, name)
		} else {
			require.NoError(t, err, variable)
		}
	}
}

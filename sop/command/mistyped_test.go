package command

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/target"
)

func TestMistypedAddressIsCalledThat(t *testing.T) {
	for _, line := range []string{
		"addMember 10.10.10.300 -plan", "addMember 10.10.10", "addMember 10.10..13", "purgeHost 10.10.10.013",
		"removeMember 10.10.10.300", "replaceMember 10.10.10.12 10.10.10.13.", "migrate 10.10.10.13,10.10.10.140.1",
		"stopMember 10.10.1012", "moveLeader -to=10.10.10.300", "snapshot a.db -from=10.10.10.300:/data/db",
		"reloadConfig -only=etcd.conf,10.10.10.300", "inventory:init 10.10.10.300", "lab:logs -host=10.10.10.300",
	} {
		err := Check(strings.Fields(line), target.All())
		require.ErrorIs(t, err, ErrUsage, line)
		require.ErrorContains(t, err, " is mistyped: 10.10", line)
		require.Len(t, strings.Split(err.Error(), "\n"), 2, line)
	}
	for _, line := range []string{
		"addMember 10.10.10.13", "addMember fd00::13", "addMember 1.example", "removeMember 1234567890123456",
		"removeMember https://10.10.10.300:2380", "snapshot 1.2 -from=10.10.10.10:/data/db", "upgrade 3.6.16",
	} {
		require.NoError(t, Check(strings.Fields(line), target.All()), line)
	}
}

func TestWrongArgumentEndsWithTheCommandForHelp(t *testing.T) {
	_, err := Read([]string{"add-member"}, target.All())
	require.ErrorIs(t, WithHelp(err, "go tool mage "), ErrUsage)
	require.Regexp(t, `\]\nDetails and examples: go tool mage addMember --help$`, WithHelp(err, "go tool mage ").Error())

	_, err = Read([]string{"addMembr"}, target.All())
	require.Equal(t, err, WithHelp(err, "etcdrill "))
}

package command

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/target"
)

func TestInventoryOption(t *testing.T) {
	for _, row := range []struct{ typed, canonical, inventory string }{
		{"-i x.yml status", "status", "x.yml"},
		{"-t 5m -i=x.yml -v sudoers", "-t 5m -v sudoers", "x.yml"},
		{"inventory:check -i x.yml", "inventory:check", "x.yml"},
		{"addMember -i x.yml h -inventory=patch -rehearse", "addMember h -inventory=patch -rehearse", "x.yml"},
		{"lab:up -i x.yml", "lab:up -inventory=x.yml", ""},
		{"-i x.yml scenario:run pr", "scenario:run pr -inventory=x.yml", ""},
	} {
		request, err := ReadTyped(strings.Fields(row.typed), target.All())
		require.NoError(t, err, row.typed)
		require.Equal(t, strings.Fields(row.canonical), request.Words)
		require.Equal(t, row.inventory, request.Inventory, row.typed)

		_, err = Read(strings.Fields(row.typed), target.All())
		require.ErrorContains(t, err, "-i cannot be used here", "a scenario must not leave its lab")
	}
	for typed, want := range map[string]string{
		"status -i":                "-i needs the inventory",
		"status -i=":               "-i needs the inventory",
		"restart -i -plan":         "-i needs the inventory",
		"-i a status -i b":         "-i is given twice",
		"lab:up -i a -inventory=b": "-inventory is given twice",
		"-i a rehearse":            "this target reads no inventory",
	} {
		err := Check(strings.Fields(typed), target.All())
		require.ErrorIs(t, err, ErrUsage, typed)
		require.ErrorContains(t, err, want, typed)
	}
}

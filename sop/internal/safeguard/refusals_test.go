package safeguard

import (
	"maps"
	"slices"
	"testing"
)

func TestTablesNameDescribedSafeguards(t *testing.T) {
	for _, name := range slices.Concat(lasting, slices.Collect(maps.Keys(shows))) {
		if !slices.ContainsFunc(All(), func(d Description) bool { return d.Name == name }) {
			t.Errorf("safeguard %s has no description", name)
		}
	}
}

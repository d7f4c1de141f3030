package statedir

import (
	"cmp"
	"slices"

	"github.com/etcdrill/etcdrill/sop/view"
)

func (d Dir) addressesPath() string { return d.File("addresses") + ".json" }

// ReadAddressChanges returns the recorded changes of the hosts' addresses, the newest first.
func (d Dir) ReadAddressChanges() []view.AddressChange {
	return *cmp.Or(readRecord[[]view.AddressChange](d.addressesPath()), new([]view.AddressChange))
}

// WriteAddressChanges replaces the record, unless it has these changes already.
func (d Dir) WriteAddressChanges(changes []view.AddressChange) error {
	if slices.Equal(changes, d.ReadAddressChanges()) {
		return nil
	}
	return writeRecord(d, d.addressesPath(), "the hosts' old addresses", changes)
}

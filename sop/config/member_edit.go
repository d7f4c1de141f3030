package config

import (
	"fmt"
	"slices"
)

// MemberEdit specifies the values to change in an etcd.conf. A nil field leaves its key
// unchanged.
type MemberEdit struct {
	Token   *string
	State   *string // StateNew or StateExisting
	Initial *[]Peer
}

// EditMember returns an etcd.conf with the specified values changed and every other byte
// preserved. A missing key is inserted where Pigsty writes it. Values that already match leave
// the file unchanged, and the order within initial-cluster is ignored.
func EditMember(content []byte, e MemberEdit) ([]byte, error) {
	edited, err := e.apply(content)
	if err != nil {
		return nil, fmt.Errorf("edit etcd.conf: %w", err)
	}
	return edited, nil
}

func (e MemberEdit) apply(content []byte) ([]byte, error) {
	present, err := parseMember(content)
	if err != nil {
		return nil, err
	}
	if err := e.check(); err != nil {
		return nil, err
	}
	set := func(key, value string) {
		if err != nil {
			return
		}
		content, err = setScalar(content, value, keyOrder[:slices.Index(keyOrder, key)], key)
	}
	if e.Token != nil {
		set(keyToken, *e.Token)
	}
	if e.State != nil {
		set(keyState, *e.State)
	}
	if e.Initial != nil && !samePeers(present.Initial, *e.Initial) {
		set(keyInitial, formatInitial(*e.Initial))
	}
	return content, err
}

// check rejects values with which etcd would not start.
func (e MemberEdit) check() error {
	if e.Token != nil && *e.Token == "" {
		return fmt.Errorf("%s must not be empty", keyToken)
	}
	if e.State != nil && *e.State != StateNew && *e.State != StateExisting {
		return fmt.Errorf("%s %q: %s or %s is expected", keyState, *e.State, StateNew, StateExisting)
	}
	if e.Initial != nil {
		if len(*e.Initial) == 0 {
			return fmt.Errorf("%s must not be empty", keyInitial)
		}
		for _, p := range *e.Initial {
			if err := p.check(); err != nil {
				return err
			}
		}
	}
	return nil
}

package engine

import (
	"maps"
	"slices"
	"sync"
)

// A hostMap has a value for some hosts. The lanes of a run share it.
type hostMap[T any] struct {
	mu     sync.Mutex
	values map[string]T
}

func (m *hostMap[T]) get(name string) (value T, isSet bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	value, isSet = m.values[name]
	return value, isSet
}

func (m *hostMap[T]) set(name string, value T) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.values == nil {
		m.values = map[string]T{}
	}
	m.values[name] = value
}

func (m *hostMap[T]) delete(name string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.values, name)
}

func (m *hostMap[T]) all() map[string]T {
	m.mu.Lock()
	defer m.mu.Unlock()
	return maps.Clone(m.values)
}

// A changeState is how far this run has got with the change on one member.
type changeState int

const (
	changeNone      changeState = iota
	changeRecorded              // it has not taken effect
	changeUnchecked             // it takes effect, or has
	changePassed                // it is still rolled back if the member fails during the soak time
)

// changeStates has the changeState of each host.
type changeStates struct{ hostMap[changeState] }

func (s *changeStates) of(name string) changeState {
	state, _ := s.get(name)
	return state
}

// inEffect returns the hosts on which a change has taken effect, sorted.
func (s *changeStates) inEffect() []string { return s.hostsIn(changeUnchecked, changePassed) }

// pending returns the hosts on which a change waits for the next start, sorted.
func (s *changeStates) pending() []string { return s.hostsIn(changeRecorded) }

func (s *changeStates) hostsIn(wanted ...changeState) []string {
	states := s.all()
	return slices.DeleteFunc(slices.Sorted(maps.Keys(states)), func(name string) bool {
		return !slices.Contains(wanted, states[name])
	})
}

// memberChanges is what a run knows about its changes besides their records. Each field belongs to one type.
type memberChanges struct {
	states    *changeStates      // see changeTracker
	accepted  *hostMap[[]string] // see clientChecker
	triedData *hostMap[string]   // see trialStarter
}

func newMemberChanges() memberChanges {
	return memberChanges{states: &changeStates{}, accepted: &hostMap[[]string]{}, triedData: &hostMap[string]{}}
}

package pghistory

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
)

// A history is everything that happens in one run. Its events and its disaster concern the
// scope "shop".
type history struct {
	inventory inventoryKind
	etcd      placement
	shape     shape
	mode      replicationMode
	failsafe  toggle
	auth      toggle
	archiving toggle
	events    []event
	disaster  disaster
	victim    victim
	damage    damage
	fate      fate
	order     []int // shop's instances, from 1, in the order in which they reach etcd again
	recovery  recovery
	killed    killPoint
	outage    outage
	mishap    mishap
	abandoned repairPoint
	suspended suspension
	unlisted  omission
	boots     bootDelay
}

type (
	inventoryKind   string
	placement       string
	shape           string
	replicationMode string // as Patroni's synchronous_mode has it
	toggle          string
	event           string
	disaster        string
	victim          string // the instance that the disaster damages
	damage          string
	killPoint       string
	fate            string
	recovery        string
)

const (
	pigsty inventoryKind = "pigsty"
	bare   inventoryKind = "bare"

	ownHost     placement = "own"
	sharedHosts placement = "shared"

	pair      shape = "pair"
	trio      shape = "trio"
	twoScopes shape = "two-scopes"
	standby   shape = "standby"

	asynchronous replicationMode = "async"
	synchronous  replicationMode = "sync"
	quorum       replicationMode = "quorum"

	on  toggle = "on"
	off toggle = "off"

	snapshot    event = "snapshot"
	switchover  event = "switchover"
	promotion   event = "promote"
	newSlot     event = "slot"
	lagReplica  event = "lag"
	stopReplica event = "stop"
	wipeReplica event = "wipe"
	failover    event = "failover"
	drill       event = "drill"
	startAlone  event = "start"
	walSwitch   event = "walswitch"
	reinit      event = "reinit"
	noFailover  event = "tag"

	etcdAlone disaster = "etcd"
	powerCut  disaster = "power"

	noHost      victim = "none"
	primaryHost victim = "primary"
	replicaHost victim = "replica"

	silence     damage = "silent"
	missingData damage = "missing"
	olderData   damage = "older"
	brokenData  damage = "broken"

	notKilled  killPoint = "no"
	whenSeeded killPoint = "seeded"
	whenPaused killPoint = "paused"

	returns fate = "returns"
	givenUp fate = "given-up"

	restore recovery = "restore"
	rebuild recovery = "rebuild"
)

// A dimension is a field of a history that has one of a few values.
type dimension struct {
	key    string
	values []string // a repeated value is drawn more often
	get    func() string
	set    func(string)
}

func oneOf[T ~string](key string, field *T, values ...T) dimension {
	return dimension{
		key:    key,
		values: texts(values),
		get:    func() string { return string(*field) },
		set:    func(value string) { *field = T(value) },
	}
}

// dimensions lists the most harmless value of each dimension first. It is the default of parse.
func (h *history) dimensions() []dimension {
	return slices.Concat(h.disasterDimensions(), h.outageDimensions(), []dimension{h.suspensionDimension()}, h.unseenDimensions())
}

func (h *history) disasterDimensions() []dimension {
	return []dimension{
		oneOf("inventory", &h.inventory, pigsty, bare),
		oneOf("etcd", &h.etcd, ownHost, ownHost, sharedHosts),
		oneOf("shape", &h.shape, pair, trio, twoScopes, standby),
		oneOf("mode", &h.mode, asynchronous, synchronous, quorum),
		oneOf("failsafe", &h.failsafe, on, off),
		oneOf("auth", &h.auth, off, off, on),
		oneOf("archiving", &h.archiving, on, on, off),
		oneOf("disaster", &h.disaster, etcdAlone, powerCut),
		oneOf("victim", &h.victim, noHost, noHost, primaryHost, primaryHost, replicaHost),
		oneOf("damage", &h.damage, silence, silence, missingData, olderData, brokenData),
		oneOf("fate", &h.fate, returns, givenUp),
		oneOf("recovery", &h.recovery, restore, restore, rebuild),
		oneOf("killed", &h.killed, notKilled, notKilled, whenSeeded, whenPaused),
	}
}

// instances returns the number of shop's instances.
func (h history) instances() int {
	if h.shape == trio {
		return 3
	}
	return 2
}

func draw(seed uint64) history {
	random := rand.New(rand.NewPCG(seed, 0))
	h := history{outage: noOutage, mishap: noMishap, abandoned: notAbandoned}
	drawValues(random, h.disasterDimensions())
	for _, n := range random.Perm(h.instances()) {
		h.order = append(h.order, n+1)
	}
	h.events = drawEvents(random, h.shape)
	for h.checkEvents() != nil {
		h.events = drawEvents(random, h.shape)
	}
	if seed%3 == 0 {
		h.drawOutage(random)
	}
	h.drawSuspension(seed)
	h.drawUnseen(seed)
	return h
}

func drawValues(random *rand.Rand, all []dimension) {
	for _, d := range all {
		d.set(d.values[random.IntN(len(d.values))])
	}
}

func drawEvents(random *rand.Rand, s shape) []event {
	events := []event{snapshot}
	maybe := func(percent int, e event) {
		if random.IntN(100) < percent {
			events = append(events, e)
		}
	}
	maybe(60, switchover)
	maybe(50, newSlot)
	maybe(85, impairments[random.IntN(len(impairments))])
	maybe(20, reinit)
	maybe(40, walSwitch)
	if s == trio {
		maybe(50, impairments[random.IntN(len(impairments))])
	}
	if s == standby {
		maybe(75, promotion)
	}
	random.Shuffle(len(events), func(i, j int) { events[i], events[j] = events[j], events[i] })
	return events
}

// impairments are the events after which one instance is no longer a healthy replica.
var impairments = []event{
	lagReplica, lagReplica, stopReplica, wipeReplica, failover, failover, drill, startAlone, startAlone, noFailover,
}

// checkEvents returns an error if the events cannot happen at the site.
func (h history) checkEvents() error {
	replicas := h.instances() - 1
	isStandby := h.shape == standby
	for _, e := range h.events {
		needsReplica := e == switchover || e == reinit || slices.Contains(impairments, e)
		switch {
		case eventWords[e] == "":
			return fmt.Errorf("unknown event %q", e)
		case needsReplica && replicas == 0:
			return fmt.Errorf("%s needs a healthy replica", e)
		case e == startAlone && isStandby:
			return errors.New("a replica of a standby cluster owes its WAL to the source, so it is not started alone")
		case e == promotion && !isStandby:
			return errors.New("only a standby cluster can be promoted")
		case e == promotion:
			isStandby = false
		case slices.Contains(impairments, e):
			replicas--
		}
	}
	if h.outage == noOutage && h.recovery == restore && !slices.Contains(h.events, snapshot) {
		return errors.New("a restore needs a snapshot")
	}
	return nil
}

// String returns the history in the form that parse reads.
func (h history) String() string {
	var pairs []string
	for _, d := range h.dimensions() {
		pairs = append(pairs, d.key+"="+d.get())
	}
	pairs = append(pairs, "events="+strings.Join(texts(h.events), ","), "order="+commas(h.order))
	return strings.Join(pairs, " ")
}

// parse reads pairs of the form KEY=VALUE. Keys may be left out.
func parse(text string) (history, error) {
	given := map[string]string{"events": string(snapshot)}
	for pair := range strings.FieldsSeq(text) {
		key, value, _ := strings.Cut(pair, "=")
		given[key] = value
	}
	take := func(key, otherwise string) string {
		value, found := given[key]
		if !found {
			return otherwise
		}
		delete(given, key)
		return value
	}
	var h history
	for _, d := range h.dimensions() {
		d.set(take(d.key, d.values[0]))
		if !slices.Contains(d.values, d.get()) {
			return h, fmt.Errorf("%s is one of %v, not %q", d.key, slices.Compact(d.values), d.get())
		}
	}
	for name := range strings.SplitSeq(take("events", ""), ",") {
		h.events = append(h.events, event(name))
	}
	ascending := []int{1, 2, 3}[:h.instances()]
	for number := range strings.SplitSeq(take("order", commas(ascending)), ",") {
		h.order = append(h.order, slices.Index([]string{"1", "2", "3"}, number)+1)
	}
	if !slices.Equal(slices.Sorted(slices.Values(h.order)), ascending) {
		return h, fmt.Errorf("order must name each of %s once", commas(ascending))
	}
	if len(given) > 0 {
		return h, fmt.Errorf("unknown keys: %v", given)
	}
	return h, errors.Join(h.checkEvents(), h.checkOutage(), h.checkSuspension(), h.checkUnlisted(), h.checkBoot())
}

func texts[T ~string](values []T) (all []string) {
	for _, v := range values {
		all = append(all, string(v))
	}
	return all
}

func commas(numbers []int) string {
	return strings.ReplaceAll(strings.Trim(fmt.Sprint(numbers), "[]"), " ", ",")
}

package engine

import (
	"context"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/internal/etcd/settings"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/state/statedir"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A change of TLS or of a login is also checked with Patroni's own client, before and after it. Those requests
// have keys of their own in the change's record, so a resumed run and a rollback repeat them.

// patronictlSuffix ends the key of a request that patronictl makes.
const patronictlSuffix = ", with patronictl"

// accessSettings decide whether a client's handshake and login succeed.
var accessSettings = []string{
	"cert-file", "key-file", "trusted-ca-file", "client-crl-file", "client-cert-auth", "client-cert-allowed-hostname",
	"auto-tls", "cipher-suites", "tls-min-version", "tls-max-version", "auth-token",
}

// changesAccess reports whether an action brings a change of TLS or of a login into effect. c is what has been
// replaced on that host so far.
func changesAccess(v view.View, e effect, c statedir.Change) bool {
	if e.host == statedir.WholeCluster {
		return true
	}
	in := view.InstallationOn(v, e.host)
	changed := append(changedSinceStart(v, e.host), e.file)
	started, isKnown := settingsAtStart(v, e.host, c)
	return slices.ContainsFunc(accessSettings, func(key string) bool {
		value := in.Next.Values[key]
		hasChangedFile := slices.ContainsFunc(settings.Lookup(key).Files(value), func(file string) bool {
			return slices.Contains(changed, file)
		})
		return hasChangedFile || !isKnown || started[key] != value
	})
}

// settingsAtStart returns the settings with which the member on a host runs. They are not known after an edit by hand.
func settingsAtStart(v view.View, name string, c statedir.Change) (values settings.Values, isKnown bool) {
	in := view.InstallationOn(v, name)
	if in.Running != nil {
		return in.Running.Values, true
	}
	isRecorded := slices.ContainsFunc(c.Files, func(f statedir.ReplacedFile) bool { return f.Path == in.Conf })
	earlier, err := filesAfterUndo(v, name, c).Resolve()
	return earlier.Values, err == nil && (isRecorded || !v.ChangedSinceStart(name, in.Conf))
}

// patronictlBefore repeats with patronictl one probe of each Patroni against a member that is about to change.
func (cc clientChecker) patronictlBefore(ctx context.Context, v view.View, name string, probes []view.ClientProbe) []view.ClientProbe {
	isChosen := map[string]bool{}
	var chosen []view.ClientProbe
	for _, p := range probes {
		isOfMember := name == statedir.WholeCluster || p.MemberHost == name
		if isOfMember && !isChosen[p.Client()] && observe.MayRepeatWithPatronictl(v, p) {
			isChosen[p.Client()] = true
			chosen = append(chosen, p)
		}
	}
	return cc.observer.RepeatWithPatronictl(ctx, v, chosen)
}

// withPatronictl adds to some probes the requests of patronictl that have these keys.
func (cc clientChecker) withPatronictl(ctx context.Context, v view.View, probes []view.ClientProbe, keys []string) []view.ClientProbe {
	isWanted := map[string]bool{}
	for _, key := range keys {
		if probeKey, isOwn := strings.CutSuffix(key, patronictlSuffix); isOwn {
			isWanted[probeKey] = true
		}
	}
	wanted := slices.DeleteFunc(slices.Clone(probes), func(p view.ClientProbe) bool { return !isWanted[requestKey(p)] })
	return slices.Concat(probes, cc.observer.RepeatWithPatronictl(ctx, v, wanted))
}

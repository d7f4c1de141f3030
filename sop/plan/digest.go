package plan

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/datadir"
	"github.com/etcdrill/etcdrill/sop/view"
)

// Digest identifies a plan: two plans with the same steps have the same digest. A step counts
// by its ID, its host, its safeguards, the fields of its action, and the names, addresses and
// settings that the action takes from the inventory. So rewording the title of a built-in step
// does not change the digest. Nor does it depend on which steps are already satisfied, since a
// rerun changes that, or on the timestamps and tokens that each run generates.
//
// It also covers the settings that a start or a reload brings into effect. It is empty if some of those, or some
// steps, are known only to root, and the View was observed without root.
func (p Plan) Digest(v view.View) string {
	if slices.ContainsFunc(p.Steps(), needsRootForDigest) {
		return ""
	}
	var b strings.Builder
	fmt.Fprintln(&b, view.ID(v.ClusterID()))
	for _, stage := range p.Stages {
		fmt.Fprintln(&b)
		for _, s := range stage.Steps {
			if s.OnlyIf == "" { // a run that needs such an exception has another plan than the reviewed one
				writeStep(&b, s, v)
			}
		}
	}
	text := b.String()
	if p.Stamp != "" {
		text = strings.ReplaceAll(text, p.Stamp, "STAMP")
	}
	return Digest(stampPattern.ReplaceAllString(text, "STAMP"))
}

// An Activation is what a step brings into effect, and no step of its plan has written.
type Activation struct {
	Values    []string // they can have passwords, and must not be printed
	NeedsRoot bool     // some of them could not be read
}

func needsRootForDigest(s Step) bool {
	return s.OnlyIf == "" && (s.IsPlaceholder || s.Activates.NeedsRoot)
}

// stampPattern matches the timestamp in the name of data that is set aside.
var stampPattern = regexp.MustCompile(regexp.QuoteMeta(host.AsidePrefix) + `\d{8}T\d{6}Z`)

// Digest returns a short hash of text, for plan hashes and confirmation codes.
func Digest(text string) string {
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:6])
}

func writeStep(w io.Writer, s Step, v view.View) {
	name := string(s.ID)
	if !s.ID.Known() { // only the title describes a user's own step
		name += " " + s.Title
	}
	fmt.Fprintln(w, s.Host, name, safeguardNames(s.Needs))
	if values := s.Activates.Values; len(values) > 0 {
		fmt.Fprintf(w, "%q\n", values)
	}
	switch {
	case s.Act == nil:
	case s.HasGeneratedContent:
		fmt.Fprintln(w, s.Act)
	default:
		writeValue(w, reflect.ValueOf(withoutEstimates(s.Act)))
		fmt.Fprintf(w, "\n%q\n", resolvedValues(s.Act, v))
	}
}

// withoutEstimates clears the values that a plan only predicts, because the run chooses them when it acts.
func withoutEstimates(a Act) Act {
	switch a := a.(type) {
	case CompactTo:
		if a.Keep > 0 {
			a.Revision = 0
		}
		return a
	case SaveSnapshot:
		if !a.Only {
			a.From = ""
		}
		return a
	}
	return a
}

// generatedFields are the names of the fields that get a new value in each run.
var generatedFields = []string{"Stamp", "Token", "SeedToken"}

// restoreCounters are the fields of a restore's record that follow the old cluster's revision, which
// every write of a client raises. The confirmation code is checked by itself.
var restoreCounters = []string{"Newest", "Where", "Skipped", "Own", "Code"}

func countsForDigest(owner reflect.Type, f reflect.StructField) bool {
	isCounter := owner == reflect.TypeFor[view.Restoring]() && slices.Contains(restoreCounters, f.Name)
	isTime := f.Type == reflect.TypeFor[time.Time]()
	// Only root can read the users of the former cluster.
	isOfUsers := (owner == reflect.TypeFor[datadir.Auth]() && f.Name != "On") || f.Name == "NewPasswords"
	return !isCounter && !isTime && !isOfUsers && !slices.Contains(generatedFields, f.Name)
}

// writeValue writes a value with all its fields, so that a new field of an action counts by itself.
func writeValue(w io.Writer, value reflect.Value) {
	switch kind := value.Kind(); {
	case kind == reflect.Invalid, kind == reflect.Func:
	case kind == reflect.Interface, kind == reflect.Pointer:
		writeValue(w, value.Elem())
	case kind == reflect.Struct:
		fmt.Fprintf(w, "%s{", value.Type())
		for i := range value.NumField() {
			if f := value.Type().Field(i); countsForDigest(value.Type(), f) {
				fmt.Fprintf(w, " %s:", f.Name)
				writeValue(w, value.Field(i))
			}
		}
		fmt.Fprint(w, "}")
	case value.Type() == reflect.TypeFor[[]byte]():
		fmt.Fprintf(w, "%q", value.Bytes()) // as text, in which stamps can be found
	default:
		fmt.Fprintf(w, "%#v", value)
	}
}

// resolvedValues returns what an action takes from the View when it runs. It has nothing that only
// root can read, because a plan may be reviewed without root.
func resolvedValues(a Act, v view.View) []string {
	name := HostOfAct(a)
	var values []string
	if TraitsOfAction(a).ChangesHost {
		values = append(values, v.Spec(name).Addr)
	}
	switch a := a.(type) {
	case AddLearner:
		return append(values, identityOn(v, name)...)
	case IssueCert, RenewCert:
		return slices.Concat(values, identityOn(v, name), []string{v.Wanted.CertValidity.String()})
	case Install:
		if a.File == view.Conf {
			return slices.Concat(values, identityOn(v, name), view.DataDirs(v.Spec(name)), requestedSettings(v, name))
		}
		if a.File == view.CACert && v.Exists() { // the run that creates a cluster may also create its CA
			return append(values, string(v.Admin.CACert))
		}
	case EditSettings:
		if a.Values == nil {
			return append(values, requestedSettings(v, name)...)
		}
	case Refresh:
		if a.File == view.Conf {
			return append(values, initialCluster(WantedPeers(a, v)))
		}
		return append(values, WantedEndpoints(a, v)...)
	case EditInventory:
		if mode := v.Inventory.Edit; mode == "patch" || mode == "none" {
			values = append(values, "left to the user")
		}
		if !a.Remove {
			return append(values, identityOn(v, name)...)
		}
	}
	return values
}

func identityOn(v view.View, name string) []string {
	return []string{v.MemberName(name), v.PeerURL(name), v.ClientURL(name)}
}

// EditedSettingNames returns the names of the settings that an action changes.
func EditedSettingNames(a EditSettings, v view.View) []string {
	if a.Values != nil {
		return a.Values.Names()
	}
	wanted, _ := declaredSettings(v, a.Host) // inventory-settings reports the error
	return wanted.Names()
}

// requestedSettings returns the settings that the inventory asks of a host, sorted.
func requestedSettings(v view.View, name string) (all []string) {
	wanted, _ := declaredSettings(v, name) // inventory-settings reports the error
	for _, key := range wanted.Names() {
		all = append(all, key+"="+wanted[key])
	}
	return all
}

package execute

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/target"
	"github.com/etcdrill/etcdrill/sop/view"
)

// Fill replaces the placeholders in the words of a command.
func (ex *Executor) Fill(ctx context.Context, words []string) ([]string, error) {
	if scenario.IsScript(words) {
		return ex.fillScript(ctx, words)
	}
	args := slices.Clone(words)
	for i, w := range args {
		args[i] = strings.Replace(w, "DIR/", string(ex.Dir)+"/", 1)
	}
	roles := map[string]func(context.Context) (string, error){"LEADER": ex.leader, "FOLLOWER": ex.follower, "LEFT": ex.lastLeft, "CLUSTERID": ex.clusterID}
	for _, name := range slices.Sorted(maps.Keys(roles)) {
		if err := fillIn(args, name, func() (string, error) { return roles[name](ctx) }); err != nil {
			return nil, err
		}
	}
	for i := range args {
		args[i] = ex.Rig.Backend.Here(args[i])
	}
	args = rig.MapHostsInArgs(args, ex.Rig.Address)
	// CONSENT is replaced last, because the consent code depends on the other arguments.
	if err := fillIn(args, "CONSENT", func() (string, error) { return ex.consent(ctx, args) }); err != nil {
		return nil, err
	}
	if at := slices.Index(args, scenario.ReviewedFlag); at >= 0 {
		args[at] = ""
		o, err := ex.dryRun(ctx, args)
		if err != nil {
			return nil, err
		}
		var record plan.PlanRecord
		if json.Unmarshal([]byte(o.Stdout), &record) == nil && record.Hash != "" { // otherwise the run says why there is none
			args[at] = "-expect=" + record.Hash
		}
	}
	return slices.DeleteFunc(args, func(w string) bool { return w == "" }), nil
}

// fillIn replaces the placeholder name at the end of each word with its value. If the value is
// empty, the whole word becomes empty.
func fillIn(words []string, name string, value func() (string, error)) error {
	for i, w := range words {
		before, found := strings.CutSuffix(w, name)
		if !found {
			continue
		}
		v, err := value()
		if err != nil {
			return fmt.Errorf("find the %s for %v: %w", strings.ToLower(name), words, err)
		}
		if words[i] = before + v; v == "" {
			words[i] = ""
		}
	}
	return nil
}

// dryRun requests the plan of a command as JSON.
func (ex *Executor) dryRun(ctx context.Context, words []string) (rig.Outcome, error) {
	args := slices.DeleteFunc(slices.Clone(words), func(w string) bool { return w == "" || strings.HasSuffix(w, "CONSENT") })
	o, err := ex.Rig.Command(ctx, rig.Command{Args: append(args, "-plan=true", "-json=true"), Out: ex.Dir.Path("operators", "plan")})
	if err == nil {
		took, _ := timeSpent(o)
		ex.Summary.Time = result.AddTime(ex.Summary.Time, took)
	}
	return o, err
}

// consent returns the consent code in the plan of a command.
func (ex *Executor) consent(ctx context.Context, args []string) (string, error) {
	o, err := ex.dryRun(ctx, args)
	if err != nil {
		return "", err
	}
	var plan plan.PlanRecord
	err = json.Unmarshal([]byte(o.Stdout), &plan)
	if custom, _ := target.CustomNamed(args[0]); custom.Runbook != nil && plan.Consent == "" {
		id, _ := ex.clusterID(ctx) // for a procedure that is not planned yet; without a cluster, the run is refused
		return id, nil
	}
	if err != nil {
		return "", fmt.Errorf("%w: exit status %d: %s", err, o.Status, rig.ErrorMessage(o.Stderr))
	}
	return cmp.Or(plan.Consent, ex.installedID), nil
}

func (ex *Executor) leader(ctx context.Context) (string, error) {
	leader, _, _, err := ex.Roles(ctx)
	return leader, err
}

func (ex *Executor) lastLeft(context.Context) (string, error) {
	if len(ex.FormerMembers) == 0 {
		return "", errors.New("no member was removed")
	}
	return ex.FormerMembers[len(ex.FormerMembers)-1], nil
}

func (ex *Executor) follower(ctx context.Context) (string, error) {
	_, followers, _, err := ex.Roles(ctx)
	if err == nil && len(followers) == 0 {
		err = errors.New("there is none")
	}
	if err != nil {
		return "", err
	}
	return followers[0], nil
}

func (ex *Executor) clusterID(ctx context.Context) (string, error) {
	_, _, id, err := ex.Roles(ctx)
	return view.ID(id), err
}

// fillScript replaces LEADER, FOLLOWER and the inventory's addresses in a script's command
// line. Unlike Fill, it replaces whole words only, and leaves $NEW_LEADER alone.
func (ex *Executor) fillScript(ctx context.Context, args []string) (filled []string, err error) {
	roles := map[string]func(context.Context) (string, error){"LEADER": ex.leader, "FOLLOWER": ex.follower}
	line := rig.ScriptWord.ReplaceAllStringFunc(ex.Rig.Backend.Here(args[1]), func(word string) string {
		if roles[word] == nil || err != nil {
			return word
		}
		host, failed := roles[word](ctx)
		if failed != nil {
			err = fmt.Errorf("find the %s: %w", strings.ToLower(word), failed)
		}
		return host
	})
	return []string{scenario.ScriptVerb, line}, err
}

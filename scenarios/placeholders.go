package scenarios

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop"
)

// fill replaces the placeholders in the words of a command.
func (s *executor) fill(ctx context.Context, words []string) ([]string, error) {
	if isScript(words) {
		return s.fillScript(ctx, words)
	}
	args := slices.Clone(words)
	for i, w := range args {
		args[i] = strings.Replace(w, "DIR/", string(s.dir)+"/", 1)
	}
	roles := map[string]func(context.Context) (string, error){"LEADER": s.leader, "FOLLOWER": s.follower, "LEFT": s.lastLeft, "CLUSTERID": s.clusterID}
	for _, name := range slices.Sorted(maps.Keys(roles)) {
		if err := fillIn(args, name, func() (string, error) { return roles[name](ctx) }); err != nil {
			return nil, err
		}
	}
	for i := range args {
		args[i] = s.rig.backend.Here(args[i])
	}
	args = withHosts(args, s.rig.address)
	// CONSENT is replaced last, because the consent code depends on the other arguments.
	if err := fillIn(args, "CONSENT", func() (string, error) { return s.consent(ctx, args) }); err != nil {
		return nil, err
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

// consent requests the plan of a command and returns the plan's consent code.
func (s *executor) consent(ctx context.Context, words []string) (string, error) {
	args := slices.DeleteFunc(slices.Clone(words), func(w string) bool { return w == "" || strings.HasSuffix(w, "CONSENT") })
	o, err := s.rig.Command(ctx, Command{Args: append(args, "-plan=true", "-json=true"), Out: s.dir.path("operators", "plan")})
	if err != nil {
		return "", err
	}
	took, _ := spent(o)
	s.summary.Time = s.summary.Time.plus(took)
	var plan sop.PlanRecord
	if err := json.Unmarshal([]byte(o.Stdout), &plan); err != nil {
		return "", fmt.Errorf("%w: exit status %d: %s", err, o.Status, lastWords(o.Stderr))
	}
	return cmp.Or(plan.Consent, s.installedID), nil
}

func (s *executor) leader(ctx context.Context) (string, error) {
	leader, _, _, err := s.roles(ctx)
	return leader, err
}

func (s *executor) lastLeft(context.Context) (string, error) {
	if len(s.left) == 0 {
		return "", errors.New("no member was removed")
	}
	return s.left[len(s.left)-1], nil
}

func (s *executor) follower(ctx context.Context) (string, error) {
	_, followers, _, err := s.roles(ctx)
	if err == nil && len(followers) == 0 {
		err = errors.New("there is none")
	}
	if err != nil {
		return "", err
	}
	return followers[0], nil
}

func (s *executor) clusterID(ctx context.Context) (string, error) {
	_, _, id, err := s.roles(ctx)
	return sop.ID(id), err
}

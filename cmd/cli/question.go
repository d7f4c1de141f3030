package cli

import (
	"context"
	"fmt"
	"strings"

	"github.com/etcdrill/etcdrill/cmd/internal/screen"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/plan"
)

// askBeforeChange asks the user at the terminal whether some values of the inventory are to be rolled out.
func (s *session) askBeforeChange(ctx context.Context, changes []string) error {
	if console, ok := s.Stderr.(*screen.Console); ok {
		defer console.Answered()
	}
	title := "This may lose rows of PostgreSQL"
	hint := "bring that instance back, and run the same command again"
	switch s.call.Target {
	case "apply":
		title = "This will remove these differences"
		hint = "correct the inventory"
	case "enableAuth", "createCluster", "restore":
		title = "This needs your consent"
		hint = "check that your inventory is the newest, and that all PostgreSQL instances are back"
	case "reloadConfig":
		title = "This will move data or change ports"
		hint = "put the members' values in the inventory, or add -only=etcd.conf to apply the settings alone"
	}
	fmt.Fprintf(s.Stderr, "%s:\n  %s\nContinue? [y/N] ", title, strings.Join(changes, "\n  "))
	typed := make(chan string, 1)
	go func() {
		line, _ := readLine(s.Stdin) // the end of the input is a no
		typed <- strings.ToLower(strings.TrimSpace(string(line)))
	}()
	select {
	case <-ctx.Done():
		fmt.Fprintln(s.Stderr)
		return ctx.Err()
	case answer := <-typed:
		if answer == "y" || answer == "yes" {
			return nil
		}
	}
	return &plan.Refusal{
		Safeguard: "consent",
		Found:     "you did not agree to the change",
		Needed:    "the answer yes",
		Hint:      advice.Say(hint),
	}
}

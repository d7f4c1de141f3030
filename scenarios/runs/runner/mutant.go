package runner

import (
	"context"
	"fmt"
	"strings"

	"google.golang.org/grpc"

	"github.com/etcdrill/etcdrill/scenarios/moment/hook"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/plan"
)

// A Mutant is etcdrill with one deliberate bug. Mutants show that the scenarios can detect
// bugs.
type Mutant struct {
	Name string
	Does string // "promotes a learner that it has not checked"
	// Caught lists the scenarios that are expected to detect the mutant. One detection is
	// enough.
	Caught []string

	bug hook.Mutant
}

// Mutants returns all mutants.
func Mutants() []Mutant {
	var all []Mutant
	for _, m := range hook.Mutants() {
		all = append(all, Mutant{Name: m.Name, Does: m.Does, Caught: m.Caught, bug: m})
	}
	return all
}

// MutantNamed returns the mutant with the given name.
func MutantNamed(name string) (Mutant, error) {
	var names []string
	for _, m := range Mutants() {
		if m.Name == name {
			return m, nil
		}
		names = append(names, m.Name)
	}
	return Mutant{}, fmt.Errorf("there is no mutant %q; use one of %s", name, strings.Join(names, ", "))
}

// InjectInto applies the mutant to the requests that a site sends to its hosts.
func (m Mutant) InjectInto(s *observe.Site) { m.bug.InjectInto(s) }

// Unary is the mutant's gRPC interceptor.
func (m Mutant) Unary(ctx context.Context, method string, req, reply any, cc *grpc.ClientConn, call grpc.UnaryInvoker, opts ...grpc.CallOption) error {
	return m.bug.Unary(ctx, method, req, reply, cc, call, opts...)
}

// Procedure applies the mutant to a procedure.
func (m Mutant) Procedure(p plan.Procedure) plan.Procedure { return m.bug.Procedure(p) }

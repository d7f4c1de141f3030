package runbook

import (
	"strings"

	"github.com/etcdrill/etcdrill/sop/target"
	"github.com/etcdrill/etcdrill/sop/view"
)

// Group returns the hosts of a group of the inventory and of its children, in the order of the inventory. A step
// can act on those that are members or their clients, such as the database hosts.
func (r *Runbook) Group(name string) []string {
	return r.ask("group "+name, sampleHosts, func(v view.View) ([]string, error) {
		hosts, err := v.Inventory.LoadedInventory.Inventory.HostsOf(name)
		if err != nil {
			return nil, r.mistakeHere("%v", err)
		}
		return hosts, nil
	})
}

// Var returns a variable of the inventory as it applies to a host, or fallback if it is not set. A boolean is "true"
// or "false". A list, a mapping, a template that cannot be resolved and a secret are mistakes: plans and records
// would show the secret.
func (r *Runbook) Var(host, name, fallback string) string {
	host = r.inTwin(host)
	madeUp := []string{fallback}
	if r.sample != nil && r.sample.isYes {
		madeUp = []string{"true"}
	}
	answer := r.ask(variableQuestion+name+" of "+host, madeUp, func(v view.View) ([]string, error) {
		if value, isAnswered := r.call.Twin.Variables[host][name]; isAnswered {
			return []string{value}, nil
		}
		value, isSet, err := v.Inventory.LoadedInventory.Inventory.Variable(host, name)
		switch {
		case err != nil:
			return nil, r.mistakeHere("%v", err)
		case !isSet:
			return []string{}, nil
		}
		return []string{value}, nil
	})
	if len(answer) == 0 {
		return fallback
	}
	return answer[0]
}

const variableQuestion = "variable "

// addVariables adds the answers of Var, because the inventory of a twin has only the variables that etcdrill knows.
func (e *execution) addVariables(answers *target.TwinAnswers) {
	answers.Variables = map[string]map[string]string{}
	for question, answer := range e.record.Answers {
		subject, isVariable := strings.CutPrefix(question, variableQuestion)
		if !isVariable || len(answer) == 0 {
			continue
		}
		name, host, _ := strings.Cut(subject, " of ")
		if answers.Variables[host] == nil {
			answers.Variables[host] = map[string]string{}
		}
		answers.Variables[host][name] = answer[0]
	}
}

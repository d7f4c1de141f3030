package remedy

import (
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/recovery"
	"github.com/etcdrill/etcdrill/sop/view"
)

// PrimaryChoices returns the choices of a paused scope. Each ends with the command that resumes it on this admin host.
func PrimaryChoices(v view.View, p recovery.Paused) advice.Choices {
	choices := p.Choices()
	resume := Resume(v, p.ResumedBy())
	for _, c := range choices {
		call := &c.Commands[len(c.Commands)-1]
		call.Target = resume.Target
		call.Operands = resume.Operands
	}
	return choices
}

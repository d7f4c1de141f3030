package diagnose

var UnexplainedMembers = unexplainedMembers

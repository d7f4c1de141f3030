package ssh

// ByHand returns the command line that runs a shell command on the host, with sudo where
// the inventory asks for it. It can be pasted on the admin host.
func (s Spec) ByHand(command string) string { return s.byHand(command) }

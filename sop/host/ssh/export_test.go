package ssh

// SetConnectionLimit replaces maxConnections for one Client.
func SetConnectionLimit(c *Client, n int) { c.limit = n }

// Parsers of /proc.
var (
	ProgramOf = programOf
	ServiceOf = serviceOf
)

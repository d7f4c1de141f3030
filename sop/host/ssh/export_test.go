package ssh

// SetConnectionLimit replaces maxConnections for one Client.
func SetConnectionLimit(c *Client, n int) { c.limit = n }

// ServiceOf parses /proc/PID/cgroup.
var ServiceOf = serviceOf

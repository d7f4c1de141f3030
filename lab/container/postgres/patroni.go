package postgres

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"time"
)

// A Topology is the state of the cluster, built from what each instance reports about itself.
type Topology struct {
	Leader   string // the primary instance; empty if there is none
	Timeline int    // the leader's timeline; 0 if not reported
	// Replicas are the states of the other instances, by name. The leader's report, such as
	// "streaming", takes precedence over a replica's own.
	Replicas map[string]string
	// Promotions is the number of promotions since the cluster was created.
	Promotions int
	// Started is the start time of each instance's postmaster; empty for one that does not run.
	Started map[string]string
}

// A State is what Patroni reported about one instance at one time.
type State struct {
	Asked    time.Time // when the request was sent
	At       time.Time // when the response came
	Instance string
	Role     string // primary, replica, ...
	State    string // running, starting, stopped, ...
	Timeline int
	Started  string    // postmaster start time, in Patroni's format
	Seen     time.Time // Patroni's last contact with etcd, in whole seconds
	// Problem is the reason why there was no response. If it is set, the reported fields are
	// empty.
	Problem string
}

// A patroniReply holds the needed fields of what Patroni's REST API reports about its own
// instance.
type patroniReply struct {
	State       string
	Role        string
	Timeline    int
	Started     string `json:"postmaster_start_time"`
	Seen        int64  `json:"dcs_last_seen"`
	Replication []struct {
		Instance  string `json:"application_name"`
		State     string
		SyncState string `json:"sync_state"`
	}
}

const (
	// replyTimeout is the timeout of one request to Patroni.
	replyTimeout = 2 * time.Second
	// answersWithin is how long requests are retried when an operation cannot finish without
	// the response. The machine may be busy with other work.
	answersWithin = time.Minute
)

// get sends a request to one machine's Patroni. It ignores the HTTP status, because some valid
// responses have status 503.
func (c *Cluster) get(ctx context.Context, i instance, path string, into any) error {
	ctx, cancel := context.WithTimeout(ctx, replyTimeout)
	defer cancel()
	url := "http://" + net.JoinHostPort(i.Machine.Host(), strconv.Itoa(PatroniPort)) + path
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return fmt.Errorf("query Patroni: %w", err)
	}
	client := &http.Client{Transport: &http.Transport{DialContext: c.spec.Dial, DisableKeepAlives: true}}
	reply, err := client.Do(req)
	if err != nil {
		return fmt.Errorf("query Patroni: %w", err)
	}
	defer reply.Body.Close()
	body, err := io.ReadAll(io.LimitReader(reply.Body, 1<<20))
	if err != nil {
		return fmt.Errorf("read %s: %w", url, err)
	}
	if err := json.Unmarshal(body, into); err != nil {
		return fmt.Errorf("read %s (%s): %w", url, reply.Status, err)
	}
	return nil
}

// state queries the state of one instance.
func (c *Cluster) state(ctx context.Context, i instance) State {
	var r patroniReply
	asked := c.spec.Clock()
	err := c.get(ctx, i, "/patroni", &r)
	s := State{Asked: asked, At: c.spec.Clock(), Instance: i.Name}
	if err != nil {
		s.Problem = err.Error()
		return s
	}
	s.Role, s.State, s.Timeline, s.Started = r.Role, r.State, r.Timeline, r.Started
	if r.Seen > 0 {
		s.Seen = time.Unix(r.Seen, 0)
	}
	return s
}

// Hears waits until every Patroni has reached etcd since the call, which takes up to its
// loop_wait. A Patroni that has lost access to etcd may keep running for a while without
// reporting it. The error names such an instance.
func (c *Cluster) Hears(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, answersWithin+time.Duration(c.spec.Settings.LoopWait)*time.Second)
	defer cancel()
	since := c.spec.Clock().Truncate(time.Second).Add(time.Second) // Patroni reports whole seconds
	return c.each(func(_ int, i instance) error {
		return await(ctx, lookEvery, func(ctx context.Context) error {
			switch s := c.state(ctx, i); {
			case s.Problem != "":
				return errors.New(s.Problem)
			case s.Seen.Before(since):
				return fmt.Errorf("the Patroni on %s last heard from etcd at %s, and it is now %s", i.Name, s.Seen.UTC().Format(time.TimeOnly), s.At.UTC().Format(time.TimeOnly))
			}
			return nil
		})
	})
}

// Recovered waits until the cluster is Settled. It allows for the expiry of the leader key and
// for an election.
func (c *Cluster) Recovered(ctx context.Context) error {
	s := c.spec.Settings
	ctx, cancel := context.WithTimeout(ctx, answersWithin+time.Duration(s.TTL+2*s.LoopWait)*time.Second)
	defer cancel()
	return await(ctx, lookEvery, c.Settled)
}

// isLeader reports whether a role is that of a primary, or of a standby cluster's leader.
func isLeader(role string) bool { return role == "primary" || role == "standby_leader" }

// leads returns an error if the instance is not a running leader.
func (c *Cluster) leads(ctx context.Context, i instance) error {
	s := c.state(ctx, i)
	switch {
	case s.Problem != "":
		return errors.New(s.Problem)
	case !isLeader(s.Role) || s.State != "running":
		return fmt.Errorf("%s is %s and %s, not a running primary", i.Name, s.Role, s.State)
	}
	return nil
}

// answered retries topology until every instance has responded.
func (c *Cluster) answered(ctx context.Context) (t Topology, err error) {
	ctx, cancel := context.WithTimeout(ctx, answersWithin)
	defer cancel()
	err = await(ctx, lookEvery, func(ctx context.Context) error {
		t, err = c.topology(ctx)
		return err
	})
	return t, err
}

// topology queries each instance about itself. What Patroni reports about other instances
// comes from etcd and dates from its last loop, up to ten seconds ago.
func (c *Cluster) topology(ctx context.Context) (Topology, error) {
	replies := make([]patroniReply, len(c.instances))
	err := c.each(func(n int, i instance) error { return c.get(ctx, i, "/patroni", &replies[n]) })
	if err != nil {
		return Topology{}, err
	}
	t := Topology{Replicas: map[string]string{}, Started: map[string]string{}}
	for n, r := range replies {
		name := c.instances[n].Name
		t.Started[name] = r.Started
		if !isLeader(r.Role) {
			if _, known := t.Replicas[name]; !known {
				t.Replicas[name] = r.State
			}
			continue
		}
		if t.Leader != "" {
			return t, fmt.Errorf("%s and %s both report that they are the primary", t.Leader, name)
		}
		t.Leader, t.Timeline = name, r.Timeline
		for _, replica := range r.Replication {
			t.Replicas[replica.Instance] = replica.State
		}
	}
	if t.Leader == "" {
		return t, nil
	}
	var promotions []json.RawMessage
	leader, err := c.instance(t.Leader)
	if err == nil {
		err = c.get(ctx, leader, "/history", &promotions)
	}
	t.Promotions = len(promotions)
	return t, err
}

func (t Topology) settled(instances int) error {
	switch {
	case t.Leader == "":
		return errors.New("no instance is the primary")
	case t.Timeline == 0:
		return fmt.Errorf("the timeline of %s is not known yet", t.Leader)
	case len(t.Replicas) != instances-1:
		return fmt.Errorf("there are %d replicas instead of %d", len(t.Replicas), instances-1)
	}
	for name, state := range t.Replicas {
		if state != "streaming" {
			return fmt.Errorf("replica %s is %s, not streaming", name, state)
		}
	}
	return nil
}

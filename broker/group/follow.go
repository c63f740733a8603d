package group

import (
	"maps"
	"slices"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/broker/internal/split"
	"github.com/cpnode/cpnode/ops"
)

// Consumer-type groups depend on topics, permissions and group configs, all of which can change without a request to the group.

const (
	// followInterval is how often the permissions are polled.
	followInterval = 250 * time.Millisecond
	// configInterval is how often the group configs are polled.
	configInterval = 2 * time.Second
)

// Apply processes an event from the control plane's watch, which notifies the coordinator of topic changes.
func (c *Coordinator) Apply(e *ops.WatchEvent) {
	c.catalog.Apply(e)
}

// follow registers a group for changes of topics, permissions and configs, for as long as the group has the consumer type.
func (t *term) follow(c *consumerGroup) {
	t.consumers[c.group] = c
	t.following.Do(func() {
		t.running.Go(t.followTopics)
		t.running.Go(t.followConfigs)
	})
}

// followTopics watches for changed topics and permissions until the term ends, and passes them to topicsChanged.
func (t *term) followTopics() {
	ticker := t.config.Clock.NewTicker(followInterval)
	defer ticker.Stop()
	var seen uint64
	for {
		select {
		case <-ticker.Chan():
		case <-t.catalog.Changed():
		case <-t.ctx.Done():
			return
		}
		// seen is the last version of the permissions. unknown means that any topic may have changed.
		before := seen
		if t.config.Permissions != nil {
			seen = t.config.Permissions.Version()
		}
		if names, unknown := t.catalog.Changes(); len(names) > 0 || unknown || seen != before {
			t.topicsChanged(names, unknown, seen != before)
		}
	}
}

// topicsChanged schedules a new target for each group that may depend on the named topics. unknown means that any topic may have changed,
// and permissions means that the permissions have changed.
func (t *term) topicsChanged(names []string, unknown, permissions bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, c := range t.consumers {
		switch {
		case unknown, permissions && len(c.patterns) > 0, slices.ContainsFunc(names, func(name string) bool { return c.topics[name] > 0 }):
			c.retarget()
		// No member subscribes to the topics by name, and the group has no regular expression that could match.
		case len(c.patterns) == 0:
		// Too many names wait to be matched against the group's regular expressions, so assume a match.
		case len(c.unmatched)+len(names) > maxUnmatched:
			c.retarget()
		default:
			c.unmatched = append(c.unmatched, names...)
			if !c.matching {
				c.matching = true
				t.running.Go(c.matchChanged)
			}
		}
	}
}

// maxUnmatched limits the topic names that wait to be matched against a group's regular expressions.
const maxUnmatched = 1000

// matchChanged schedules a new target if one of the group's regular expressions matches a changed topic. c.unmatched queues the names of
// the changed topics. Each group runs matchChanged in its own goroutine, so that a slow expression does not delay other groups.
func (c *consumerGroup) matchChanged() {
	t := c.group.term
	t.mu.Lock()
	defer t.mu.Unlock()
	for len(c.unmatched) > 0 {
		patterns := slices.Collect(maps.Values(c.patterns))
		names := c.unmatched
		c.unmatched = nil
		t.mu.Unlock()
		matches, _ := matchesAny(t.ctx, patterns, names...) // fails only when the term has ended
		t.mu.Lock()
		if matches && t.consumers[c.group] == c {
			c.retarget()
		}
	}
	c.matching = false
}

// followConfigs reloads the group configs every configInterval until the term ends.
func (t *term) followConfigs() {
	ticker := t.config.Clock.NewTicker(configInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.Chan():
			_ = t.readConfigs() // on failure, the configs stay unchanged until the next attempt
		case <-t.ctx.Done():
			return
		}
	}
}

// readConfigs reads the configs of the non-empty consumer-type groups from this node's state. Empty streams groups are included, because
// the config decides whether the next member waits for others.
func (t *term) readConfigs() error {
	var ids []string
	t.mu.Lock()
	for g := range t.consumers {
		if g.phase != empty || g.isStreams() {
			ids = append(ids, g.id)
		}
	}
	t.mu.Unlock()
	_, err := split.Each(ids, min(listPageSize, t.limits.Items), func(_ int, batch []string) error {
		found, err := t.plane.ListGroupConfigs(t.ctx, &ops.ListGroupConfigsRequest{GroupIDs: batch}, api.Stale())
		if err == nil {
			t.setConfigs(batch, found.Groups)
		}
		return err
	})
	return err
}

// setConfigs applies configs to the groups. configs is in the order of ids, but omits the groups without a config, which get the defaults.
func (t *term) setConfigs(ids []string, configs []ops.GroupConfig) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, id := range ids {
		var config map[string]string
		if len(configs) > 0 && configs[0].GroupID == id {
			config = configs[0].Config
			configs = configs[1:]
		}
		if g := t.groups[id]; g != nil {
			g.configure(config)
		}
	}
}

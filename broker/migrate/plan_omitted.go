package migrate

import (
	"context"
	"regexp"
	"slices"
	"strings"

	"github.com/cpnode/cpnode/broker/internal/migration/groupcopy"
)

// An application that moves without its internal topics creates empty ones, and loses its state. Kafka does not record whose they
// are, so they are recognized by their names.

var (
	// streamsSuffix ends the name of a changelog, a repartition topic, or a topic of a foreign-key join.
	streamsSuffix = regexp.MustCompile(`-(changelog|repartition|(?i:subscription-(registration|response))(-\d+)?-topic)$`)
	// connectName splits the usual names of Connect's three topics, such as connect-configs, around the word that differs.
	connectName = regexp.MustCompile(`^(.*)(config|offset|status)(?:es|s)?(.*)$`)
)

const (
	// connectTopicKinds are config, offset and status.
	connectTopicKinds = 3
	// sinkGroupPrefix begins the group id of a sink connector.
	sinkGroupPrefix = "connect-"
)

// omittedTopics returns, in order, the internal topics that belong with the selection, but are neither in it nor copied already.
func (c *Controller) omittedTopics(ctx context.Context, s *selection, groups []groupcopy.Group) ([]string, error) {
	groups = filter(groups, func(g groupcopy.Group) bool { return len(g.Topics) > 0 })
	names := slices.Concat(s.streamsTopics(groups), s.connectTopics(groups))
	names = slices.DeleteFunc(names, s.has)
	slices.Sort(names)
	names = slices.Compact(names[:min(len(names), maxListed)])
	here, err := c.find(ctx, names)
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(names, func(name string) bool { return here[name] != nil && isCopy(here[name]) }), nil
}

func (s *selection) has(name string) bool { return s.Topics[name] != nil }

// streamsTopics returns those that begin with the id of a group, which Streams takes from its application.id.
func (s *selection) streamsTopics(groups []groupcopy.Group) (names []string) {
	ids := map[string]bool{}
	for _, g := range groups {
		ids[g.ID] = true
	}
	for name := range s.all {
		if !streamsSuffix.MatchString(name) {
			continue
		}
		for i := range len(name) {
			if name[i] == '-' && ids[name[:i]] {
				names = append(names, name)
				break
			}
		}
	}
	return names
}

// connectTopics returns each set of three of which one is selected. If a sink connector reads the selection it returns all sets,
// since nothing tells which is that connector's.
func (s *selection) connectTopics(groups []groupcopy.Group) (names []string) {
	type stem struct{ before, after string }
	sets := map[stem][]string{}
	for name := range s.all {
		if parts := connectName.FindStringSubmatch(name); parts != nil {
			key := stem{parts[1], parts[3]}
			sets[key] = append(sets[key], name)
		}
	}
	hasSink := slices.ContainsFunc(groups, func(g groupcopy.Group) bool { return strings.HasPrefix(g.ID, sinkGroupPrefix) })
	for _, set := range sets {
		if len(set) >= connectTopicKinds && (hasSink || slices.ContainsFunc(set, s.has)) {
			names = append(names, set...)
		}
	}
	return names
}

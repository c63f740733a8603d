package migrate

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

const (
	// maxProposals are in flight at once, so that the entries of many topics share writes of the raft log.
	maxProposals = 64
	// maxConflicts bounds the attempts of a compare-and-set.
	maxConflicts = 5
	// maxFailureBytes is below the limit of MigrationControl.Failure.
	maxFailureBytes = 2000
	// maxNamed items are named in a message.
	maxNamed = 5
)

func (c *Controller) limits() ops.Limits { return c.plane.Settings().Limits }

// find reads the live topics of those names linearizably.
func (c *Controller) find(ctx context.Context, names []string) (map[string]*ops.TopicInfo, error) {
	found := map[string]*ops.TopicInfo{}
	for some := range slices.Chunk(names, c.limits().Items) {
		response, err := c.plane.FindTopics(ctx, &ops.FindTopicsRequest{TopicNames: some})
		if err != nil {
			return nil, err
		}
		for _, t := range pointers(response.Topics) {
			found[t.TopicName] = t
		}
	}
	return found, nil
}

// reread returns the current state of the copies that matched and still do.
func (c *Controller) reread(ctx context.Context, topics []*ops.TopicInfo, match func(*ops.TopicInfo) bool) ([]*ops.TopicInfo, error) {
	topics = filter(topics, match)
	found, err := c.find(ctx, namesOf(topics))
	var current []*ops.TopicInfo
	for _, old := range topics {
		if t := found[old.TopicName]; t != nil && t.TopicID == old.TopicID && match(t) {
			current = append(current, t)
		}
	}
	return current, err
}

// namedCopies returns the copies that a command names, without those whose migration is finished.
func (c *Controller) namedCopies(ctx context.Context, names []string) ([]*ops.TopicInfo, error) {
	names = slices.Compact(slices.Sorted(slices.Values(names)))
	found, err := c.find(ctx, names)
	if err != nil {
		return nil, err
	}
	var copies []*ops.TopicInfo
	for _, name := range names {
		if found[name] == nil || !isCopy(found[name]) {
			return nil, notMigrating(name)
		}
		copies = append(copies, found[name])
	}
	return filter(copies, isActive), nil
}

func notMigrating(name string) error {
	return invalid("topic %q is not being migrated: cpnode migrate status lists the topics that are", name)
}

// listTopics returns the topics that match, deleted ones included.
func (c *Controller) listTopics(ctx context.Context, match func(*ops.TopicInfo) bool) (topics []*ops.TopicInfo, err error) {
	for request := (&ops.ListTopicsRequest{Limit: 1000}); ; {
		page, err := c.plane.ListTopics(ctx, request)
		if err != nil {
			return nil, err
		}
		topics = append(topics, filter(pointers(page.Topics), match)...)
		if page.Next == "" {
			return topics, nil
		}
		request.After = page.Next
	}
}

// logsOf returns each topic's logs by partition. The leader's own state is as new as its last linearizable read or write.
func (c *Controller) logsOf(ctx context.Context, topics ...*ops.TopicInfo) (map[string][]ops.LogInfo, error) {
	logs := map[string][]ops.LogInfo{}
	for _, t := range topics {
		described, err := c.plane.DescribeTopic(ctx, &ops.DescribeTopicRequest{TopicID: t.TopicID}, api.Stale())
		if err != nil {
			return nil, err
		}
		logs[t.TopicName] = described.Logs
	}
	return logs, nil
}

// latestOffset is the timestamp that asks for the end of a log.
const latestOffset = -1

// offsetAt looks a timestamp up in a copy. It returns -1 if no record is that late.
func (c *Controller) offsetAt(ctx context.Context, l *ops.LogInfo, timestamp int64, readCommitted bool) (int64, error) {
	asked := []ops.ListOffset{{TopicID: l.TopicID, Partition: l.Partition, Timestamp: timestamp}}
	listed, err := c.plane.ListOffsets(ctx, &ops.ListOffsetsRequest{Requests: asked, ReadCommitted: readCommitted}, api.Stale())
	if err != nil {
		return 0, err
	}
	if code := listed.Responses[0].Error; code != ops.None {
		return 0, fmt.Errorf("cannot list the offsets of partition %d of topic %s: %s", l.Partition, l.TopicID, code)
	}
	return listed.Responses[0].Offset, nil
}

// update takes a step if the migration is still as t has it, and brings t up to date either way.
func (c *Controller) update(ctx context.Context, t *ops.TopicInfo, r ops.UpdateMigrationRequest) error {
	for {
		r.TopicID = t.TopicID
		r.Version = t.Migration.Version
		response, err := c.plane.UpdateMigration(ctx, &r)
		if err != nil {
			return err
		}
		t.Migration = response.Migration
		if !response.More {
			return rejected(t, response.Error, response.Message)
		}
	}
}

func (c *Controller) act(ctx context.Context, t *ops.TopicInfo, action string) error {
	return c.update(ctx, t, ops.UpdateMigrationRequest{Action: action})
}

// setControl changes the controller's record, unless the migration has changed since t was read.
func (c *Controller) setControl(ctx context.Context, t *ops.TopicInfo, change func(*store.MigrationControl)) error {
	control := t.Migration.Control
	change(&control)
	if sameControl(control, t.Migration.Control) {
		return nil
	}
	return c.update(ctx, t, ops.UpdateMigrationRequest{Action: ops.MigrationControl, Control: control})
}

func sameControl(a, b store.MigrationControl) bool {
	if len(a.Original)+len(b.Original) == 0 {
		a.Original = nil
		b.Original = nil
	}
	return reflect.DeepEqual(a, b)
}

// errConflict is that of a step which was decided on an old state.
var errConflict = errors.New("its migration was changed concurrently; repeat the command")

// retryConflicts repeats a command that a job got in the way of.
func retryConflicts(command func() error) (err error) {
	for range maxConflicts {
		if err = command(); !errors.Is(err, errConflict) {
			break
		}
	}
	return err
}

func rejected(t *ops.TopicInfo, code ops.Code, message string) error {
	switch code {
	case ops.None:
		return nil
	case ops.InvalidUpdateVersion:
		return fmt.Errorf("topic %s: %w", t.TopicName, errConflict)
	}
	return fmt.Errorf("topic %s: %s: %s", t.TopicName, code, message)
}

// forEach calls do for all topics concurrently, even after an error.
func forEach(topics []*ops.TopicInfo, do func(*ops.TopicInfo) error) error {
	var group errgroup.Group
	group.SetLimit(maxProposals)
	for _, t := range topics {
		group.Go(func() error { return do(t) })
	}
	return group.Wait()
}

func isCopy(t *ops.TopicInfo) bool     { return t.Origin == store.OriginCopy.String() }
func isActive(t *ops.TopicInfo) bool   { return t.Migration.Active() && t.DeletedAt < 0 }
func isClassic(t *ops.TopicInfo) bool  { return t.Migration.State == ops.StateClassic }
func isUnsealed(t *ops.TopicInfo) bool { return t.Migration.Unsealed() }
func hasSource(t *ops.TopicInfo) bool  { return t.Migration.HasSource() }

func filter[T any](items []T, keep func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(items), func(item T) bool { return !keep(item) })
}

func pointers(topics []ops.TopicInfo) []*ops.TopicInfo {
	all := make([]*ops.TopicInfo, len(topics))
	for i := range topics {
		all[i] = &topics[i]
	}
	return all
}

func namesOf(topics []*ops.TopicInfo) []string {
	names := make([]string, len(topics))
	for i, t := range topics {
		names[i] = t.TopicName
	}
	return names
}

// enumerate joins the first items, and counts the others.
func enumerate(items []string, separator string) string {
	if len(items) <= maxNamed {
		return strings.Join(items, separator)
	}
	return fmt.Sprintf("%s%sand %d more", strings.Join(items[:maxNamed], separator), separator, len(items)-maxNamed)
}

// messageOf returns at most limit bytes of an error's text, without its code. That of nil is empty.
func messageOf(err error, limit int) string {
	if err == nil {
		return ""
	}
	text := strings.TrimPrefix(err.Error(), string(ops.InvalidRequest)+": ")
	return strings.ToValidUTF8(text[:min(len(text), limit)], "")
}

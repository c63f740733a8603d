package main

import (
	"context"
	"fmt"
	"slices"

	"github.com/cpnode/cpnode/internal/topicadmin"
	"github.com/cpnode/cpnode/ops"
)

// The values of --if-deleted.
const (
	ifDeletedRestore = "restore"
	ifDeletedCreate  = "create"
)

// planDeletedTopic handles a declared topic that does not exist. It reports whether it is restored.
func (p *applyPlan) planDeletedTopic(ctx context.Context, want declaredTopic, trash []ops.TopicInfo) (restored bool, _ error) {
	named := slices.DeleteFunc(slices.Clone(trash), func(t ops.TopicInfo) bool { return t.TopicName != want.Name })
	if len(named) == 0 || p.ifDeleted == ifDeletedCreate {
		return false, nil
	}
	t := named[len(named)-1]
	switch {
	case p.ifDeleted == ifDeletedRestore && len(named) > 1:
		return false, fmt.Errorf("%d deleted topics have this name: choose one with `%s topic undelete`", len(named), program)
	case p.ifDeleted == ifDeletedRestore:
		p.add(actionRestore, "topic", want.Name, []string{"deleted at " + at(t.DeletedAt)}, func() error {
			_, err := topicadmin.Undelete(ctx, p.Client, t.TopicID, want.Name)
			return err
		})
		return true, p.planAlter(ctx, want, &t)
	case p.prunes("topics") && p.dryRun: // it changes nothing, and scripts rely on its plan
		warn(p.cmd, fmt.Sprintf("topic %s is in the trash, so without --dry-run this needs --if-deleted restore or create", want.Name))
		return false, nil
	case p.prunes("topics"): // a file that was reverted; without --prune, only a person can have deleted the topic
		return false, fmt.Errorf("%s: use --if-deleted restore to get them back, or --if-deleted create for an empty topic",
			topicadmin.TrashState(t))
	}
	warnOfEach(p.cmd, []string{topicadmin.EmptyTopicWarning(t)})
	return false, nil
}

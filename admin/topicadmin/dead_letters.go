package topicadmin

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/cpnode/cpnode/admin/review"
	"github.com/cpnode/cpnode/internal/base/safetext"
	"github.com/cpnode/cpnode/internal/kafka/groupconfig"
	"github.com/cpnode/cpnode/internal/kafka/topicconfig"
	"github.com/cpnode/cpnode/ops"
)

// deadLetterIndex has the groups that use each dead-letter topic.
type deadLetterIndex struct {
	groups map[string][]string // by topic name
	err    error               // why the groups are unknown
}

// warnOfDeadLetters precedes a change after which a topic takes no dead-letter records.
func (p *Planner) warnOfDeadLetters(ctx context.Context, r *review.Review, t *ops.TopicInfo) {
	if t.DeletedAt >= 0 || !topicconfig.DeadLetterEnable.Of(t.Config) {
		return
	}
	if p.deadLetters == nil {
		p.deadLetters = &deadLetterIndex{groups: map[string][]string{}}
		p.deadLetters.err = p.listDeadLetterGroups(ctx)
	}
	switch groups := p.deadLetters.groups[t.TopicName]; {
	case p.deadLetters.err != nil:
		r.Warnf(review.Unchecked, "if topic %s is the dead-letter topic of a group, the group's failed records will wait; "+
			"the groups were not checked: %v", t.TopicName, p.deadLetters.err)
	case len(groups) > 0:
		r.Warnf(review.DeadLetterTopicInUse, "topic %s is the dead-letter topic of %s, whose failed records will wait",
			t.TopicName, nameGroups(groups))
	}
}

// listDeadLetterGroups fills p.deadLetters. It makes no request that would be denied.
func (p *Planner) listDeadLetterGroups(ctx context.Context) error {
	if viewer := p.cachedViewer(ctx); !viewer.SeesCluster || !viewer.SeesAllGroups {
		return errors.New("that requires the permission describe on the cluster, and no hidden groups")
	}
	for request := (&ops.ListGroupConfigsRequest{Limit: PageRows}); ; {
		page, err := p.Plane.ListGroupConfigs(ctx, request)
		if err != nil {
			return err
		}
		for _, g := range page.Groups {
			request.After = g.GroupID
			topic := g.Config[groupconfig.DeadLetterTopic.Name]
			isRedirected := p.Redirects != nil && p.Redirects(g.GroupID, topic)
			if topic != "" && !isRedirected {
				p.deadLetters.groups[topic] = append(p.deadLetters.groups[topic], safetext.Name(g.GroupID))
			}
		}
		if !page.More {
			return nil
		}
	}
}

func nameGroups(groups []string) string {
	const maxShown = 5
	switch {
	case len(groups) == 1:
		return "group " + groups[0]
	case len(groups) > maxShown:
		return fmt.Sprintf("the groups %s and %d more", strings.Join(groups[:maxShown], ", "), len(groups)-maxShown)
	}
	return "the groups " + strings.Join(groups, ", ")
}

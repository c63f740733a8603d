package topicadmin

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/cpnode/cpnode/admin/review"
	"github.com/cpnode/cpnode/api/console"
	"github.com/cpnode/cpnode/internal/base/words"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// DeleteQuestion asks whether to delete a topic, and says what it holds.
func DeleteQuestion(t *ops.DescribeTopicResponse) string {
	holds := words.Size(ByteSize(t))
	if t.DeletedAt >= 0 { // its logs do not tell their size
		holds = "deleted at " + words.Time(t.DeletedAt)
	}
	return fmt.Sprintf("Delete topic %s (%s): %s, %s?", t.TopicName, t.TopicID, words.Counted(t.Partitions, "partition"), holds)
}

// DeletionMode is the kind of a deletion.
type DeletionMode int

// The modes of deletion.
const (
	ToTrash     DeletionMode = iota
	Permanently              // also for a topic that is in the trash
	Prune                    // to the trash, which records that a declaration has omitted the topic
)

// Deletion is the plan to delete a topic.
type Deletion struct {
	review.Review
	Topic ops.TopicInfo
	// Permanent is also true for a topic that the trash cannot keep. Outlook is the sentence that reports it.
	Permanent bool
	Outlook   string
	// Table is zero if the topic has no table.
	Table store.TableID

	// Delete sets Applied and Result.
	Applied bool
	Result  ops.TrashedTopic

	mode DeletionMode
}

// PlanDeletions plans the deletion of each topic.
func (p *Planner) PlanDeletions(ctx context.Context, mode DeletionMode, topics ...ops.TopicInfo) (plans []*Deletion, _ error) {
	for _, t := range topics {
		plans = append(plans, &Deletion{Topic: t, mode: mode, Permanent: true, Outlook: "This cannot be undone."})
	}
	if mode != Permanently {
		if err := p.addOutlooks(ctx, plans); err != nil {
			return nil, err
		}
	}
	for _, d := range plans {
		d.Warn(review.HoldsSchemas, SchemasWarnings(d.Topic.TopicName)...)
		p.warnOfDeadLetters(ctx, &d.Review, &d.Topic)
		if table := p.tableOfTopic(ctx, &d.Topic, len(plans) > maxDescribed); table != nil {
			d.Table = table.TableID
			d.Warn(review.TableStays, tableStaysWarnings(table, d.Permanent)...)
		}
	}
	return plans, nil
}

// addOutlooks queries the leader, whose setting counts, for how long the trash would keep each topic.
func (p *Planner) addOutlooks(ctx context.Context, plans []*Deletion) error {
	whoRestores := sync.OnceValue(func() string { return WhoRestores(ctx, p.Plane) })
	for page := range slices.Chunk(plans, PageRows) {
		request := trashRequest(page)
		request.DryRun = true
		response, err := p.Plane.TrashTopics(ctx, request)
		if err != nil {
			return err
		}
		for i, d := range page {
			if purgeAt := response.Topics[i].PurgeAt; purgeAt != 0 {
				d.Permanent = false
				d.Outlook = "It can be restored until " + words.Time(purgeAt) + whoRestores() + "."
			}
		}
	}
	return nil
}

func trashRequest(plans []*Deletion) *ops.TrashTopicsRequest {
	request := &ops.TrashTopicsRequest{Now: plans[0].mode == Permanently, Pruned: plans[0].mode == Prune}
	for _, d := range plans {
		request.TopicIDs = append(request.TopicIDs, d.Topic.TopicID)
	}
	return request
}

// Delete applies the plans of one call of PlanDeletions, in order.
func (p *Planner) Delete(ctx context.Context, plans ...*Deletion) error {
	partitions := func(d *Deletion) int64 { return d.Topic.Partitions }
	return sendInBatches(ctx, p, plans, partitions, func(batch []*Deletion) error {
		response, err := p.trashBatch(ctx, batch)
		if err != nil {
			return err
		}
		for i, d := range batch {
			d.Applied = true
			d.Result = response.Topics[i]
		}
		return nil
	})
}

// trashBatch repeats a request whose outcome is unknown, as after a change of leader. That is safe: the request has ids, so it cannot
// delete a new topic of the same name, and a topic that is already in the trash stays as it is.
func (p *Planner) trashBatch(ctx context.Context, batch []*Deletion) (*ops.TrashTopicsResponse, error) {
	const maxRepeats = 3
	response, err := p.Plane.TrashTopics(ctx, trashRequest(batch))
	if !ops.HasCode(err, ops.OutcomeUnknown) {
		return response, review.RequestError(err, len(batch))
	}
	for repeats := 0; repeats < maxRepeats && ops.HasCode(err, ops.OutcomeUnknown) && ctx.Err() == nil; repeats++ {
		response, err = p.Plane.TrashTopics(ctx, trashRequest(batch))
	}
	if err != nil { // even after a rejection, the first request may have been applied
		return nil, review.Uncertain(fmt.Errorf("%w; it is safe to repeat the deletion", err), len(batch))
	}
	return response, nil
}

// WhoRestores continues a sentence which says that a topic can be restored. It is empty for a user who may do that. A permission on the
// topic is not enough, because the trash may hold a topic that had the name before that permission was granted.
func WhoRestores(ctx context.Context, plane UserPlane) string {
	viewer, err := plane.Viewer(ctx, &console.ViewerRequest{})
	if err == nil && viewer.MayRestoreTopics() {
		return ""
	}
	return ", but only with the permission alter on the cluster, which administrators have"
}

// Undelete restores a topic from the trash under a name.
func Undelete(ctx context.Context, plane Plane, id store.TopicID, name string) (*ops.UndeleteTopicResponse, error) {
	answer, err := plane.UndeleteTopic(ctx, &ops.UndeleteTopicRequest{TopicID: id, TopicName: name})
	switch {
	case err != nil:
		return nil, err
	case answer.Error == ops.TopicAlreadyExists:
		return nil, review.Noticef(review.NameTaken, "another topic is named %s: delete that one first", name)
	case answer.Error != ops.None:
		return nil, fmt.Errorf("topic %s: %s: %s", name, answer.Error, answer.Message)
	}
	return answer, nil
}

// InTrash is those of the topics that can be brought back, oldest deletion first.
func InTrash(topics []ops.TopicInfo) []ops.TopicInfo {
	kept := slices.DeleteFunc(slices.Clone(topics), func(t ops.TopicInfo) bool { return t.PurgeAt == 0 })
	slices.SortStableFunc(kept, func(a, b ops.TopicInfo) int { return cmp.Compare(a.DeletedAt, b.DeletedAt) })
	return kept
}

// TrashState continues a sentence that begins with a deleted topic.
func TrashState(t ops.TopicInfo) string {
	return fmt.Sprintf("was deleted at %s, and its records are in the trash until %s", words.Time(t.DeletedAt), words.Time(t.PurgeAt))
}

// UseListing gives the planner the topics that the caller has already listed, so that its plans do not list them again.
func (p *Planner) UseListing(topics []ops.TopicInfo) {
	p.trash = map[string][]ops.TopicInfo{}
	for _, t := range InTrash(topics) {
		p.trash[t.TopicName] = append(p.trash[t.TopicName], t)
	}
}

// InTrash returns the restorable topics of a name, oldest deletion first. It returns none if the topics cannot be listed, because a user
// who may create a topic need not be allowed to see any.
func (p *Planner) InTrash(ctx context.Context, name string) []ops.TopicInfo {
	if p.trash == nil {
		all, _ := ListVisible(ctx, p.Plane)
		p.UseListing(cmp.Or(all, &ops.ListTopicsResponse{}).Topics)
	}
	return p.trash[name]
}

// IsInTrash returns a function that reports whether InTrash has a topic of a name.
func (p *Planner) IsInTrash(ctx context.Context) func(name string) bool {
	return func(name string) bool { return len(p.InTrash(ctx, name)) > 0 }
}

func (p *Planner) warnOfNameInTrash(ctx context.Context, c *Change) {
	named := p.InTrash(ctx, c.Topic.TopicName)
	if len(named) == 0 || named[len(named)-1].OffsetsFeed { // a new offsets feed is filled again, so the old one holds nothing more
		return
	}
	deleted := named[len(named)-1]
	warning := review.Noticef(review.NameInTrash, "topic %s %s; the new topic is empty", deleted.TopicName, TrashState(deleted))
	warning.Subject = deleted.TopicID.String()
	c.Warnings = append(c.Warnings, warning)
}

package topicadmin

import (
	"cmp"
	"context"
	"fmt"
	"slices"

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

// Final is the outlook of a permanent deletion, or the end of it.
const Final = "This cannot be undone."

// DeletionOutlook says whether a deletion could be undone. The leader is asked, since its setting counts.
func DeletionOutlook(ctx context.Context, plane UserPlane, id store.TopicID, now bool) (string, error) {
	if now {
		return Final, nil
	}
	answer, err := plane.TrashTopics(ctx, &ops.TrashTopicsRequest{TopicIDs: []store.TopicID{id}, DryRun: true})
	switch {
	case err != nil:
		return "", err
	case answer.Topics[0].PurgeAt == 0:
		return Final, nil
	}
	return "It can be restored until " + words.Time(answer.Topics[0].PurgeAt) + WhoRestores(ctx, plane) + ".", nil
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

// Delete moves a topic to the trash, or deletes the topic permanently if now is set.
func Delete(ctx context.Context, plane Plane, id store.TopicID, now bool) (*ops.TrashedTopic, error) {
	trashed, err := plane.TrashTopics(ctx, &ops.TrashTopicsRequest{TopicIDs: []store.TopicID{id}, Now: now})
	if err != nil {
		return nil, err
	}
	return &trashed.Topics[0], nil
}

// Prune is Delete for a topic that a declaration lacks. The trash remembers that.
func Prune(ctx context.Context, plane Plane, id store.TopicID) error {
	_, err := plane.TrashTopics(ctx, &ops.TrashTopicsRequest{TopicIDs: []store.TopicID{id}, Pruned: true})
	return err
}

// Undelete restores a topic from the trash under a name.
func Undelete(ctx context.Context, plane Plane, id store.TopicID, name string) (*ops.UndeleteTopicResponse, error) {
	answer, err := plane.UndeleteTopic(ctx, &ops.UndeleteTopicRequest{TopicID: id, TopicName: name})
	switch {
	case err != nil:
		return nil, err
	case answer.Error == ops.TopicAlreadyExists:
		return nil, fmt.Errorf("another topic is named %s: delete that one first, or restore this one under another name with --name", name)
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

// EmptyTopicWarning precedes the creation of a topic with the name of a deleted one.
func EmptyTopicWarning(deleted ops.TopicInfo) string {
	return fmt.Sprintf("topic %s %s; the new topic is empty. `cpnode topic undelete %s --name NAME` restores them, "+
		"with the permission alter on the cluster", deleted.TopicName, TrashState(deleted), deleted.TopicID)
}

// NameInTrashWarnings has the EmptyTopicWarning of a new topic, if it needs one. It has none if the topics cannot be
// listed: a user who may create a topic need not be allowed to see any.
func NameInTrashWarnings(ctx context.Context, plane Plane, name string) []string {
	all, err := ListVisible(ctx, plane)
	if err != nil {
		return nil
	}
	// A new offsets feed is filled again, so nothing is left behind in the old one.
	named := InTrash(slices.DeleteFunc(all.Topics, func(t ops.TopicInfo) bool { return t.TopicName != name || t.OffsetsFeed }))
	if len(named) == 0 {
		return nil
	}
	return []string{EmptyTopicWarning(named[len(named)-1])}
}

// Package topicinfo looks up and describes topics, for the several families of commands that name one.
package topicinfo

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/tables"
)

// Refused is the error of an item of a response, or nil for NONE.
func Refused(what string, code ops.Code) error {
	if code == ops.None {
		return nil
	}
	return fmt.Errorf("%s: %s", what, code)
}

// TableName is the name of a table with its namespace.
func TableName(t *ops.TableInfo) string { return tables.Namespace + "." + t.Name }

// ErrNoTopic is wrapped by Describe for a topic that does not exist.
var ErrNoTopic = errors.New(string(ops.UnknownTopicOrPartition))

// Describe finds a topic by its name or its id.
func Describe(ctx context.Context, client *api.Client, nameOrID string) (*ops.DescribeTopicResponse, error) {
	topic, err := client.DescribeTopic(ctx, &ops.DescribeTopicRequest{TopicName: nameOrID})
	if id, parseErr := store.ParseTopicID(nameOrID); err == nil && topic.Error != ops.None && parseErr == nil {
		topic, err = client.DescribeTopic(ctx, &ops.DescribeTopicRequest{TopicID: id})
	}
	if err != nil {
		return nil, err
	}
	if topic.Error == ops.UnknownTopicOrPartition {
		return nil, fmt.Errorf("topic %s: %w; `%s topic list` lists the topics", nameOrID, ErrNoTopic, cli.Program)
	}
	return topic, Refused("topic "+nameOrID, topic.Error)
}

// PositionHelp explains positions, for the help of the commands that take one.
const PositionHelp = `A position applies to each partition, and is limited to its offset range:
  start, end              its first record, or after its last
  1500                    an offset
  -10                     10 records before the end
  -1h, -7d                that long ago
  2026-01-31T08:00:00Z    a timestamp; UTC without a zone; or @UNIX_TIME`

// PrintDeleted prints none when there are none.
func PrintDeleted(p *output.Printer, topics []ops.TopicInfo, none string) {
	for _, t := range topics {
		p.Row(t.TopicName, t.TopicID.String(), t.Partitions, output.Time(t.DeletedAt), output.Time(cmp.Or(t.PurgeAt, -1)))
	}
	p.TableOr(none, "NAME", "ID", "PARTITIONS LEFT", "DELETED", "RESTORABLE UNTIL")
}

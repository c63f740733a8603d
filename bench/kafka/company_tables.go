package kafka

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/server/localcluster"
	"github.com/cpnode/cpnode/tables"
)

// tableLags are the largest ages of a record that a table lacked. They can fall short of the true ones by the time between two polls.
type tableLags struct{ aroundAbsence, otherwise time.Duration }

// watchLag polls all tables until running ends.
func (c *companyRun) watchLag(ctx, running context.Context) error {
	interval := max(c.minute/30, 100*time.Millisecond)
	for sleep.For(running, interval) == nil {
		for _, topic := range c.quietTopics {
			backlog, err := c.backlogOf(ctx, topic)
			age := backlog.Age(time.Now())
			switch {
			case err != nil:
				return err
			case c.clock.isAroundAbsence.Load():
				c.lag.aroundAbsence = max(c.lag.aroundAbsence, age)
			default:
				c.lag.otherwise = max(c.lag.otherwise, age)
			}
		}
	}
	return nil
}

// backlogOf retries, because the cluster has no leader for a moment when the node leaves.
func (c *companyRun) backlogOf(ctx context.Context, topic *companyTopic) (tables.Backlog, error) {
	var t *ops.DescribeTableResponse
	var failed error
	err := localcluster.Eventually(ctx, "a description of the table of "+topic.name, func() (bool, error) {
		t, failed = c.plane.DescribeTable(ctx, &ops.DescribeTableRequest{TopicName: topic.name})
		return failed == nil, nil
	})
	if err != nil {
		return tables.Backlog{}, errors.Join(err, failed)
	}
	if t.Error != ops.None {
		return tables.Backlog{}, fmt.Errorf("describing the table of %s: %s", topic.name, t.Error)
	}
	return tables.BacklogOf(t), nil
}

// awaitTables fails unless each table gets exactly the rows of its topic. The producers must have ended.
func (c *companyRun) awaitTables(ctx context.Context) error {
	if err := c.hurryTables(ctx); err != nil {
		return err
	}
	l := &lake{peer: c.peer, plane: c.plane}
	for _, topic := range c.quietTopics {
		// An upsert table has the right number of rows long before it has the last record of each key.
		err := localcluster.Within(ctx, conversionPatience, "the last records in the table of "+topic.name, func() (bool, error) {
			backlog, err := c.backlogOf(ctx, topic)
			return backlog.Records == 0, err
		})
		if err != nil {
			return err
		}
		if _, err := l.awaitTable(ctx, topic.name, topic.rows()); err != nil {
			return err
		}
	}
	return nil
}

// hurryTables shortens the lag when all has been measured, so that the check of the rows does not wait for another cycle.
func (c *companyRun) hurryTables(ctx context.Context) error {
	client, err := c.client(anyZone)
	if err != nil {
		return err
	}
	defer client.Close()
	var names []string
	for _, topic := range c.quietTopics {
		names = append(names, topic.name)
	}
	shortLag := []kadm.AlterConfig{{Name: "table.max.lag.ms", Value: new("1000")}}
	responses, err := kadm.NewClient(client).AlterTopicConfigs(ctx, shortLag, names...)
	for _, response := range responses {
		if response.Err != nil {
			return fmt.Errorf("shortening the lag of %s: %w: %s", response.Name, response.Err, response.ErrMessage)
		}
	}
	return err
}

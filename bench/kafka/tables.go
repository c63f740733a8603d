package kafka

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/net/loopback"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/server/localcluster"
)

// tablesSet names the works that measure topics as Iceberg tables.
const tablesSet = "tables"

// conversionPatience is how long a table may take to get all records of its topic.
const conversionPatience = 5 * time.Minute

// lake is a cluster whose registry has the schema of orders.
type lake struct {
	*peer
	orders *avroOrders
	plane  *api.Client
}

// onLake measures a new cluster with these flags, on a new bucket.
func (r *run) onLake(ctx context.Context, m func(context.Context, *lake) error, flags ...string) error {
	r.setting("Avro records with 20 fields")
	addr, err := loopback.FreeAddr()
	if err != nil {
		return err
	}
	withRegistry := func(p *peer) {
		first := p.cluster.Nodes[0]
		first.Flags = append(first.Flags, "--schema.registry.addr", addr)
	}
	return r.onNodes(ctx, withRegistry, func(ctx context.Context, p *peer) error {
		id, err := registerOrders(ctx, addr)
		if err != nil {
			return err
		}
		plane, err := p.cluster.Client()
		if err != nil {
			return err
		}
		defer plane.Close()
		return m(ctx, &lake{p, newAvroOrders(id), plane})
	}, flags...)
}

// registerOrders registers the schema under the name of its record, so that the tables of all topics trust the schema. It retries,
// because the registry of a new cluster is unavailable until it has created its topic.
func registerOrders(ctx context.Context, addr string) (id int, _ error) {
	registry, err := sr.NewClient(sr.URLs("http://" + addr))
	if err != nil {
		return 0, err
	}
	var rejected error
	err = localcluster.Eventually(ctx, "the schema registry", func() (bool, error) {
		id, rejected = registry.RegisterSchema(ctx, "Order", sr.Schema{Schema: orderSchema}, -1, -1)
		return rejected == nil, nil
	})
	return id, errors.Join(err, rejected)
}

// orderStream creates a topic of orders that go through the bucket, and its producers.
func (l *lake) orderStream(ctx context.Context, partitions int, producers []string, with ...clientSetting) (*stream, error) {
	config := streamConfig{partitions: partitions, route: viaBucket, producers: producers, settings: with, value: l.orders.value}
	return l.stream(ctx, config)
}

// enableTables makes these topics tables.
func (l *lake) enableTables(ctx context.Context, maxLag time.Duration, topics []string, more ...kadm.AlterConfig) error {
	lagMs := fmt.Sprint(maxLag.Milliseconds())
	l.run.setting("`table.max.lag.ms=" + lagMs + "`")
	c, err := l.client(anyZone)
	if err != nil {
		return err
	}
	defer c.Close()
	configs := []kadm.AlterConfig{{Name: "table.enable", Value: new("true")}, {Name: "table.max.lag.ms", Value: &lagMs}}
	responses, err := kadm.NewClient(c).AlterTopicConfigs(ctx, append(configs, more...), topics...)
	for _, response := range responses {
		if response.Err != nil {
			return fmt.Errorf("enabling the table of %s: %w: %s", response.Name, response.Err, response.ErrMessage)
		}
	}
	return err
}

// awaitTable returns a topic's table once that has a commit and so many rows. It fails if there are more, or if any did not decode:
// such rows take less work, and would flatter the figures.
func (l *lake) awaitTable(ctx context.Context, topic string, rows int64) (t *ops.DescribeTableResponse, _ error) {
	err := localcluster.Within(ctx, conversionPatience, fmt.Sprintf("%d rows in the table of %s", rows, topic), func() (_ bool, err error) {
		t, err = l.plane.DescribeTable(ctx, &ops.DescribeTableRequest{TopicName: topic})
		switch {
		case err != nil:
			return false, err
		case t.Error != ops.None || t.Problem != "":
			return false, fmt.Errorf("the table of %s does not get its records: %s %s", topic, t.Error, t.Problem)
		case t.Totals.Rows > rows || t.Totals.Undecoded > 0:
			return false, fmt.Errorf("the table of %s has %d rows for %d records, and %d did not decode",
				topic, t.Totals.Rows, rows, t.Totals.Undecoded)
		}
		return t.Version > 0 && t.Totals.Rows == rows, nil
	})
	return t, err
}

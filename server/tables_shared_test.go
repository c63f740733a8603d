package server_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/test/framework/testbed"
)

func TestTheTablesOfABrokerAreDueTogether(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		const lag = 10 * time.Second
		c := t.NodeConfig()
		c.Kafka.TableMaxLag = lag
		s := t.StartReadyNode(c)
		names := []string{"a", "b", "c", "d"}
		createTables(t, s, names...)
		awaitCommits(t, s)
		client := kafkaClient(t, s)
		for _, name := range names { // alone, each would be due two seconds after the one before
			record := &kgo.Record{Topic: name, Value: fmt.Append(nil, "of ", name)}
			require.NoError(t, client.ProduceSync(t.Context(), record).FirstErr())
			time.Sleep(lag / 5)
		}
		var tables []ops.TableInfo
		t.Eventually("a row in each table", func() bool {
			tables = awaitCommits(t, s)
			var rows int64
			for _, table := range tables {
				rows += table.Totals.Rows
			}
			return rows == int64(len(names))
		})
		for _, table := range tables {
			require.InDelta(t, tables[0].CommittedAt, table.CommittedAt, 1000, table.Name)
		}
	})
}

package broker

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/internal/kafka/recordbatch/batchtest"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

// pacedTimes fills the window of a producer that has caught up, and returns the sum of its throttle times.
func pacedTimes(t *testing.T, b *countedBroker, software string, transactionalID *string) (sum int32) {
	l := dialWith(t, b.addr, software)
	l.produce("paced", batchtest.Of(1, nil)) // the next object then stays open for the whole interval
	var requests []kmsg.Request
	for _, records := range []int{100, 1, 1, 1, 1} {
		r := producing("paced", -1, batchtest.Of(records, nil))
		r.TransactionID = transactionalID
		l.send(r)
		requests = append(requests, r)
	}
	for _, r := range requests {
		response := l.receive(r)
		require.NoError(t, firstError(response))
		sum += response.(*kmsg.ProduceResponse).ThrottleMillis
	}
	return sum
}

func TestOnlyJavasPlainProducerIsPaced(t *testing.T) {
	for name, c := range map[string]struct {
		software         string
		transactionalID  *string
		enabled, isPaced bool
	}{
		"Java":            {"apache-kafka-java", nil, true, true},
		"a transaction":   {"apache-kafka-java", new("id"), true, false},
		"another library": {"kgo", nil, true, false},
		"turned off":      {"apache-kafka-java", nil, false, false},
	} {
		t.Run(name, func(t *testing.T) {
			simtime.Run(t, func(t *testing.T) {
				b := startCounted(t, func(_ *raftnode.Config, config *Config) {
					config.CommitInterval = time.Second
					config.PaceProducers = c.enabled
				})
				b.addTopicWith(t, "paced", map[string]string{"diskless.latency": "bucket"})
				if c.isPaced { // on a busy machine, a commit can take the whole interval
					until(t, "a throttle time", func() bool { return pacedTimes(t, b, c.software, c.transactionalID) > 0 })
					return
				}
				require.Zero(t, pacedTimes(t, b, c.software, c.transactionalID))
			})
		})
	}
}

package transactions

import (
	"context"
	"math/rand/v2"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/jepsen/kafka"
	"github.com/cpnode/cpnode/test/framework/must"
)

// site is how the clients reach their cluster.
type site struct {
	bootstrap []string       // of the libraries, which may be a proxy's addresses
	brokers   []kafka.Broker // of the scripts, without a proxy
	dial      kafka.Dial
	logDir    string // for the errors of the copiers
}

func (s *site) anyBroker() *conn { return s.connect(s.brokers[rand.N(len(s.brokers))].Addr) }

func (s *site) newClient(options ...kgo.Opt) *kgo.Client {
	return must.Get(kgo.NewClient(append(options, kgo.SeedBrokers(s.bootstrap...), kgo.Dialer(s.dial))...))
}

// administer repeats a call until it succeeds, each time with a client that has no stale metadata.
func (s *site) administer(ctx context.Context, what string, call func(*kadm.Client)) {
	must.Retry(ctx, what, func() {
		client := s.newClient()
		defer client.Close()
		call(kadm.NewClient(client))
	})
}

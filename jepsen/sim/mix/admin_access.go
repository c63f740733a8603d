package mix

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/cpnode/cpnode/jepsen/kafka"
	"github.com/cpnode/cpnode/test/framework/must"
)

// throttles counts the responses with a throttle time.
type throttles struct{ atomic.Int64 }

// OnBrokerThrottle implements kgo.HookBrokerThrottle.
func (t *throttles) OnBrokerThrottle(kgo.BrokerMetadata, time.Duration, bool) { t.Add(1) }

// produceOnce writes a record that the ledger does not know, so its topic must be a chore's own.
func (a *actor) produceOnce(ctx context.Context, topic string, bytes int, options ...kgo.Opt) error {
	producer, closeProducer := a.connect(append(options, kgo.DisableIdempotentWrite())...)
	defer closeProducer()
	defer context.AfterFunc(ctx, closeProducer)()
	return producer.ProduceSync(ctx, &kgo.Record{Topic: topic, Value: kafka.Ballast(bytes)}).FirstErr()
}

// limitClient demands that a quota slows its client down, and goes when it is removed.
func (a *actor) limitClient(ctx context.Context, name string) {
	must.Get(a.admin.CreateTopic(ctx, 1, -1, nil, name))
	entity := kadm.ClientQuotaEntity{{Type: "client-id", Name: &name}}
	filter := []kadm.DescribeClientQuotaComponent{{Type: "client-id", MatchName: &name}}
	change := func(op kadm.AlterClientQuotaOp, quotas int) {
		entries := []kadm.AlterClientQuotaEntry{{Entity: entity, Ops: []kadm.AlterClientQuotaOp{op}}}
		must.Do(must.Get(a.admin.AlterClientQuotas(ctx, entries))[0].Err)
		eventually(ctx, func() {
			described := must.Get(a.admin.DescribeClientQuotas(ctx, true, filter))
			must.Hold(len(described) == quotas, "%s has the quotas %+v", name, described)
		})
	}
	change(kadm.AlterClientQuotaOp{Key: "producer_byte_rate", Value: 1024}, 1)
	var throttled throttles
	eventually(ctx, func() {
		must.Do(a.produceOnce(ctx, name, 12<<10, kgo.ClientID(name), kgo.WithHooks(&throttled)))
		must.Hold(throttled.Load() > 0, "%s is not throttled", name)
	})
	change(kadm.AlterClientQuotaOp{Key: "producer_byte_rate", Remove: true}, 0)
	must.Do(must.Get(a.admin.DeleteTopic(ctx, name)).Err)
}

// authorizeUser demands that a user may write exactly while an ACL allows it.
func (a *actor) authorizeUser(ctx context.Context, name string) {
	const password, iterations = "a password of the simulator", 4096
	must.Get(a.admin.CreateTopic(ctx, 1, -1, nil, name))
	user := kadm.UpsertSCRAM{User: name, Mechanism: kadm.ScramSha256, Iterations: iterations, Password: password}
	must.Do(must.Get(a.admin.AlterUserSCRAMs(ctx, nil, []kadm.UpsertSCRAM{user})).Error())
	must.Do(must.Get(a.admin.DescribeUserSCRAMs(ctx, name)).Error())
	login := kgo.SASL(scram.Auth{User: name, Pass: password}.AsSha256Mechanism())
	acl := kadm.NewACLs().Allow("User:" + name).AllowHosts("*").Topics(name).Operations(kadm.OpWrite)
	acl.ResourcePatternType(kadm.ACLPatternLiteral)
	must.Do(must.Get(a.admin.CreateACLs(ctx, acl))[0].Err)
	described := must.Get(a.admin.DescribeACLs(ctx, acl))
	must.Hold(len(described[0].Described) == 1, "%s has the ACLs %+v", name, described)
	eventually(ctx, func() { must.Do(a.produceOnce(ctx, name, 1, login)) })
	must.Do(must.Get(a.admin.DeleteACLs(ctx, acl))[0].Err)
	eventually(ctx, func() {
		err := a.produceOnce(ctx, name, 1, login)
		must.Hold(errors.Is(err, kerr.TopicAuthorizationFailed), "a write without permission has the result %v", err)
	})
	a.observer.Reach(unauthorizedWrite)
	must.Do(must.Get(a.admin.AlterUserSCRAMs(ctx, []kadm.DeleteSCRAM{{User: name, Mechanism: kadm.ScramSha256}}, nil)).Error())
	must.Do(must.Get(a.admin.DeleteTopic(ctx, name)).Err)
}

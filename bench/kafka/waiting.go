package kafka

import (
	"context"
	"errors"
	"time"
)

// smallRate is records a second, where latency and idle cost count.
const smallRate = 100

// maxDisturbedP99 bounds the p99 of small writes beside another load, in ms. Undisturbed writes take about 2 ms, so a ratio to them
// would measure mostly noise.
const maxDisturbedP99 = 25

var smallStream = streamConfig{partitions: 3, producers: zones[:1]}

// steady is a flow at the small rate, after a while in which brokers finish with new clients.
func (l *live) steady(ctx context.Context, name string) (flow, error) {
	r := l.peer.run
	l.write(ctx, smallRate, size(r, 2*time.Second, time.Second))
	if _, err := l.flush(ctx); err != nil {
		return flow{}, err
	}
	if _, _, err := l.drain(ctx); err != nil {
		return flow{}, err
	}
	return l.flow(ctx, name, smallRate, r.length(12*time.Second, time.Second))
}

// compareCPU reports what a load adds to the brokers' CPU time. maxAdded is in percent of a core.
func (r *run) compareCPU(baseName string, base flow, loadedName string, loaded flow, maxAdded float64) {
	r.withRequests(base.phase).note("brokers' CPU "+baseName, base.cpuPercent(), " % of a core")
	r.withRequests(loaded.phase).note("brokers' CPU "+loadedName, loaded.cpuPercent(), " % of a core")
	r.atMost("added", loaded.cpuPercent()-base.cpuPercent(), maxAdded, " % of a core")
	r.reportArrivals(loaded)
}

func idleConsumers(ctx context.Context, r *run) error {
	consumers := size(r, 1000, 50)
	r.describe("%d records a second, and %s idle consumers of another topic", smallRate, number(consumers))
	r.setting("idle consumers have a partition each, a fetch session if they get one, and `fetch.max.wait.ms=500`")
	return r.onCpnode(ctx, func(ctx context.Context, p *peer) error {
		quiet, err := p.createTopic(ctx, consumers, byDefault)
		if err != nil {
			return err
		}
		l, err := p.live(ctx, smallStream, "b")
		if err != nil {
			return err
		}
		alone, err := l.steady(ctx, "alone")
		if err != nil {
			return err
		}
		idle, err := p.startIdleFetchers(ctx, quiet, consumers)
		if err != nil {
			return err
		}
		beside, err := l.steady(ctx, "beside")
		if err = errors.Join(err, idle.stop()); err != nil {
			return err
		}
		r.compareCPU("without them", alone, "with them", beside, 20)
		r.noteLatency("without them, produce", alone.produce)
		r.noteLatency("with them, produce", beside.produce)
		r.note("idle consumers that have a fetch session", float64(idle.sessions.Load()), "")
		return nil
	})
}

// wideConsumer sends the same records to a consumer of their topic, and to one that reads a wide
// and silent topic too.
func wideConsumer(ctx context.Context, r *run) error {
	partitions := size(r, 9000, 300)
	r.describe("%d records a second to a consumer of %s partitions, against one of %d", smallRate, number(partitions), smallStream.partitions)
	return r.onCpnode(ctx, func(ctx context.Context, p *peer) error {
		quiet, err := p.createTopic(ctx, partitions-smallStream.partitions, byDefault)
		if err != nil {
			return err
		}
		l, err := p.live(ctx, smallStream, "b")
		if err != nil {
			return err
		}
		narrow, err := l.steady(ctx, "narrow")
		if err != nil {
			return err
		}
		l.consumers[0].close()
		if l.consumers[0], err = l.consume(ctx, "b", quiet.Topic); err != nil {
			return err
		}
		wide, err := l.steady(ctx, "wide")
		if err != nil {
			return err
		}
		r.compareCPU("with the narrow one", narrow, "with the wide one", wide, 5)
		r.noteLatency("narrow, delivery", narrow.delivery)
		r.noteLatency("wide, delivery", wide.delivery)
		return nil
	})
}

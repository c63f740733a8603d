package kafka

import (
	"context"
	"errors"
	"fmt"
	"math"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/server/localcluster"
)

// untunedResult is one turn of Java's producer with its default settings.
type untunedResult struct {
	phase
	counters
	rate float64 // MB/s
}

// untuned gives each turn of cpnode a new cluster, so that none inherits inline records. Apache Kafka keeps its warm one.
func untuned(ctx context.Context, r *run) error {
	warmUp, length := size(r, 5*time.Second, time.Second), r.length(10*time.Second, time.Second)
	r.setting(fmt.Sprintf("counted for %s after the producer's first %s", length, warmUp))
	title := "Java's producer with its defaults, partitions: %d"
	if r.kafka == "" {
		title = "franz-go with the batches of Java's producer, partitions: %d"
	}
	widths, routes := []int{1, 10}, []route{byDefault, viaLog}
	rates := map[int]map[route]float64{}
	for _, partitions := range widths {
		r.describe(title, partitions)
		rates[partitions] = map[route]float64{}
		for _, route := range routes {
			err := r.onCpnode(ctx, func(ctx context.Context, p *peer) error {
				result, err := p.untunedTurn(ctx, partitions, route, warmUp, length)
				if rates[partitions][route] = result.rate; err == nil {
					r.withRequests(result.phase).reportUntuned(route.String(), result)
					r.note(route.String()+", bytes through the log", result.logShare(), " %")
				}
				return err
			})
			if err != nil {
				return err
			}
		}
	}
	if r.kafka == "" {
		return nil
	}
	r.setting("Kafka's ProducerPerformance, after a longer run that warms up Apache Kafka")
	return r.onKafka(ctx, func(ctx context.Context, p *peer) error {
		if _, err := p.untunedTurn(ctx, widths[1], byDefault, warmUp, 3*length); err != nil {
			return fmt.Errorf("warming up %s: %w", p.name, err)
		}
		for _, partitions := range widths {
			r.describe(title, partitions)
			result, err := p.untunedTurn(ctx, partitions, byDefault, warmUp, length)
			if err != nil {
				return err
			}
			r.reportUntuned(p.name, result)
			// The default route has no target, because the inline budget limits its rate.
			r.note(byDefault.String()+" against Apache Kafka", ratio(rates[partitions][byDefault], result.rate), " times")
			r.atLeast(viaLog.String()+" against Apache Kafka", ratio(rates[partitions][viaLog], result.rate), 1.5, " times")
		}
		return nil
	})
}

func (r *run) reportUntuned(name string, result untunedResult) {
	r.report(name+"; brokers' CPU", fmt.Sprintf("%s MB/s; %s %% of a core", number(result.rate), number(result.cpuPercent())), target{})
}

// untunedTurn runs the producer without end, and counts by the topic's end offsets. Each system so gets the same time,
// whatever its rate, and the start of the producer's JVM does not count.
func (p *peer) untunedTurn(ctx context.Context, partitions int, route route, warmUp, length time.Duration) (result untunedResult, _ error) {
	topic, produce, producerErr := p.untunedProducer(ctx, partitions, route)
	c, clientErr := p.client(anyZone)
	if err := errors.Join(producerErr, clientErr); err != nil {
		return result, err
	}
	defer c.Close()
	flushDisks()
	group, running := errgroup.WithContext(ctx)
	running, stop := context.WithCancel(running)
	group.Go(func() error { return produce(running) })
	group.Go(func() (err error) {
		defer stop()
		result, err = p.watchRate(running, c, topic, fmt.Sprint(string(route), "-", partitions), warmUp, length)
		return err
	})
	err := group.Wait()
	return result, err
}

// untunedProducer creates a topic. produce writes to it at full speed until its context ends. Without the script of
// --kafka, which has Java's producer, franz-go stands in for it.
func (p *peer) untunedProducer(ctx context.Context, partitions int, route route) (topic string, produce func(context.Context) error, _ error) {
	if p.run.kafka == "" {
		const batchBytes = 16 << 10
		s, err := p.stream(ctx, streamConfig{partitions: partitions, route: route, producers: []string{anyZone}, sticky: batchBytes/recordBytes - 1,
			settings: []clientSetting{linger(5 * time.Millisecond), {"batches of 16 KiB", kgo.ProducerBatchMaxBytes(batchBytes)}}})
		if err != nil {
			return "", nil, err
		}
		return s.topic, func(ctx context.Context) error {
			for ctx.Err() == nil {
				s.send(ctx)
			}
			return nil
		}, nil
	}
	created, topicErr := p.createTopic(ctx, partitions, route)
	args, argsErr := p.javaArguments(created.Topic, math.MaxInt32, nil)
	return created.Topic, func(ctx context.Context) error {
		if out, err := p.run.script(ctx, javaEnv, args...); ctx.Err() == nil {
			return errors.Join(fmt.Errorf("ProducerPerformance ended early: %s", out), err)
		}
		return nil
	}, errors.Join(topicErr, argsErr)
}

// watchRate measures how fast a topic grows, from warmUp after its first record.
func (p *peer) watchRate(ctx context.Context, c *kgo.Client, topic, name string, warmUp, length time.Duration) (result untunedResult, _ error) {
	err := localcluster.Eventually(ctx, "the producer's first record", func() (bool, error) {
		stored, err := storedRecords(ctx, c, topic) // Apache Kafka names a leader before that has created the partition
		return err == nil && stored > 0, sleep.For(ctx, 200*time.Millisecond)
	})
	if err = errors.Join(err, sleep.For(ctx, warmUp)); err != nil {
		return result, err
	}
	var records int64
	result.counters, err = p.count(ctx, func() (err error) {
		result.phase, err = p.measure(ctx, name, func() error {
			before, beforeErr := storedRecords(ctx, c, topic)
			sleep.For(ctx, length)
			after, afterErr := storedRecords(ctx, c, topic)
			records = after - before
			return errors.Join(beforeErr, afterErr)
		})
		return err
	})
	result.rate = result.phase.rate(records)
	return result, err
}

// flushDisks writes out what earlier turns left in the page cache, which would slow this one down.
func flushDisks() { syscall.Sync() }

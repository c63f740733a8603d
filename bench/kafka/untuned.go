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

	"github.com/cpnode/cpnode/internal/localcluster"
	"github.com/cpnode/cpnode/internal/sleep"
)

// untunedResult is one turn of Java's producer with its default settings.
type untunedResult struct {
	phase
	counters
	rate float64 // MB/s
}

// untuned gives each turn of cpnode a new cluster, so that none inherits inline records. Apache Kafka keeps its warm one.
func untuned(ctx context.Context, r *run) error {
	r.describe("Java's producer with its defaults")
	if r.kafka == "" {
		r.report("not measured", "needs `--kafka`", target{})
		return nil
	}
	warmUp, length := size(r, 5*time.Second, time.Second), r.length(10*time.Second, time.Second)
	r.setting(fmt.Sprintf("Kafka's ProducerPerformance, counted for %s after its first %s; one more run warms up Apache Kafka", length, warmUp))
	widths, routes, least := []int{1, 10}, []route{byDefault, viaLog}, map[route]float64{byDefault: 1, viaLog: 1.5}
	rates := map[int]map[route]float64{}
	for _, partitions := range widths {
		r.describe("Java's producer with its defaults, partitions: %d", partitions)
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
	return r.onKafka(ctx, func(ctx context.Context, p *peer) error {
		if _, err := p.untunedTurn(ctx, widths[1], byDefault, warmUp, 3*length); err != nil {
			return fmt.Errorf("warming up %s: %w", p.name, err)
		}
		for _, partitions := range widths {
			r.describe("Java's producer with its defaults, partitions: %d", partitions)
			result, err := p.untunedTurn(ctx, partitions, byDefault, warmUp, length)
			if err != nil {
				return err
			}
			r.reportUntuned(p.name, result)
			for _, route := range routes {
				r.atLeast(route.String()+" against Apache Kafka", ratio(rates[partitions][route], result.rate), least[route], " times")
			}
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
	topic, err := p.createTopic(ctx, partitions, route)
	if err != nil {
		return result, err
	}
	args, argsErr := p.javaArguments(topic.Topic, math.MaxInt32, nil)
	c, clientErr := p.client(anyZone)
	if err := errors.Join(argsErr, clientErr); err != nil {
		return result, err
	}
	defer c.Close()
	flushDisks()
	group, running := errgroup.WithContext(ctx)
	running, stop := context.WithCancel(running)
	group.Go(func() error {
		if out, err := p.run.script(running, javaEnv, args...); running.Err() == nil {
			return errors.Join(fmt.Errorf("ProducerPerformance ended early: %s", out), err)
		}
		return nil
	})
	group.Go(func() (err error) {
		defer stop()
		result, err = p.watchRate(running, c, topic.Topic, fmt.Sprint(string(route), "-", partitions), warmUp, length)
		return err
	})
	err = group.Wait()
	return result, err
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

package kafka

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/objectstore/s3sim"
)

// versusLatency is the median of Java's producers through the bucket, on S3 and on a bucket like MinIO on NVMe.
func versusLatency(ctx context.Context, r *run) error {
	r.describe("a Java producer with its defaults in each zone, %s MB/s into 100 partitions", number(billRate))
	buckets := []struct {
		put       time.Duration
		p50, puts turns
	}{{put: s3sim.S3Latency().Put}, {put: 5 * time.Millisecond}}
	r.setting("`produce.pacing.enable=true`, except for the baseline")
	r.flags = append(slices.Clone(r.flags), "--produce.pacing.enable=true")
	err := r.versus(ctx, func(ctx context.Context, p *peer) error {
		for i := range buckets {
			b := &buckets[i]
			latency := s3sim.S3Latency()
			latency.Put = b.put
			p.bucket.SetLatency(latency)
			p50, measured, err := p.steadyJava(ctx, fmt.Sprint("put-", b.put.Milliseconds()))
			if err != nil {
				return err
			}
			b.p50.add(p, p50)
			b.puts.add(p, float64(measured.Matching(isProduced).Puts))
		}
		return nil
	})
	if err != nil {
		return err
	}
	for _, b := range buckets {
		figure := fmt.Sprintf("Java with its defaults and pacing, a PUT of %d ms: p50", b.put.Milliseconds())
		r.compare(b.p50.means(" ms").held(figure, atMost, timeNoise))
		r.compare(b.puts.means("").held("the same: PUTs", atMost, noWorse))
	}
	return nil
}

// javaMedian matches the summary of the records after the warm-up.
var javaMedian = regexp.MustCompile(`steady state records sent, .* (\d+) ms 50th`)

// steadyJava runs a producer in each zone, and returns the mean of their medians.
func (p *peer) steadyJava(ctx context.Context, name string) (p50 float64, measured phase, _ error) {
	topic, err := p.createTopic(ctx, 100, byDefault)
	if err != nil {
		return 0, measured, err
	}
	perSecond := recordsIn(billRate) / int64(len(zones))
	warmUp := perSecond * size[int64](p.run, 6, 1)
	records := warmUp + perSecond*int64(p.run.length(10*time.Second, time.Second).Seconds())
	more := []string{"--throughput", fmt.Sprint(perSecond), "--warmup-records", fmt.Sprint(warmUp)} // the last throughput applies
	medians := make([]float64, len(zones))
	measured, err = p.measure(ctx, name, func() error {
		var producers errgroup.Group
		for i, zone := range zones {
			producers.Go(func() error {
				args, err := p.javaArguments(topic.Topic, records, []string{"client.id=" + clientID(zone)})
				if err != nil {
					return err
				}
				medians[i], err = p.run.medianOfJava(ctx, append(args, more...))
				return err
			})
		}
		return producers.Wait()
	})
	if err != nil {
		return 0, measured, err
	}
	for _, median := range medians {
		p50 += median / float64(len(medians))
	}
	return p50, measured, p.verifyCount(ctx, topic.Topic, records*int64(len(zones)))
}

func (r *run) medianOfJava(ctx context.Context, args []string) (float64, error) {
	out, err := r.script(ctx, []string{"_JAVA_OPTIONS=-XX:TieredStopAtLevel=1 -Duser.language=en"}, args...)
	if err != nil {
		return 0, err
	}
	match := javaMedian.FindStringSubmatch(out)
	if match == nil {
		return 0, fmt.Errorf("ProducerPerformance printed no summary: %s", out)
	}
	return strconv.ParseFloat(match[1], 64)
}

// versusLog is the load of the bill with so few partitions that its producers are held back.
func versusLog(ctx context.Context, r *run) error {
	var commits, cpu, dollars turns
	err := r.versusBills(ctx, billLoad{partitions: len(zones)}, func(p *peer, c billCounts) {
		r.reportLogShare(c.counters)
		commits.add(p, ratio(c.commits, megabytes(c.written)))
		cpu.add(p, 1000/c.efficiency(c.written))
		dollars.add(p, c.billAt(billRate).total())
	})
	if err != nil {
		return err
	}
	r.compare(commits.means("").held("held-back producers at 10 MB/s: commits for a MB", atMost, timeNoise))
	r.compare(cpu.means(" ms").held("the same: CPU for a MB", atMost, timeNoise))
	r.compare(dollars.means(" $").held("the same: a month", atMost, noWorse))
	return nil
}

func versusBill(ctx context.Context, r *run) error {
	var dollars turns
	err := r.versusBills(ctx, billLoad{partitions: 100}, func(p *peer, c billCounts) { dollars.add(p, c.billAt(billRate).total()) })
	if err != nil {
		return err
	}
	r.compare(dollars.means(" $").held("a month of 10 MB/s through the bucket", atMost, noWorse))
	return nil
}

func (r *run) versusBills(ctx context.Context, load billLoad, note func(*peer, billCounts)) error {
	return r.inTurns(func(choose func(*peer)) error {
		return r.onBilledNodes(ctx, choose, func(ctx context.Context, p *peer) error {
			c, err := p.countBill(ctx, load)
			note(p, c)
			return err
		})
	})
}

// versusLarge sends all partitions to one broker, so that each request is as large as the producer allows. It counts
// the CPU of that process alone.
func versusLarge(ctx context.Context, r *run) error {
	r.describe("Java's producer with large batches, %d partitions at one broker, beside the relay", javaPartitions)
	properties := append(slices.Clone(largeBatches), "client.id="+clientID(zones[0]))
	total := size(r, 1500.0, 30)
	var cpu, bare, memory turns
	turnInto := func(cpu *turns) measure {
		return func(ctx context.Context, p *peer) error {
			// It fills the read cache, since the first use of memory is paid only once.
			if _, err := p.producerPerformance(ctx, "warm-up", size(r, 600.0, 5), properties, 0); err != nil {
				return err
			}
			result, err := p.producerPerformance(ctx, "large", total, properties, 0)
			if err != nil {
				return err
			}
			cpu.add(p, 1000*result.used[0].CPU.Seconds()/total)
			if p.cluster != nil {
				p.stopWatch()
				memory.add(p, float64(p.peakMemory)/mebi)
			}
			return nil
		}
	}
	if err := r.versus(ctx, turnInto(&cpu)); err != nil {
		return err
	}
	if err := r.onRelay(ctx, turnInto(&bare)); err != nil {
		return err
	}
	relative := cpu.means(" times")
	relative.own /= bare.own[0]
	relative.other /= bare.own[0]
	r.compare(relative.shown("large batches at one broker: its CPU against the relay's " + number(bare.own[0]) + " ms for a MB"))
	r.compare(memory.means(" MiB").capped("the same: peak memory", 500))
	return nil
}

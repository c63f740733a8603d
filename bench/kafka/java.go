package kafka

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/bench/internal/page"
)

const javaPartitions = 48

var largeBatches = []string{"acks=all", "linger.ms=100", "batch.size=1048576", "max.request.size=16777216", "buffer.memory=268435456"}

// javaResult is one run of Kafka's ProducerPerformance.
type javaResult struct {
	phase
	rate       float64 // MB/s, by the tool's own clock
	efficiency float64 // MB for a second of the brokers' CPU
}

func javaProducer(ctx context.Context, r *run) error {
	r.describe("Java's producer with large batches, %d partitions", javaPartitions)
	if r.kafka == "" {
		r.report("not measured", "needs `--kafka`", target{})
		return nil
	}
	var own, theirs javaResult
	warmUp := size(r, 1200.0, 5)
	if err := r.onCpnode(ctx, own.ofLargeBatches(warmUp)); err != nil {
		return err
	}
	if err := r.onKafka(ctx, theirs.ofLargeBatches(warmUp)); err != nil {
		return err
	}
	r.atLeast("MB/s against Apache Kafka's", own.rate/theirs.rate, 2, " times")
	r.note("MB for a second of CPU against Apache Kafka's", own.efficiency/theirs.efficiency, " times")

	const row = "one Java producer with batches of 1 MiB"
	r.publishThroughput(row, cpnodeName, own.rate, own.efficiency)
	r.publishThroughput(row, kafkaName, theirs.rate, theirs.efficiency)
	return nil
}

// javaDefaults measures the highest rate of Java producers with their default settings, beside a consumer group.
func javaDefaults(ctx context.Context, r *run) error {
	load := billLoad{partitions: 100, flatOut: true}
	ownCounts, kafkaCounts, err := r.countBills(ctx, []billLoad{load})
	if err != nil {
		return err
	}
	own, kafka := ownCounts[load], kafkaCounts[load]
	r.describe("Java with its defaults, %s", load)
	r.atLeast("MB/s against Apache Kafka's", ratio(own.rate(own.written), kafka.rate(kafka.written)), 1, " times")

	const row = "four Java producers with default settings"
	publish := func(system string, c billCounts) {
		r.publishThroughput(row, system, c.rate(c.written), c.efficiency(c.written))
		r.publish(page.Throughput, "their consumer group", system, number(c.rate(c.read))+" MB/s")
	}
	publish(cpnodeName, own)
	publish(kafkaName, kafka)
	return nil
}

// ofLargeBatches fills in and reports the result, after a warm-up of so many MB.
func (result *javaResult) ofLargeBatches(warmUp float64) measure {
	return func(ctx context.Context, p *peer) (err error) {
		r := p.run
		r.setting("Kafka's ProducerPerformance with `" + strings.Join(largeBatches, " ") + "`, after a run that warms up the brokers")
		if _, err := p.producerPerformance(ctx, "warm-up", warmUp, largeBatches, 0); err != nil {
			return err
		}
		if *result, err = p.producerPerformance(ctx, "large", size(r, 2000.0, 30), largeBatches, 0); err != nil {
			return err
		}
		if p.bucket != nil {
			r.withRequests(result.phase)
		}
		r.note(p.name, result.rate, " MB/s")
		r.note(p.name+", for a second of the brokers' CPU", result.efficiency, " MB")
		return nil
	}
}

var javaEnv = []string{"_JAVA_OPTIONS=-Xms768m -Xmx768m -Duser.language=en"}

// javaArguments have the script of --kafka run ProducerPerformance at full speed.
func (p *peer) javaArguments(topic string, records int64, properties []string) ([]string, error) {
	// With --record-size the tool spends its time on drawing random bytes.
	dir, err := os.MkdirTemp(p.dir, "producer-") // several may run at once
	if err != nil {
		return nil, err
	}
	payload := filepath.Join(dir, "payload")
	config := filepath.Join(dir, "config")
	err = errors.Join(os.WriteFile(payload, []byte(strings.Repeat("x", recordBytes)+"\n"), 0o600),
		os.WriteFile(config, []byte("bootstrap.servers="+strings.Join(p.addrs, ",")+"\n"+strings.Join(properties, "\n")), 0o600))
	return []string{"tool", "org.apache.kafka.tools.ProducerPerformance",
		"--topic", topic, "--num-records", fmt.Sprint(records), "--throughput", "-1", "--payload-file", payload, "--command-config", config}, err
}

// javaSummary matches the tool's last line, the only one with percentiles.
var javaSummary = regexp.MustCompile(`records sent, ([0-9.]+) records/sec .* 99th`)

// producerPerformance writes so many MB to a new topic, in transactions of that length unless it is 0.
func (p *peer) producerPerformance(ctx context.Context, phase string, total float64, properties []string, transaction time.Duration) (result javaResult, err error) {
	route, records := viaBucket, recordsIn(total)
	if transaction > 0 {
		route = byDefault
	}
	created, err := p.createTopic(ctx, javaPartitions, route)
	if err != nil {
		return result, err
	}
	topic := created.Topic
	args, err := p.javaArguments(topic, records, properties)
	if err != nil {
		return result, err
	}
	if transaction > 0 {
		args = append(args, "--transactional-id", topic, "--transaction-duration-ms", fmt.Sprint(transaction.Milliseconds()))
	}
	var out string
	result.phase, err = p.measure(ctx, phase, func() (err error) {
		out, err = p.run.script(ctx, javaEnv, args...)
		return err
	})
	if err != nil {
		return result, err
	}
	match := javaSummary.FindStringSubmatch(out)
	if match == nil {
		return result, fmt.Errorf("ProducerPerformance printed no summary: %s", out)
	}
	perSecond, err := strconv.ParseFloat(match[1], 64)
	result.rate, result.efficiency = megabytes(int64(perSecond)), result.phase.efficiency(records)
	if transaction > 0 { // markers have offsets too, and a commit fails with any of its records
		return result, err
	}
	return result, errors.Join(err, p.verifyCount(ctx, topic, records))
}

// storedRecords is the sum of the topic's end offsets.
func storedRecords(ctx context.Context, c *kgo.Client, topic string) (stored int64, _ error) {
	ends, err := kadm.NewClient(c).ListEndOffsets(ctx, topic)
	ends.Each(func(end kadm.ListedOffset) { stored += end.Offset })
	return stored, errors.Join(err, ends.Error())
}

// verifyCount is needed because the tool exits with 0 though records failed.
func (p *peer) verifyCount(ctx context.Context, topic string, records int64) error {
	c, err := p.client(anyZone)
	if err != nil {
		return err
	}
	defer c.Close()
	stored, err := storedRecords(ctx, c, topic)
	if err != nil {
		return err
	}
	if stored != records {
		return fmt.Errorf("%s has %d records, but %d were sent", p.name, stored, records)
	}
	return nil
}

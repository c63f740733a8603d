package kafka

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"time"

	"github.com/cpnode/cpnode/bench/internal/page"
)

// loadLag is table.max.lag.ms, and is short enough for a phase to have several commits. `--for 15m` gives it its default.
func (r *run) loadLag() time.Duration {
	const shortest, byDefault = time.Second, 5 * time.Minute
	return min(max(r.length(30*time.Second, 6*time.Second)/3, shortest), byDefault)
}

// tablesMemory runs the same load on two clusters, of which only one has tables.
func tablesMemory(ctx context.Context, r *run) error {
	topics := size(r, 100, 10)
	busy := size(r, 10, 2)
	r.describe("%d topics, of which %d get 1 MB/s each", topics, busy)
	var peaks []float64
	var slowest flow
	for _, withTables := range []bool{false, true} {
		r.peakMemory = 0
		err := r.onLake(ctx, func(ctx context.Context, l *lake) error {
			f, err := l.loadTopics(ctx, topics, busy, withTables)
			if slowest.offered == 0 || f.written < slowest.written {
				slowest = f
			}
			return err
		})
		if err != nil {
			return err
		}
		peaks = append(peaks, float64(r.peakMemory)/mebi)
	}
	without := peaks[0]
	with := peaks[1]
	r.note("a broker's peak memory without tables", without, " MiB")
	r.note("with tables", with, " MiB")
	r.atMost("more with tables", with-without, 384, " MiB")
	r.reportRate(slowest.written, slowest.offered)
	row := fmt.Sprintf("a broker's peak memory with %d tables; without tables", topics)
	r.publish(page.Tables, row, cpnodeName, number(with)+"; "+number(without)+" MiB"+shortfall(slowest.written, slowest.offered))
	return nil
}

// loadTopics writes 1 MB/s to each of the busy topics, and returns their rates. The others are empty.
func (l *lake) loadTopics(ctx context.Context, topics, busy int, withTables bool) (f flow, _ error) {
	const partitions = 3
	var names []string
	var streams []*stream
	for i := range busy {
		s, err := l.orderStream(ctx, partitions, []string{zones[i%len(zones)]})
		if err != nil {
			return f, err
		}
		streams = append(streams, s)
		names = append(names, s.topic)
	}
	for range topics - busy {
		idle, err := l.createTopic(ctx, partitions, viaBucket)
		if err != nil {
			return f, err
		}
		names = append(names, idle.Topic)
	}
	if withTables {
		if err := l.startTables(ctx, names...); err != nil {
			return f, err
		}
	}
	length := l.run.length(20*time.Second, 2*time.Second)
	failures := make([]error, busy)
	var writers sync.WaitGroup
	for i, s := range streams {
		writers.Go(func() {
			s.write(ctx, recordsIn(1), length)
			_, failures[i] = s.flush(ctx)
		})
	}
	writers.Wait()
	err := errors.Join(failures...)
	f.offered = float64(busy)
	for _, s := range streams {
		f.written += megabytes(s.sent) / length.Seconds()
		if withTables && err == nil {
			_, err = l.awaitTable(ctx, s.topic, s.sent)
		}
	}
	return f, err
}

// startTables enables the tables of empty topics, and waits for their first commits.
func (l *lake) startTables(ctx context.Context, topics ...string) error {
	if err := l.enableTables(ctx, l.run.loadLag(), topics); err != nil {
		return err
	}
	for _, topic := range topics {
		if _, err := l.awaitTable(ctx, topic, 0); err != nil {
			return err
		}
	}
	return nil
}

// tablesProduce compares two new clusters, so that neither phase has the other's records to merge.
func tablesProduce(ctx context.Context, r *run) error {
	rate := size(r, float64(lowRate), 1)
	r.describe("%s MB/s through the bucket into 10 partitions", number(rate))
	length := r.length(20*time.Second, 2*time.Second)
	var without, with countedFlow
	flowInto := func(f *countedFlow, name string, withTable bool) error {
		return r.onLake(ctx, func(ctx context.Context, l *lake) error {
			s, err := l.orderStream(ctx, 10, zones)
			if err == nil && withTable {
				err = l.startTables(ctx, s.topic)
			}
			if err != nil {
				return err
			}
			flushDisks()
			producers := &live{stream: s}
			*f, err = producers.warmFlow(ctx, name, recordsIn(rate), size(r, 2*time.Second, time.Second), length)
			if err == nil && withTable {
				_, err = l.awaitTable(ctx, s.topic, s.sent)
			}
			if err == nil {
				r.withRequests(f.phase).noteLatency(name+": produce", f.produce)
				r.note(name+": brokers' CPU", f.cpuPercent(), " % of a core")
			}
			return err
		})
	}
	if err := flowInto(&without, "topic", false); err != nil {
		return err
	}
	if err := flowInto(&with, "table", true); err != nil {
		return err
	}
	r.atMost("produce p99 beside the conversion", ratio(with.produce.quantile(0.99), without.produce.quantile(0.99)), 1.2, " times")
	r.reportRate(min(with.written, without.written), rate)
	return nil
}

// tablesFiles counts the snapshots that add rows, and their files. Neither may grow with the partitions or the brokers.
func tablesFiles(ctx context.Context, r *run) error {
	const partitions = 100
	r.describe("1 MB/s into %d partitions of a table, through three brokers", partitions)
	return r.onLake(ctx, func(ctx context.Context, l *lake) error {
		s, err := l.orderStream(ctx, partitions, zones)
		if err != nil {
			return err
		}
		if err := l.startTables(ctx, s.topic); err != nil {
			return err
		}
		length := r.length(3*r.loadLag(), 2*r.loadLag())
		f, err := (&live{stream: s}).flow(ctx, "table", recordsIn(1), length)
		if err != nil {
			return err
		}
		t, err := l.awaitTable(ctx, s.topic, s.sent)
		if err != nil {
			return err
		}
		content, err := l.plane.TableMetadata(ctx, t.Name)
		if err != nil {
			return err
		}
		snapshots, files, err := countAppends(content)
		if err != nil {
			return err
		}
		// The load begins and ends inside an interval, so it touches one more than its length.
		intervals := float64(length/r.loadLag() + 1)
		r.atMost(fmt.Sprintf("snapshots that add rows in %.0f s", length.Seconds()), float64(snapshots), intervals, "")
		r.atMost("their data files", float64(files), float64(snapshots), "")
		r.reportRate(f.written, f.offered)
		return nil
	})
}

// countAppends counts the snapshots of a metadata file that add rows, and the data files that they add.
func countAppends(content json.RawMessage) (snapshots, files int, _ error) {
	var metadata struct {
		Snapshots []struct {
			ID      int64             `json:"snapshot-id"`
			Summary map[string]string `json:"summary"`
		} `json:"snapshots"`
	}
	if err := json.Unmarshal(content, &metadata); err != nil {
		return 0, 0, err
	}
	for _, s := range metadata.Snapshots {
		if s.Summary["operation"] != "append" {
			continue
		}
		added, err := strconv.Atoi(s.Summary["added-data-files"])
		if err != nil {
			return 0, 0, fmt.Errorf("added-data-files of snapshot %d: %w", s.ID, err)
		}
		if added > 0 {
			snapshots++
			files += added
		}
	}
	return snapshots, files, nil
}

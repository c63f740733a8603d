package kafka

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/bench/internal/procstat"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// archiveMemory is in MiB.
const archiveMemory = 128

// filler commits files over HTTP, and turns the archive of its cluster on and off.
type filler struct {
	*api.Client
	files atomic.Int64
}

const fillerPartitions = 10

var fillerTopic = store.TopicID{0xbe, 15: 2}

func (p *peer) filler(ctx context.Context) (*filler, error) {
	config := api.DefaultClientConfig(p.cluster.URLs()...)
	config.AttemptTimeout = 2 * time.Minute // run-worker waits for a base
	client, err := api.NewClient(config)
	if err != nil {
		return nil, err
	}
	p.onClose(func() { client.Close() })
	_, err = client.CreateTopics(ctx, &ops.CreateTopicsRequest{Topics: []ops.CreateTopic{{TopicID: fillerTopic, TopicName: "filler", NumPartitions: fillerPartitions}}})
	return &filler{Client: client}, err
}

// commit commits a file with a gap after each batch, so that each is a row of its own.
func (f *filler) commit(ctx context.Context, batches int) (*ops.CommitFileRequest, error) {
	r := &ops.CommitFileRequest{ObjectKey: fmt.Sprintf("filler/%010d", f.files.Add(1)), Format: 1}
	for i := range batches {
		r.Batches = append(r.Batches, ops.PlainBatch(fillerTopic, int32(i*fillerPartitions/batches), 1).At(r.FileSize, 1).Stamped(time.Now().UnixMilli()))
		r.FileSize += 2
	}
	_, err := f.CommitFile(ctx, r)
	return r, err
}

// commitFor commits with several clients.
func (f *filler) commitFor(ctx context.Context, clients, batches int, length time.Duration) error {
	var all errgroup.Group
	began := time.Now()
	for range clients {
		all.Go(func() (err error) {
			for err == nil && time.Since(began) < length {
				_, err = f.commit(ctx, batches)
			}
			return err
		})
	}
	return all.Wait()
}

// archive returns when the archive is up to date.
func (f *filler) archive(ctx context.Context) error {
	_, err := f.RunWorker(ctx, &api.RunWorkerRequest{Worker: "archiver"})
	return err
}

func (f *filler) setArchive(ctx context.Context, on bool) (err error) {
	if !on {
		_, err = f.ArchiveAbandon(ctx, &api.ArchiveAbandonRequest{})
		return err
	}
	if _, err = f.ArchiveClaim(ctx, &api.ArchiveClaimRequest{}); err != nil {
		return err
	}
	return f.archive(ctx)
}

// archiveRate alternates turns with and without an archive on one cluster, so that drift cancels out.
func archiveRate(ctx context.Context, r *run) error {
	const clients, batches = 64, 10
	r.describe("with and without the archive, in alternating turns")
	return r.onCpnode(ctx, func(ctx context.Context, p *peer) error {
		f, err := p.filler(ctx)
		if err != nil {
			return err
		}
		s, err := p.stream(ctx, streamConfig{partitions: 30, producers: zones, settings: []clientSetting{linger(100 * time.Millisecond)}})
		if err != nil {
			return err
		}
		if err := errors.Join(s.warmUp(ctx), f.archive(ctx)); err != nil {
			return err
		}
		length := r.length(6*time.Second, time.Second)
		commits, produced := map[bool]int64{}, map[bool]time.Duration{}
		for turn, on := range slices.Repeat([]bool{true, false, false, true}, size(r, 3, 1)) {
			if err := f.setArchive(ctx, on); err != nil {
				return err
			}
			files := f.files.Load()
			if _, err := p.measure(ctx, fmt.Sprintf("%d-%t", turn, on), func() error { return f.commitFor(ctx, clients, batches, length) }); err != nil {
				return err
			}
			commits[on] += f.files.Load() - files
			began := time.Now()
			if err := s.fill(ctx, recordsIn(size(r, 200.0, 10))); err != nil {
				return err
			}
			produced[on] += time.Since(began)
		}
		r.atLeast(fmt.Sprintf("commit-file by %d clients, rate with to without", clients), ratio(commits[true], commits[false]), 0.97, "")
		r.atLeast("produce at full speed, rate with to without", ratio(produced[false], produced[true]), 0.97, "")
		return nil
	}, noMerging...)
}

// archiveBase measures small writes while the leader uploads a large state.
func archiveBase(ctx context.Context, r *run) error {
	stateBytes := size(r, 1024.0, 16) * mebi
	r.describe("%d small records a second, during a base of %s MiB of state", smallRate, number(stateBytes/mebi))
	return r.onCpnode(ctx, func(ctx context.Context, p *peer) error {
		f, err := p.filler(ctx)
		if err != nil {
			return err
		}
		if err := errors.Join(f.archive(ctx), f.setArchive(ctx, false), p.growState(ctx, f, stateBytes)); err != nil {
			return err
		}
		l, err := p.live(ctx, everyZone())
		if err != nil {
			return err
		}
		sleep.For(ctx, r.length(10*time.Second, time.Second)) // for the disks to take what was written
		without, err := l.flow(ctx, "without", smallRate, r.length(15*time.Second, time.Second))
		if err != nil {
			return err
		}
		return p.duringBase(ctx, f, l, without.produce)
	}, noMerging...)
}

// growState takes about five minutes of CPU time for each GiB, so it reports its progress.
func (p *peer) growState(ctx context.Context, f *filler, bytes float64) error {
	for {
		grown, err := p.gauge(ctx, `cpnode_store_file_bytes{file="state"}`)
		if err != nil || grown >= bytes {
			return err
		}
		fmt.Fprintf(os.Stderr, "   growing the state: %.0f of %.0f MiB\n", grown/mebi, bytes/mebi)
		if err := f.commitFor(ctx, 4, 5000, size(p.run, 10*time.Second, time.Second)); err != nil {
			return err
		}
	}
}

func (p *peer) duringBase(ctx context.Context, f *filler, l *live, without latencies) error {
	leader, err := p.cluster.Leader(ctx)
	if err != nil {
		return err
	}
	memory, began, done := watchMemory(leader.PID()), time.Now(), make(chan error, 1)
	go func() { done <- f.setArchive(ctx, true) }()
	var during latencies
	for len(done) == 0 && err == nil {
		var second flow
		second, err = l.flow(ctx, "base", smallRate, time.Second)
		during = append(during, second.produce...)
	}
	first, peak := memory()
	if err := errors.Join(err, <-done); err != nil {
		return err
	}
	r := p.run
	r.note("time of the base", time.Since(began).Seconds(), " s")
	r.noteLatency("produce without an archive", without)
	r.noteLatency("produce during the base", during)
	r.atMost("p99 during the base", during.quantile(0.99), maxDisturbedP99, " ms")
	r.atMost("additional memory of the leader", float64(peak-first)/mebi, archiveMemory, " MiB")
	return nil
}

// watchMemory samples a process's anonymous memory until stop is called.
func watchMemory(pid int) (stop func() (first, peak int64)) {
	ctx, cancel := context.WithCancel(context.Background())
	used, _ := procstat.Of(pid) // zero once it has exited
	highest := make(chan int64)
	go func() {
		peak := used.Own
		for sleep.For(ctx, 20*time.Millisecond) == nil {
			now, _ := procstat.Of(pid)
			peak = max(peak, now.Own)
		}
		highest <- peak
	}()
	return func() (int64, int64) {
		cancel()
		return used.Own, <-highest
	}
}

// archiveRestore compares the two kinds of restore, on the longest run of segments that needs no new base.
func archiveRestore(ctx context.Context, r *run) error {
	const batches = 100
	segments := size(r, 9_990, 100)
	r.describe("restore of %s batches from %s segments", number(segments*batches), number(segments))
	r.setting("`archive.interval.ms` of a day, with one `worker run archiver` for each file")
	return r.onCpnode(ctx, func(ctx context.Context, p *peer) error {
		if err := p.withoutLatency(func() error { return p.writeSegments(ctx, segments, batches) }); err != nil {
			return err
		}
		backup, node := filepath.Join(p.dir, "state.cpnode"), p.cluster.Nodes[0]
		if _, _, err := p.command(ctx, "backup", backup, "--endpoints", node.URL()); err != nil {
			return err
		}
		if err := p.cluster.Stop(); err != nil {
			return err
		}
		store := storeFlags(node)
		restore := func(dir string, from ...string) (time.Duration, int64, error) {
			return p.command(ctx, slices.Concat([]string{"restore", "--node-id", "a", "--data-dir", filepath.Join(p.dir, dir)}, from, store)...)
		}
		fromFile, fileMemory, fileErr := restore("from-file", backup)
		fromBucket, bucketMemory, bucketErr := restore("from-bucket", "--from-bucket", "--yes", "--force")
		if err := errors.Join(fileErr, bucketErr); err != nil {
			return err
		}
		r.note("`restore FILE` with its check of objects", fromFile.Seconds(), " s")
		r.atMost("`restore --from-bucket`", fromBucket.Seconds(), 3*fromFile.Seconds()+30, " s")
		r.atMost("additional memory", float64(bucketMemory-fileMemory)/mebi, archiveMemory, " MiB")
		return nil
	}, "--archive.interval.ms", "1d")
}

func (p *peer) writeSegments(ctx context.Context, segments, batches int) error {
	f, err := p.filler(ctx)
	if err != nil {
		return err
	}
	objects, err := objectstore.OpenS3(ctx, p.bucket.S3Config())
	if err != nil {
		return err
	}
	defer objects.Close() //nolint:errcheck // every put was confirmed
	for range segments {
		file, err := f.commit(ctx, batches)
		if err != nil {
			return err
		}
		err = objects.Put(ctx, file.ObjectKey, strings.NewReader(strings.Repeat("x", int(file.FileSize))), file.FileSize)
		if err := errors.Join(err, f.archive(ctx)); err != nil {
			return err
		}
	}
	return nil
}

// command runs cpnode, and returns its time and its peak anonymous memory.
func (p *peer) command(ctx context.Context, args ...string) (took time.Duration, memory int64, _ error) {
	var output strings.Builder
	cmd, began := exec.CommandContext(ctx, p.run.binary, args...), time.Now()
	cmd.Stdout, cmd.Stderr = &output, &output
	if err := cmd.Start(); err != nil {
		return 0, 0, err
	}
	stop := watchMemory(cmd.Process.Pid)
	err := cmd.Wait()
	if _, memory = stop(); err != nil {
		err = fmt.Errorf("cpnode %s: %w: %s", args[0], err, output.String())
	}
	return time.Since(began), memory, err
}

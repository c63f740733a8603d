package kafka

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/objectstore/s3sim"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/server/localcluster"
)

// plainCopies is how many objects the reference of the first copy has in flight, whatever memory that takes.
const plainCopies = 64

// stock is objects of one size that a cluster has committed.
type stock struct {
	*filler
	peer    *peer
	objects objectstore.Store
	content []byte
}

func (p *peer) stock(ctx context.Context, objectBytes int) (_ *stock, err error) {
	s := &stock{peer: p, content: make([]byte, objectBytes)}
	rand.Read(s.content)
	if s.filler, err = p.filler(ctx); err != nil {
		return nil, err
	}
	if s.objects, err = objectstore.OpenS3(ctx, p.bucket.S3Config()); err != nil {
		return nil, err
	}
	p.onClose(func() { _ = s.objects.Close() }) // every put was confirmed
	return s, nil
}

const stockPrefix = "filler/"

func stockKey(n int64) string { return fmt.Sprintf("%s%010d", stockPrefix, n) }

func (s *stock) addOne(ctx context.Context) error {
	size := len(s.content)
	r := &ops.CommitFileRequest{ObjectKey: stockKey(s.files.Add(1)), Format: 1, FileSize: int64(size)}
	r.Batches = append(r.Batches, ops.PlainBatch(fillerTopic, 0, 1).At(0, r.FileSize).Stamped(time.Now().UnixMilli()))
	if err := s.objects.Put(ctx, r.ObjectKey, bytes.NewReader(s.content), r.FileSize); err != nil {
		return err
	}
	_, err := s.CommitFile(ctx, r)
	return err
}

// growTo returns the index of the archive's last entry, which has that many objects.
func (s *stock) growTo(ctx context.Context, objects int64) (uint64, error) {
	err := s.peer.withoutLatency(func() error {
		var all errgroup.Group
		all.SetLimit(16)
		for range objects - s.files.Load() {
			all.Go(func() error { return s.addOne(ctx) })
		}
		return all.Wait()
	})
	if err := errors.Join(err, s.archive(ctx)); err != nil {
		return 0, err
	}
	archived, err := newestRange(ctx, s.objects)
	return archived.Last, err
}

// mirrorFirst compares the first copy with plain GETs and PUTs, for the objects of producers and for those of merging.
func mirrorFirst(ctx context.Context, r *run) error {
	for _, shape := range []struct{ objects, mebibytes int }{{size(r, 1000, 20), 1}, {size(r, 64, 2), 32}} {
		r.describe("first copy of %s objects of %d MiB", number(shape.objects), shape.mebibytes)
		err := r.onCpnode(ctx, func(ctx context.Context, p *peer) error {
			s, err := p.stock(ctx, shape.mebibytes*mebi)
			if err != nil {
				return err
			}
			if _, err := s.growTo(ctx, int64(shape.objects)); err != nil {
				return err
			}
			return errors.Join(p.cluster.Stop(), s.compareCopies(ctx))
		}, noMerging...)
		if err != nil {
			return err
		}
	}
	return nil
}

// firstCopyTurns adds up turns.
type firstCopyTurns struct {
	plain, mirrored, command time.Duration
	memory                   int64 // the highest
}

// compareCopies alternates turns, so that drift cancels out. Each has an empty target.
func (s *stock) compareCopies(ctx context.Context) error {
	var turns firstCopyTurns
	order := []func(context.Context, *farRegion, *firstCopyTurns) error{s.copyPlainly, s.copyByMirror, s.copyByMirror, s.copyPlainly}
	for _, turn := range order {
		f, err := s.peer.farRegion(ctx)
		if err != nil {
			return err
		}
		if err := turn(ctx, f, &turns); err != nil {
			return err
		}
		f.close()
	}
	const turnsOfEach = 2
	r := s.peer.run
	copied := turnsOfEach * float64(s.files.Load()) * float64(len(s.content)) / mega
	r.note(fmt.Sprintf("%d parallel GETs and PUTs", plainCopies), copied/turns.plain.Seconds(), " MB/s")
	r.note("the mirror, from its first object to its last", copied/turns.mirrored.Seconds(), " MB/s")
	r.atLeast("the mirror's share of that rate", 100*ratio(turns.plain, turns.mirrored), 80, " %")
	r.note("the rest of `archive mirror --once`", (turns.command-turns.mirrored).Seconds()/turnsOfEach, " s")
	r.atMost("peak anonymous memory of the mirror", float64(turns.memory)/mebi, mirrorMemory, " MiB")
	r.noteLoad()
	return nil
}

func (s *stock) copyPlainly(ctx context.Context, f *farRegion, turns *firstCopyTurns) error {
	var all errgroup.Group
	var taken atomic.Int64
	began := time.Now()
	for range plainCopies {
		all.Go(func() (err error) {
			buffer := make([]byte, len(s.content))
			for n := taken.Add(1); err == nil && n <= s.files.Load(); n = taken.Add(1) {
				err = f.copyThrough(ctx, buffer, stockKey(n))
			}
			return err
		})
	}
	err := all.Wait()
	turns.plain += time.Since(began)
	return err
}

func (f *farRegion) copyThrough(ctx context.Context, buffer []byte, key string) error {
	body, err := f.source.Get(ctx, key)
	if err != nil {
		return err
	}
	defer body.Close()
	if _, err := io.ReadFull(body, buffer); err != nil {
		return err
	}
	return f.target.Put(ctx, key, bytes.NewReader(buffer), int64(len(buffer)))
}

// copyByMirror leaves out the time for replaying the archive, which does not grow with the bytes. The mirror puts its base only when
// the last object has arrived.
func (s *stock) copyByMirror(ctx context.Context, f *farRegion, turns *firstCopyTurns) error {
	var firstGet, basePut atomic.Int64
	s.peer.bucket.SetHook(func(r s3sim.Request) s3sim.Fault {
		if strings.HasPrefix(r.Key, stockPrefix) {
			firstGet.CompareAndSwap(0, int64(now()-mirrorDistance))
		}
		return s3sim.Fault{}
	})
	defer s.peer.bucket.SetHook(nil)
	f.bucket.SetHook(func(r s3sim.Request) s3sim.Fault {
		if r.Method == http.MethodPut && ops.IsArchiveKey(r.Key) && firstGet.Load() != 0 {
			basePut.CompareAndSwap(0, int64(now()))
		}
		return s3sim.Fault{}
	})
	took, memory, err := f.command(ctx, append(f.args, "--once")...)
	if err != nil {
		return err
	}
	turns.mirrored += time.Duration(basePut.Load() - firstGet.Load())
	turns.command += took
	turns.memory = max(turns.memory, memory)
	return f.verifyCopy(ctx)
}

// mirrorRequests counts the mirror's requests for the same changes, before and after the bucket has grown tenfold.
func mirrorRequests(ctx context.Context, r *run) error {
	few := int64(size(r, 1000, 20))
	changes := int64(size(r, 200, 10))
	length := r.length(40*time.Second, 4*time.Second)
	r.describe("a mirror's requests in %s s, in which %d objects are added", number(length.Seconds()), changes)
	return r.onCpnode(ctx, func(ctx context.Context, p *peer) error {
		s, err := p.stock(ctx, 100)
		if err != nil {
			return err
		}
		f, err := p.farRegion(ctx)
		if err != nil {
			return err
		}
		if _, err := f.startMirror(ctx); err != nil {
			return err
		}
		var requests []int64
		for _, stored := range []int64{few, 10 * few} {
			count, err := s.countRequests(ctx, f, stored, changes, length)
			if err != nil {
				return err
			}
			r.note(fmt.Sprintf("with %s objects stored", number(stored)), float64(count), "")
			requests = append(requests, count)
		}
		r.atMost("the second to the first", ratio(requests[1], requests[0]), 1.1, "")
		return f.verifyCopy(ctx)
	}, noMerging...)
}

// countRequests adds objects in the first half of the time, so that the mirror has copied them when it ends.
func (s *stock) countRequests(ctx context.Context, f *farRegion, stored, changes int64, length time.Duration) (int64, error) {
	index, err := s.growTo(ctx, stored)
	if err := errors.Join(err, f.awaitIndex(ctx, index)); err != nil {
		return 0, err
	}
	f.bucket.Reset()
	atSource := f.door.Hits()
	began := time.Now()
	var all errgroup.Group
	for range changes {
		all.Go(func() error { return s.addOne(ctx) })
		sleep.For(ctx, length/2/time.Duration(changes))
	}
	if err := errors.Join(all.Wait(), s.archive(ctx), sleep.For(ctx, length-time.Since(began))); err != nil {
		return 0, err
	}
	err = localcluster.Eventually(ctx, "the copies of the new objects", func() (bool, error) {
		return int64(len(f.bucket.Stats().WithPrefix(stockPrefix).Keys)) >= changes, nil
	})
	if err != nil {
		return 0, err
	}
	atTarget := f.bucket.Stats()
	return f.door.Hits() - atSource + atTarget.Gets + atTarget.Puts + atTarget.Heads + atTarget.Lists + atTarget.Deleted, nil
}

package recovery

import (
	"context"
	"fmt"
	"path"
	"strconv"
	"strings"
	"time"

	"github.com/cpnode/cpnode/archive"
	"github.com/cpnode/cpnode/jepsen/cluster"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/test/framework/must"
)

// The faults in this file let a restore meet another cluster.

func (s *scenario) restoreInBackground(ctx context.Context, g *generation) <-chan error {
	done := make(chan error, 1)
	go func() { done <- s.restore(ctx, g) }()
	return done
}

// restoreBesideOwner restores while the old cluster works. On S3 the claim is held until that one has archived more.
func (s *scenario) restoreBesideOwner(ctx context.Context) {
	old, next := s.current, s.newGeneration()
	err := s.restoreUnlessRunning(ctx, next)
	must.Hold(err != nil && strings.Contains(err.Error(), "was running"), "a restore without --force has not spared the owner: %w", err)
	began := time.Now()
	archived := s.bucket.archiveOf(ctx, old.id).Tail
	if s.bucket.s3 == nil {
		must.Do(s.restore(ctx, next))
	} else {
		claim := s.bucket.hold(archivePut("/owners/"))
		done := s.restoreInBackground(ctx, next)
		claim.await(ctx, 1, "the claim")
		replayed := s.bucket.archiveOf(ctx, old.id).Tail
		must.Await(ctx, "another segment", func() bool {
			archived = s.bucket.archiveOf(ctx, old.id).Tail
			return archived > replayed
		})
		claim.release(granted)
		must.Do(<-done)
	}
	must.Hold(next.from.Index >= archived, "%s: index %d was archived before the claim, and %d was restored",
		lossTooLarge, archived, next.from.Index)
	s.replaceRunning(ctx, next, began)
}

func (s *scenario) replaceRunning(ctx context.Context, next *generation, lostAt time.Time) {
	s.consumer.cutOff()
	next.grow(ctx)
	s.checkEnd(ctx, next)
	s.goOnWith(ctx, next, lostAt)
}

// restoreDuringFloor restores an entry below the floor that the old cluster is just putting.
func (s *scenario) restoreDuringFloor(ctx context.Context) {
	next, put := s.newGeneration(), s.bucket.hold(archivePut("/floors/"))
	floor := must.Get(strconv.ParseUint(path.Base(put.await(ctx, 1, "the put of a floor")), 10, 64))
	must.Do(s.restore(ctx, next, "--to", fmt.Sprint(floor-1)))
	put.release(granted)
	s.replaceRunning(ctx, next, time.Time{})
}

// restoreDuringPause lets the old cluster go on when the new one is already running.
func (s *scenario) restoreDuringPause(ctx context.Context) {
	old, next, pausedAt := s.current, s.newGeneration(), time.Now()
	for _, n := range old.Nodes {
		must.Do(n.Pause())
	}
	s.consumer.cutOff()
	s.checkWindow(ctx, pausedAt)
	must.Do(s.restore(ctx, next))
	next.grow(ctx)
	for _, n := range old.Nodes {
		must.Do(n.Resume())
	}
	s.checkEnd(ctx, next)
	s.goOnWith(ctx, next, pausedAt)
}

// raceRestores runs two restores at once. On S3 their claims arrive together.
func (s *scenario) raceRestores(ctx context.Context) {
	lostAt, rivals := s.destroy(ctx), []*generation{s.newGeneration(), s.newGeneration()}
	var claims *trap
	if s.bucket.s3 != nil {
		claims = s.bucket.hold(archivePut("/owners/"))
	}
	done := []<-chan error{s.restoreInBackground(ctx, rivals[0]), s.restoreInBackground(ctx, rivals[1])}
	if claims != nil {
		claims.await(ctx, 2, "both claims")
		claims.release(granted)
	}
	errs := []error{<-done[0], <-done[1]}
	var owners []*generation
	for i, err := range errs {
		must.Hold(err == nil || strings.Contains(err.Error(), archive.ErrOwned.Error()),
			"a restore failed for another reason than its rival: %w", err)
		if err == nil && !s.bucket.archiveOf(ctx, rivals[i].id).Ended {
			owners = append(owners, rivals[i])
		}
	}
	must.Hold(len(owners) < 2, "%s: both restores succeeded", twoOwners)
	must.Hold(len(owners) > 0, "neither restore owns the prefix: %v", errs)
	owners[0].grow(ctx)
	s.goOnWith(ctx, owners[0], lostAt)
}

// recoverStaleDisk loses two disks, and recovers from the third, which missed the last writes. The recovered cluster
// must leave the archive alone, so that a restore brings those writes back.
func (s *scenario) recoverStaleDisk(ctx context.Context) {
	old := s.current
	leader := must.Get(old.Leader(ctx))
	survivor := old.Others(leader)[0]
	survivor.Kill()
	// The load's samples lag behind the log, and the survivor may have entries that are not yet applied.
	missed := must.Get(leader.Ask(ctx)).AppliedIndex + 20
	must.Await(ctx, "the archive to pass the stale disk", func() bool { return s.bucket.archiveOf(ctx, old.id).Tail > missed })
	lostAt := time.Now()
	old.stop()
	s.consumer.cutOff()

	var recovered raftnode.RecoverReport
	must.Do(cluster.RunJSON(ctx, &recovered, s.Binary(), "recover", survivor.Dir, "--yes"))
	survivor.KafkaAddr = "" // the consumer is to follow the restored cluster
	must.Do(survivor.Start())
	must.Do(survivor.AwaitReady(ctx))
	listed := s.bucket.archiveOf(ctx, old.id)
	must.Hold(recovered.LastIndex < listed.Tail, "the disk is not stale: it has index %d, and the archive %d",
		recovered.LastIndex, listed.Tail)
	must.Hold(!listed.Ended, "%s: it has index %d, and the archive %d", archiveEnded, recovered.LastIndex, listed.Tail)
	must.Sleep(ctx, window+time.Second) // an owner would begin to delete now
	old.destroy()

	s.checkWindow(ctx, lostAt)
	next := s.newGeneration()
	must.Do(s.restore(ctx, next))
	next.grow(ctx)
	s.goOnWith(ctx, next, lostAt)
}

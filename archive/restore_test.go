package archive_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/archive"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/server"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

func TestRestoreEndsTheRunningCluster(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		objects := newBucket()
		old := startOwner(t, objects)
		key := old.mustWrite()
		old.mustRun("archiver")

		restored := startRestored(t, objects.another(), archive.RestoreOptions{Confirm: func(archive.Point) error {
			old.mustWrite() // archived after the replay, and before the claim
			old.mustRun("archiver")
			return nil
		}})
		require.EqualValues(t, 2, restored.highWatermark())
		require.Positive(t, restored.Node().Lineage().LeaderEpoch)

		old.deleteRecords()
		require.ErrorContains(t, old.run("file-cleaner"), "has ended")
		require.True(t, old.exists(key), "the restored cluster needs it")
		require.ErrorContains(t, old.Ready(), "cluster "+restored.id()+" has taken over")
		_, err := old.write()
		require.ErrorIs(t, err, &ops.Error{Code: ops.ClusterReadOnly})
		require.ErrorContains(t, old.claim(), "has ended")
		require.NoError(t, old.Close())
		require.Equal(t, store.ArchiveEnded, launch(t, old.config).state(), "after a restart")
	})
}

// The restore runs while the old cluster is between the last check for the ended marker and the commit of a floor.
func TestRestoreDuringARaiseOfTheFloor(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		objects := newBucket()
		old := startOwner(t, objects)
		key := old.mustWrite()
		old.mustRun("archiver")
		needsKey := archive.RestoreOptions{ToIndex: old.meta().AppliedIndex}
		old.deleteRecords()
		var restoreErr error
		objects.hook(func(verb, key string) error {
			if verb == "put" && strings.Contains(key, "/floors/") {
				_, _, restoreErr = restore(t, objects.another(), needsKey)
			}
			return nil
		})
		require.ErrorContains(t, old.run("file-cleaner"), "has ended")
		require.NoError(t, restoreErr)
		require.True(t, old.exists(key))
	})
}

func TestFloorThatRoseBeforeTheClaimStopsTheRestore(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		objects := newBucket()
		old := startOwner(t, objects)
		old.mustWrite()
		old.mustRun("archiver")
		_, _, err := restore(t, objects.another(),
			archive.RestoreOptions{ToIndex: old.meta().AppliedIndex, Confirm: func(archive.Point) error {
				old.deleteRecords()
				return old.run("file-cleaner")
			}})
		require.ErrorContains(t, err, "is below the floor")
		require.ErrorContains(t, err, "run the restore again")
		require.EqualValues(t, 1, startRestored(t, objects.another(), archive.RestoreOptions{}).highWatermark(),
			"a claim without a base is passed over")
	})
}

func TestOfRacingRestoresOneIsTheOwner(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		objects := newBucket()
		require.NoError(t, startOwner(t, objects).Close())
		var both, done sync.WaitGroup
		both.Add(2)
		var configs [2]server.Config
		var errs [2]error
		for i := range 2 {
			done.Go(func() {
				own := objects.another()
				own.hook(func(verb, key string) error {
					if verb == "put" && strings.Contains(key, "/owners/") { // both have chosen the same number
						both.Done()
						both.Wait()
					}
					return nil
				})
				configs[i], _, errs[i] = restore(t, own, archive.RestoreOptions{})
			})
		}
		done.Wait()
		owners := 0
		for i, err := range errs {
			if err != nil {
				require.ErrorIs(t, err, archive.ErrOwned)
				continue
			}
			n := launch(t, configs[i])
			eventually(t, func() bool { return n.Ready() == nil || n.state() == store.ArchiveEnded }, "started")
			if n.run("archiver") == nil {
				owners++
			}
		}
		require.Equal(t, 1, owners)
	})
}

func TestWrongRestoreCanBeUndoneForOneWindow(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		objects := newBucket()
		old := startOwner(t, objects)
		first, early := old.mustWrite(), old.meta().AppliedIndex
		second := old.mustWrite()
		require.NoError(t, old.Close())

		c, _, err := restore(t, objects, archive.RestoreOptions{ToIndex: early})
		require.NoError(t, err)
		c.ArchiveWindow = time.Hour
		wrong := start(t, c)
		require.EqualValues(t, 1, wrong.highWatermark())
		wrong.deleteRecords()
		wrong.mustRun("file-cleaner")
		safe, err := wrong.Plane().IsSafeToDeleteFile(t.Context(), &ops.IsSafeToDeleteFileRequest{ObjectKey: second})
		require.NoError(t, err)
		require.False(t, safe.Safe)
		require.NoError(t, wrong.Close())

		right := startRestored(t, objects, archive.RestoreOptions{ClusterID: old.id()})
		require.EqualValues(t, 2, right.highWatermark())
		require.Greater(t, right.Node().Lineage().LeaderEpoch, wrong.Node().Lineage().LeaderEpoch)

		right.deleteRecords() // its window is zero
		right.mustRun("file-cleaner")
		require.False(t, right.exists(first) || right.exists(second), "objects of earlier clusters are its own")
		require.Equal(t, []string{ops.ArchivePrefix + old.id() + "/ended"}, objects.keys(t, ops.ArchivePrefix+old.id()))
		require.Len(t, objects.keys(t, "/owners/"), 3)
	})
}

func TestEmptyNodesFormNoClusterBesideAnOwner(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		objects := newBucket()
		old := startOwner(t, objects)
		empty := launch(t, configOf(t, objects))
		eventually(t, func() bool { return strings.Contains(empty.Ready().Error(), "cluster "+old.id()+" owns") }, "the owner is named")
		require.ErrorContains(t, empty.Ready(), "restore --from-bucket")
	})
}

func TestClusterThatCannotClaimWorksAsBefore(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		objects := newBucket()
		c := configOf(t, objects)
		c.Archive.Enable = false
		second := start(t, c)
		second.createTopic()
		require.NoError(t, second.Close())
		owner := startOwner(t, objects)

		c.Archive.Enable = true
		second = start(t, c)
		require.ErrorContains(t, second.run("archiver"), owner.id())
		key := second.mustWrite()
		second.deleteRecords()
		second.mustRun("file-cleaner")
		require.False(t, second.exists(key))
		require.Contains(t, second.status().Problem, "another cluster owns")
		require.Len(t, objects.keys(t, "/owners/"), 1)
	})
}

// restoreFile restores a backup of n.
func restoreFile(t *testing.T, n *node) server.Config {
	return restoreBackup(t, n, raftnode.RestoreDir)
}

func restoreBackup(t *testing.T, n *node, restore func(io.Reader, string, raftnode.Peer) (raftnode.RestoreReport, error)) server.Config {
	backup, err := n.Node().Backup()
	require.NoError(t, err)
	defer backup.Release()
	var stream bytes.Buffer
	_, err = backup.WriteTo(&stream)
	require.NoError(t, err)
	c := configOf(t, n.objects.another())
	_, err = restore(&stream, c.Node.DataDir, raftnode.Peer{ID: "a", Addr: c.Node.RaftAddr})
	require.NoError(t, err)
	return c
}

func TestDrillIsReadOnlyUntilItIsRecoveredAndClaims(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		for name, restoreDrill := range map[string]func(*node) server.Config{
			"file": func(production *node) server.Config { return restoreFileReadOnly(t, production) },
			"bucket": func(production *node) server.Config {
				c, _, err := restore(t, production.objects.another(), archive.RestoreOptions{ReadOnly: true})
				require.NoError(t, err)
				return c
			},
		} {
			production := startOwner(t, newBucket())
			key := production.mustWrite()
			production.mustRun("archiver")
			drill := start(t, restoreDrill(production))
			require.Equal(t, store.ArchiveReadOnly, drill.state(), name)
			_, err := drill.write()
			require.ErrorContains(t, err, "read-only: cluster "+production.id())
			drill.deleteRecords()
			drill.mustRun("file-cleaner")
			require.True(t, drill.exists(key))
			require.ErrorContains(t, drill.run("compactor"), "read-only")
			require.Zero(t, drill.objects.putCount(""))
			production.mustRun("archiver")

			require.ErrorContains(t, drill.forceClaim(), "--read-only")
			_, recovered := recoverCopy(t, drill)
			drill = start(t, recovered)
			require.NoError(t, drill.forceClaim())
			drill.mustWrite()
			drill.mustRun("archiver")
			require.ErrorContains(t, production.run("archiver"), "has ended")
		}
	})
}

func TestRestoredClusterSparesObjectsOfOneWithoutAnArchive(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		c := configOf(t, newBucket())
		c.Archive.Enable = false
		production := start(t, c)
		production.createTopic()
		theirs := production.mustWrite()
		for _, enable := range []bool{false, true} {
			c = restoreFile(t, production)
			c.Archive.Enable = enable
			require.NoError(t, errors.Join(c.Objects.Delete(t.Context(), production.objects.keys(t, ops.ArchivePrefix))...))
			require.NoError(t, c.Objects.Put(t.Context(), theirs, bytes.NewReader(record), recordBytes))
			restored := start(t, c)
			own := restored.mustWrite()
			restored.deleteRecords()
			restored.mustRun("file-cleaner")
			require.True(t, restored.exists(theirs))
			require.False(t, restored.exists(own))
			require.True(t, restored.status().KeepsEarlierObjects)

			require.NoError(t, restored.claim())
			restored.nextMillisecond()
			restored.mustRun("file-cleaner")
			require.False(t, restored.exists(theirs))
			require.NoError(t, restored.Close())
		}
	})
}

func TestRecoveredOwnerTakesThePrefixOver(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		objects := newBucket()
		old := startOwner(t, objects)
		old.mustWrite()
		require.NoError(t, old.Close())
		_, err := raftnode.RecoverDir(t.Context(), store.Child{}, old.config.Node.DataDir, nil, false)
		require.NoError(t, err)
		recovered := start(t, old.config)
		recovered.mustWrite()
		recovered.mustRun("archiver")
		by, err := archive.EndedBy(t.Context(), objects, old.id())
		require.NoError(t, err)
		require.Equal(t, recovered.id(), by)
		require.EqualValues(t, 2, startRestored(t, objects.another(), archive.RestoreOptions{}).highWatermark())
	})
}

func TestBadArchivesAreRefusedBeforeTheClaim(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		sound := newBucket()
		n := startOwner(t, sound, func(c *server.Config) { c.ArchiveWindow = time.Hour })
		for range 3 {
			n.mustWrite()
			n.mustRun("archiver")
		}
		require.NoError(t, n.Close())
		segments := sound.keys(t, "/segments/")
		middle, part, manifest := segments[len(segments)-2], sound.keys(t, "/bases/")[0], sound.keys(t, "/complete-")[0]
		flip := func(key string) func(map[string][]byte) {
			return func(all map[string][]byte) { all[key][len(all[key])/2] ^= 1 }
		}
		for _, c := range []struct {
			want   string
			damage func(map[string][]byte)
			from   archive.Source
		}{
			{want: "no archive: there is nothing below", damage: func(all map[string][]byte) { clear(all) }},
			{want: "no archive of cluster", from: archive.Source{ClusterID: strings.Repeat("0", 32)}},
			{want: "is missing; --to can restore index", damage: func(all map[string][]byte) { delete(all, middle) }},
			{want: "checksum mismatch; --to can restore index", damage: flip(middle)},
			{want: "is damaged: it has no segment header", damage: func(all map[string][]byte) { all[middle] = nil }},
			{want: "is damaged: it holds entries", damage: func(all map[string][]byte) { all[middle] = all[segments[len(segments)-1]] }},
			{want: "but the cluster had", damage: func(all map[string][]byte) { all[middle] = withOtherDigest(all[middle]) }},
			{want: "no complete base", damage: func(all map[string][]byte) { delete(all, manifest) }},
			{want: "no complete base", damage: func(all map[string][]byte) { delete(all, part) }},
			{want: "no base can be read", damage: flip(part)},
			{want: "no base can be read", damage: func(all map[string][]byte) { all[part] = all[part][:len(all[part])/2] }},
			{want: "use a newer release", damage: func(all map[string][]byte) { all[manifest] = []byte(`{"format":2}`) }},
			{want: "--to is after the newest entry", from: archive.Source{ToIndex: 1 << 40}},
			{want: "--to is before the oldest base", from: archive.Source{ToTime: time.Now().Add(-time.Hour)}},
		} {
			objects := damagedCopy(t, sound, c.damage)
			config, _, err := restore(t, objects, archive.RestoreOptions{Source: c.from})
			require.ErrorContains(t, err, c.want)
			require.Zero(t, objects.putCount(""), c.want)
			left, err := os.ReadDir(config.Node.DataDir)
			require.NoError(t, err)
			require.Empty(t, left, c.want)
		}
	})
}

func damagedCopy(t *testing.T, sound *view, damage func(map[string][]byte)) *view {
	all, copied := map[string][]byte{}, newBucket()
	for _, key := range sound.keys(t, "") {
		body, err := sound.Get(t.Context(), key)
		require.NoError(t, err)
		all[key], err = io.ReadAll(body)
		require.NoError(t, errors.Join(err, body.Close()))
	}
	if damage != nil {
		damage(all)
	}
	for key, content := range all {
		require.NoError(t, copied.Store.Put(t.Context(), key, bytes.NewReader(content), int64(len(content))))
	}
	return copied
}

func TestKilledRestoreCanBeRepeated(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		objects := newBucket()
		require.NoError(t, startOwner(t, objects).Close())
		c, left := configOf(t, objects), t.TempDir()
		self := raftnode.Peer{ID: "a", Addr: c.Node.RaftAddr}
		ctx, kill := context.WithCancel(t.Context())
		objects.hook(func(verb, key string) error {
			if verb == "put" && strings.Contains(key, "/bases/") && ctx.Err() == nil {
				require.NoError(t, os.CopyFS(left, os.DirFS(c.Node.DataDir)))
				kill()
			}
			return ctx.Err()
		})
		_, _, err := archive.Restore(ctx, archive.RestoreOptions{Objects: objects}, c.Node.DataDir, self)
		require.ErrorIs(t, err, context.Canceled)

		objects.hook(nil)
		c.Node.DataDir = left
		_, _, err = archive.Restore(t.Context(), archive.RestoreOptions{Objects: objects}, left, self)
		require.NoError(t, err)
		start(t, c).mustWrite()
	})
}

// A restore may wait at the confirmation prompt for hours. The replayed state then does not contain a newer owner's records.
func TestRestoreThatWasOvertakenEndsNobody(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		objects := newBucket()
		require.NoError(t, startOwner(t, objects).Close())
		var first *node
		_, _, err := restore(t, objects.another(), archive.RestoreOptions{Confirm: func(archive.Point) error {
			first = startRestored(t, objects.another(), archive.RestoreOptions{})
			first.mustWrite()
			return first.run("archiver")
		}})
		require.ErrorIs(t, err, archive.ErrOwned)
		require.ErrorContains(t, err, first.id())
		require.Len(t, objects.keys(t, "/owners/"), 2)
		first.mustRun("archiver")
	})
}

func TestArchiveThatIsRemovedBeforeTheClaimStopsTheRestore(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		objects := newBucket()
		require.NoError(t, startOwner(t, objects).Close())
		_, _, err := restore(t, objects, archive.RestoreOptions{Confirm: func(archive.Point) error {
			return errors.Join(objects.Delete(t.Context(), append(objects.keys(t, "/bases/"), objects.keys(t, "/segments/")...))...)
		}})
		require.ErrorIs(t, err, archive.ErrNoArchive)
	})
}

// withOtherDigest changes the digest in a segment's object, and keeps the object's checksum valid.
func withOtherDigest(content []byte) []byte {
	content = content[:len(content)-crc32.Size]
	const headerBytes = 96 // which end with the digest
	content[headerBytes-1] = 'x'
	return binary.BigEndian.AppendUint32(content, crc32.Checksum(content, crc32.MakeTable(crc32.Castagnoli)))
}

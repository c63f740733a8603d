package archive_test

import (
	"bytes"
	"errors"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/archive"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/server"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

func lose(t *testing.T, objects *view, keys ...string) {
	require.NoError(t, errors.Join(objects.Delete(t.Context(), keys)...))
}

func lossOf(t *testing.T, objects *view, toIndex uint64) *archive.Loss {
	path := filepath.Join(t.TempDir(), "state.db")
	point, err := archive.Replay(t.Context(), archive.Source{Objects: objects, ToIndex: toIndex}, path)
	require.NoError(t, err)
	loss, err := archive.FindLoss(t.Context(), objects, point, path)
	require.NoError(t, err)
	return loss
}

// requireNewestComplete compares the search with a replay of every index from the search's result on.
func requireNewestComplete(t *testing.T, objects *view, loss *archive.Loss) {
	require.NotNil(t, loss.Complete)
	require.Nil(t, lossOf(t, objects, loss.Complete.Index))
	for index := loss.Complete.Index + 1; index <= loss.At.Index; index++ {
		require.NotNil(t, lossOf(t, objects, index), "index %d is complete too", index)
	}
}

func TestTheNewestCompleteStateIsFoundWithinASegment(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		objects := newBucket()
		n := startOwner(t, objects)
		n.mustWrite()
		late := n.mustWrite()
		last := n.mustWrite()
		n.mustWrite()
		require.NoError(t, n.Close())
		require.Nil(t, lossOf(t, objects, 0))

		lose(t, objects, last)
		require.NoError(t, objects.Put(t.Context(), late, strings.NewReader("cut"), 3))
		loss := lossOf(t, objects, 0)
		requireNewestComplete(t, objects, loss)
		require.EqualValues(t, []int64{2, 2 * recordBytes, 3}, []int64{loss.Objects, loss.Bytes, loss.LaterOffsets})
		require.Equal(t, []string{"topic orders, partition 0, offsets 1 to 1", "topic orders, partition 0, offsets 2 to 2"},
			loss.Unreadable)
	})
}

func TestAnEarlierStateNeedsObjectsThatTheNewestHasDropped(t *testing.T) {
	for name, baseSegments := range map[string]int{"one base": 1000, "many bases": 1} {
		t.Run(name, func(t *testing.T) {
			simtime.Run(t, func(t *testing.T) {
				objects := newBucket()
				n := startOwner(t, objects, func(c *server.Config) { c.Archive.BaseSegments = baseSegments })
				write := func() string {
					key := n.mustWrite()
					n.mustRun("archiver")
					n.nextMillisecond()
					return key
				}
				first := write()
				n.deleteRecords()
				write()
				dropped := write()
				write()
				write()
				last := write()
				n.deleteRecordsBefore(5)
				require.NoError(t, n.Close())

				lose(t, objects, first, dropped, last)
				loss := lossOf(t, objects, 0)
				require.EqualValues(t, 1, loss.Objects)
				requireNewestComplete(t, objects, loss)
				require.EqualValues(t, 2, startRestored(t, objects, archive.RestoreOptions{
					ToIndex: loss.Complete.Index,
				}).highWatermark())
			})
		})
	}
}

func (n *node) deleteRecordsBefore(offset int64) {
	request := &ops.DeleteRecordsRequest{Requests: []ops.DeleteRecords{{TopicID: orders, Offset: offset}}}
	_, err := n.Plane().DeleteRecords(n.t.Context(), request)
	require.NoError(n.t, err)
	n.nextMillisecond()
}

func TestNoStateBelowTheFloorIsOffered(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		objects := newBucket()
		n := startOwner(t, objects)
		n.mustWrite()
		old := n.mustWrite()
		n.deleteRecordsBefore(1)
		n.mustRun("file-cleaner")
		require.NoError(t, n.Close())
		lose(t, objects, old)
		loss := lossOf(t, objects, 0)
		require.EqualValues(t, 1, loss.Objects)
		require.Nil(t, loss.Complete)
	})
}

func TestALossIsToldBeforeTheClaimAndForSegmentsAfterIt(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		objects := newBucket()
		old := startOwner(t, objects)
		first := old.mustWrite()
		old.mustRun("archiver")
		var told []archive.Loss
		options := archive.RestoreOptions{OnLoss: func(loss archive.Loss) error {
			told = append(told, loss)
			return errRefused
		}}
		lose(t, objects, first)
		_, _, err := restore(t, objects.another(), options)
		require.ErrorIs(t, err, errRefused)
		require.Len(t, objects.keys(t, "/owners/"), 1)

		require.NoError(t, objects.Put(t.Context(), first, bytes.NewReader(record), recordBytes))
		options.Confirm = func(archive.Point) error {
			lose(t, objects, old.mustWrite())
			return old.run("archiver")
		}
		_, _, err = restore(t, objects.another(), options)
		require.ErrorIs(t, err, errRefused)
		require.ErrorContains(t, err, "run the restore again")
		require.Len(t, told, 2)
		options.Confirm = nil
		options.ToIndex = told[1].Complete.Index
		require.EqualValues(t, 1, startRestored(t, objects.another(), options).highWatermark())
	})
}

func TestObjectsThatARunningOwnerDeletesAreNoLoss(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		objects := newBucket()
		old := startOwner(t, objects)
		key := old.mustWrite()
		old.mustRun("archiver")
		reader := objects.another()
		reader.hook(func(verb, asked string) error {
			if verb == "stat" && asked == key {
				old.deleteRecords()
				return old.run("file-cleaner")
			}
			return nil
		})
		_, _, err := restore(t, reader, archive.RestoreOptions{OnLoss: func(archive.Loss) error { return errRefused }})
		require.NoError(t, err)
		require.False(t, old.exists(key))
	})
}

func TestALookupThatFailsClaimsNothing(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		objects := newBucket()
		old := startOwner(t, objects)
		key := old.mustWrite()
		require.NoError(t, old.Close())
		objects.refuse("stat", key)
		_, _, err := restore(t, objects, archive.RestoreOptions{OnLoss: func(archive.Loss) error { return nil }})
		require.ErrorContains(t, err, "could not be looked up")
		require.Len(t, objects.keys(t, "/owners/"), 1)
	})
}

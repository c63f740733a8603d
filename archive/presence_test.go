package archive_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/server"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

// unhurried lets minutes of simulated time pass quickly.
func unhurried(c *server.Config) {
	longWindow(c)
	c.Archive.Interval = 5 * time.Second
	c.Node.CommitTimeout = time.Second
}

func TestALossInTheArchiveIsNoticedWithinFiveMinutes(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		objects := newBucket()
		n := startOwner(t, objects, unhurried)
		n.archiveWrites(3)
		lookUps := objects.count("stat", "/owners/")
		time.Sleep(5 * time.Minute)
		require.Equal(t, lookUps+1, objects.count("stat", "/owners/"))
		require.Zero(t, objects.getCount("/segments/"), "a whole archive is not listed and read again")

		segments := objects.keys(t, "/segments/")
		lose(t, objects, segments[len(segments)-2])
		time.Sleep(5 * time.Minute)
		require.Equal(t, 2, objects.putCount("/complete-"))
		n.requireRestorable()

		lose(t, objects, objects.keys(t, "/owners/")...)
		time.Sleep(4*time.Minute + time.Second)
		require.Contains(t, n.status().Problem, "cpnode archive claim")
	})
}

func TestTheStatusNamesTheWayOutOfAFullBucket(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		objects := newBucket()
		n := startOwner(t, objects)
		objects.hook(func(verb, _ string) error {
			if verb == "put" {
				return &objectstore.Error{Cause: objectstore.CauseFull, Err: errRefused}
			}
			return nil
		})
		n.mustWrite()
		require.Error(t, n.run("archiver"))
		status := api.ClusterStatusResponse{Complete: true, Archive: n.status()}
		require.Contains(t, status.Findings()[0].Cure, "`cpnode archive abandon`")

		_, err := n.Plane().ArchiveAbandon(t.Context(), &api.ArchiveAbandonRequest{})
		require.NoError(t, err)
		eventually(t, func() bool { return len(objects.keys(t, "/bases/")) == 0 }, "the archive's own space is freed")
	})
}

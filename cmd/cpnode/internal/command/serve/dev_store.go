package serve

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/cpnode/cpnode/archive"
	"github.com/cpnode/cpnode/cmd/cpnode/config"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/internal/base/safetext"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/server"
)

const (
	commitIntervalKey = "produce.commit.interval.ms"
	storePoll         = 20 * time.Millisecond
	ownerTimeout      = 3 * time.Second
)

// DevUploads gives dev the commit interval of serve on a store that bills each PUT, unless the key is set.
func DevUploads(l *config.Loaded) {
	billed := l.ObjectStore.Type == objectstore.TypeS3 || l.ObjectStore.Type == objectstore.TypeGCS ||
		l.ObjectStore.Type == objectstore.TypeAzure
	if billed && l.Origins[commitIntervalKey] == "default" {
		l.Kafka.CommitInterval = config.Default().Kafka.CommitInterval
	}
}

// greetOnceStoreWorks is the announcer of dev. A node without its store is ready for small writes, but its user is about to
// try the store, so "Ready" waits for it. The node keeps running: a script may create the bucket next.
func greetOnceStoreWorks(ctx context.Context, l *config.Loaded) announcer {
	return func(out io.Writer, c config.Config, s *server.Server) (ready func()) {
		suggest := printGreeting(out, c, s)
		return func() {
			if awaitStore(ctx, out, s) {
				warnOfMissingArchive(ctx, out, l, s)
				suggest()
			}
		}
	}
}

// awaitStore reports whether the store has worked before the node stopped.
func awaitStore(ctx context.Context, out io.Writer, s *server.Server) bool {
	for said := false; !s.ReachedObjectStore(); {
		if problem := s.Node().StoreReport().Problem; problem != "" && !said {
			fmt.Fprintf(out, "Waiting for the object store: %s\n", describeStoreProblem(problem))
			said = true
		}
		if sleep.For(ctx, storePoll) != nil || s.Err() != nil {
			return false
		}
	}
	return true
}

// warnOfMissingArchive is for a store that the user has named, and probably expects to outlast the data directory. A node with an
// archive checks the owner of its prefix itself.
func warnOfMissingArchive(ctx context.Context, out io.Writer, l *config.Loaded, s *server.Server) {
	isNamed := l.Origins["object.store.url"] != "default" || l.Origins["object.store.type"] != "default"
	lasts := l.ObjectStore.Type != objectstore.TypeMemory && l.ObjectStore.Type != server.NoObjectStore
	if l.Archive.Enable || !isNamed || !lasts {
		return
	}
	switch owner, err := ownerOfPrefix(ctx, l); {
	case err != nil:
		fmt.Fprintf(out, "Warning: cannot tell whether another cluster uses this prefix: %s\n", describeStoreProblem(err.Error()))
	case owner != "" && owner != s.Node().Status().ClusterID:
		fmt.Fprintf(out, "Warning: this prefix belongs to cluster %s, which may be running. This node is a separate cluster,\n"+
			"and sees none of those topics. Give it another prefix.\n", output.Printable(owner))
		return
	}
	if l.Origins["archive.enable"] == "default" {
		fmt.Fprintf(out, "Warning: dev keeps no archive, so without %s the records in the object store cannot be restored.\n"+
			"To make them restorable, add --archive.enable.\n", l.Node.DataDir)
	}
}

// ownerOfPrefix is empty if no cluster has claimed the prefix.
func ownerOfPrefix(ctx context.Context, l *config.Loaded) (clusterID string, _ error) {
	ctx, cancel := context.WithTimeout(ctx, ownerTimeout)
	defer cancel()
	objects, err := l.LazyObjectStore()
	if err != nil {
		return "", err
	}
	defer objects.Close() //nolint:errcheck // it was only read
	owners, err := archive.Owners(ctx, objects)
	if err != nil || len(owners) == 0 {
		return "", err
	}
	return owners[len(owners)-1].ClusterID, nil
}

func describeStoreProblem(problem string) string {
	return output.Printable(safetext.WithoutCredentials(problem))
}

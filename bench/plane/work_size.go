package plane

import (
	"fmt"
	"math"
	"os"
	"path/filepath"
	"runtime/debug"

	"go.etcd.io/bbolt"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
)

const (
	liveBytesTarget  = 130      // a batch, at 1,000 partitions
	liveBytesSpread  = 200      // a batch, at 10,000 partitions
	churnTarget      = 2.5      // file size over live bytes
	churnFloor       = 64 << 20 // below it the 16 MiB steps in which a file grows are what counts
	memoryTargetMiB  = 150
	spreadPartitions = 10_000
)

// size measures the state file and the memory of a node that holds many batches.
func (r *runner) size() {
	s := r.many(1)
	r.freshSize(s, liveBytesTarget)
	r.memory(s)
	r.churn(s)
	partitions := storedPartitions(s.batches, spreadPartitions)
	if partitions == s.topic.partitions {
		return
	}
	r.step("size: load %d batches into %d partitions", s.batches, partitions)
	spread := r.newStored(1, s.batches, partitions)
	r.freshSize(spread, liveBytesSpread)
	spread.remove()
}

// fileSize is what a state file takes, in bytes.
type fileSize struct{ file, live float64 }

func (f fileSize) String() string {
	return fmt.Sprintf("file %.1f MiB, live %.1f MiB", f.file/(1<<20), f.live/(1<<20))
}

// measureFile closes the cluster, to look at its first state file, and opens it again. It counts as live what pages
// are in use: the file grows in steps, beyond the last page, and keeps pages that were freed.
func (s *stored) measureFile() (size fileSize) {
	s.close()
	defer s.open()
	path := filepath.Join(s.configs[0].DataDir, stateFile)
	info := try(s.trial, func() (os.FileInfo, error) { return os.Stat(path) })
	s.withBolt(path, func(db *bbolt.DB) {
		s.check(db.View(func(tx *bbolt.Tx) error {
			stats := db.Stats()
			free := int64(stats.FreePageN+stats.PendingPageN) * int64(db.Info().PageSize)
			size = fileSize{file: float64(info.Size()), live: float64(tx.Size() - free)}
			return nil
		}))
	})
	return size
}

func (r *runner) freshSize(s *stored, target float64) {
	r.step("size: %d partitions", s.topic.partitions)
	size := s.measureFile()
	live := size.live / float64(s.batches)
	line := r.add("size", fmt.Sprintf("live, %d batches, 10 a file, %d partitions", s.batches, s.topic.partitions), "bytes/batch", Figures{Rate: live})
	line.atMost(fmt.Sprintf("at most %g", target), live, target)
	line.Note = size.String()
}

// memory is what the process holds beyond page cache after the node was opened
// anew and has served fetches and commits for a while.
func (r *runner) memory(s *stored) {
	s.close()
	debug.FreeOSMemory()
	s.open()
	r.measure(1, r.options.Duration, s.find(s.findBatches(raftnode.Stale)))
	made := r.measure(8, r.options.Duration, s.commits(s.topic, 8))
	bytes, ok := bytesOf("/proc/self/smaps_rollup", "Anonymous")
	if !ok {
		return
	}
	mib := float64(bytes) / (1 << 20)
	line := r.add("size", fmt.Sprintf("resident memory beyond page cache, 1 node, %d batches", s.batches), "MiB", Figures{Rate: mib})
	line.atMost("at most 150 MiB", mib, memoryTargetMiB)
	line.Note = fmt.Sprintf("the whole process, clients included, after %d commits", len(made.latencies))
}

// churn prunes the older half of every partition, forgets the files, and loads
// as many batches again.
func (r *runner) churn(s *stored) {
	r.step("size: churn")
	deleted := int64(0)
	for p, end := range s.endsOf(s.topic) {
		answer := change[ops.PruneDisklessLogsResponse](s.cluster, &ops.PruneDisklessLogsRequest{
			Requests: []ops.PruneLog{{TopicID: s.topic.id, Partition: int32(p), HighestRemoteOffset: end / 2}}})
		for _, a := range answer.Responses {
			deleted += max(0, a.BatchesDeleted)
		}
	}
	s.forgetFiles()
	s.load(s.topic, int(deleted), storedPerFile)
	size := s.measureFile()
	ratio := size.file / size.live
	line := r.add("size", fmt.Sprintf("file over live after churn of %d batches", deleted), "x", Figures{Rate: ratio})
	if size.file > churnFloor {
		line.atMost("at most 2.5", ratio, churnTarget)
	}
	line.Note = size.String()
}

const forgetStep = 1000

// forgetFiles removes unreferenced files from the state, as the file cleaner does.
func (c *cluster) forgetFiles() {
	for {
		gone := ask[ops.GetFilesToDeleteResponse](c, &ops.GetFilesToDeleteRequest{MarkedBefore: math.MaxInt64, Limit: forgetStep})
		if len(gone.Files) == 0 {
			return
		}
		keys := make([]string, len(gone.Files))
		for i := range gone.Files {
			keys[i] = gone.Files[i].ObjectKey
		}
		change[ops.DeleteFilesResponse](c, &ops.DeleteFilesRequest{ObjectKeys: keys})
	}
}

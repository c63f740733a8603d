package plane

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/cpnode/cpnode/internal/base/durable"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/store"
)

const stateFile = "state.db"

const catchUpStall = 3.0 // p99 of commits over that before

// catchUp wipes a follower of a large cluster with a compacted log, and measures commits while it catches up from
// a snapshot.
func (r *runner) catchUp() {
	if !slices.Contains(r.options.Nodes, 3) {
		return
	}
	s := r.many(3)
	for _, clients := range []int{1, manyClients} {
		// Snapshots compact the log. It must then grow, to still reach back to the sent snapshot when that is
		// installed.
		s.underSnapshots(manyClients, minDuration, s.commitFile)
		r.catchUpUnder(s, clients)
	}
	s.checkFiles()
}

func (r *runner) catchUpUnder(s *stored, clients int) {
	setup := fmt.Sprintf("3 nodes, %s, %d batches, a wiped follower", clientsText(clients), s.batches)
	r.step("catch-up: %s", setup)
	commit := s.commits(s.topic, clients)
	before := r.measure(clients, r.options.Duration, commit)
	refill := s.refill(clients, commit)
	plain := try(r.trial, func() (copied, error) { return copyTime(refill.path, filepath.Join(r.dir, "copy")) })
	line := r.add("catch-up", setup, "files/s", refill.during.figures()).against("before", before.figures())
	line.atMost("p99 of commits at most 3x", line.P99/line.Floor.P99, catchUpStall)
	line.target("no vote without a state", fmt.Sprint(!refill.early), !refill.early)
	line.Note = fmt.Sprintf("%d commits during; the first byte after %.2f s, installed after %.2f s, a voter after %.2f s",
		len(refill.during.latencies), refill.begun.Seconds(), refill.installed.Seconds(), refill.votes.Seconds())
	line = r.add("catch-up", "  its transfer, checks included", "MB/s", Figures{Rate: megabytesPerSecond(plain.bytes, refill.installed-refill.begun)})
	line.against("plain copy, synced", Figures{Rate: megabytesPerSecond(plain.bytes, plain.took)})
	line.Note = fmt.Sprintf("%.1f MB", float64(plain.bytes)/1e6)
}

func megabytesPerSecond(bytes int64, took time.Duration) float64 {
	return float64(bytes) / 1e6 / took.Seconds()
}

// refill describes a follower's catch-up, in times since its start.
type refill struct {
	begun, installed, votes time.Duration
	early                   bool   // it became a voter as soon as the snapshot arrived
	during                  sample // commits from its first byte until it was ready
	path                    string // of its state file
}

// refill wipes a follower and waits until it votes again, while clients commit.
func (s *stored) refill(clients int, commit call) (f refill) {
	lost := try(s.trial, s.voters)
	if s.failed() {
		return f
	}
	i := slices.IndexFunc(s.nodes, func(n *raftnode.Node) bool { return n != s.leader })
	id, dir := s.configs[i].NodeID, s.configs[i].DataDir
	f.path = filepath.Join(dir, stateFile)
	s.check(s.nodes[i].Close(), os.RemoveAll(dir))
	began, hasState := time.Now(), func() bool { return s.nodes[i].Status().AppliedIndex > 0 }
	s.during(clients, commit, func(context.Context) {
		s.startNode(i)
		s.poll("the first byte of a state", func() bool {
			info, err := os.Stat(f.path + ".install") // which a small state has only for a moment
			return err == nil && info.Size() >= someBytes || hasState()
		})
		f.begun = time.Since(began)
	})
	f.during = s.during(clients, commit, func(context.Context) {
		s.poll("the state", hasState)
		f.installed = time.Since(began)
		now, err := s.voters()
		f.early = err == nil && now[id] != "" && now[id] != lost[id]
		s.poll("what came after the state", func() bool { return s.nodes[i].Ready() == nil })
	})
	s.poll("the follower's vote", func() bool {
		now, err := s.voters()
		return err == nil && len(now) == len(s.nodes) && now[id] != lost[id]
	})
	f.votes = time.Since(began)
	s.expect(s.timings(restoreMetric).count > 0, "the follower was filled from the log, which reached back")
	return f
}

// someBytes tells a snapshot transfer from the empty state that a starting node creates.
const someBytes = 256 << 10

// voters is the directories of the members that vote, by their ids.
func (c *cluster) voters() (map[string]string, error) {
	status, err := c.leader.Cluster(c.ctx)
	if err != nil {
		return nil, err
	}
	voters := map[string]string{}
	for _, m := range status.Members {
		if m.Role == "voter" {
			voters[m.ID] = m.Instance
		}
	}
	return voters, nil
}

// checkFiles closes the nodes, verifies that their states are intact and equal, and reopens them.
func (s *stored) checkFiles() {
	s.settle()
	s.close()
	digests := map[string]bool{}
	for i := 0; i < len(s.configs) && !s.failed(); i++ {
		state, err := store.Check(filepath.Join(s.configs[i].DataDir, stateFile))
		err = errors.Join(err, state.Err())
		s.expect(err == nil, "the state of node %s: %w", s.configs[i].NodeID, err)
		s.expect(state.Totals.Batches >= int64(s.batches), "node %s has %d batches of %d", s.configs[i].NodeID, state.Totals.Batches, s.batches)
		digests[state.Digest] = true
	}
	s.expect(len(digests) == 1, "the nodes have %d different states", len(digests))
	s.open()
}

// copied is a copy of a file.
type copied struct {
	bytes int64
	took  time.Duration
}

// copyTime times a plain copy and sync of a file.
func copyTime(from, to string) (c copied, err error) {
	source, err := os.Open(from)
	if err != nil {
		return c, err
	}
	defer source.Close() //nolint:errcheck // only read
	target, err := os.Create(to)
	if err != nil {
		return c, err
	}
	began := time.Now()
	c.bytes, err = io.Copy(target, source)
	err = errors.Join(err, durable.SyncData(target), target.Close())
	c.took = time.Since(began)
	return c, errors.Join(err, os.Remove(to))
}

package nemesis

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/cpnode/cpnode/server/localcluster"
	"github.com/cpnode/cpnode/test/framework/must"
)

// corrupt stops a node, changes bytes in one of its files, and starts it again.
func (n *Nemesis) corrupt(ctx context.Context, f *Fault, leader *localcluster.Node) {
	victim := n.any()
	f.Nodes = []string{victim.ID}
	must.Do(victim.Stop())
	if n.Random.IntN(2) == 0 {
		f.Kind = "corrupt state of " + role(victim, leader)
		n.corruptState(ctx, f, victim)
		return
	}
	f.Kind = "corrupt log of " + role(victim, leader)
	n.corruptLog(ctx, f, victim)
}

// corruptState changes a byte of both pages by which a bbolt file is read. The node
// finds that out, and helps itself.
func (n *Nemesis) corruptState(ctx context.Context, f *Fault, victim *localcluster.Node) {
	const rootPage = 16 + 16 // in a page: after its header, magic, version, page size and flags
	page := int64(os.Getpagesize())
	path := filepath.Join(victim.Dir, "state.db")
	flip(path, rootPage)
	flip(path, page+rootPage)
	must.Do(victim.Start())
	must.Do(victim.AwaitReady(ctx))
	f.Note = "put right from what the node knew"
	if _, err := os.Stat(path + ".damaged"); err == nil {
		f.Note = "fetched from another node"
		must.Do(os.Remove(path + ".damaged")) // the next one is to be seen
	}
}

// corruptLog changes one byte of the raft log. What of it can be trusted nobody knows,
// so the node comes back empty, as the operator is told, and learns before it votes.
func (n *Nemesis) corruptLog(ctx context.Context, f *Fault, victim *localcluster.Node) {
	path, written := largest(filepath.Join(victim.Dir, "raft.wal"))
	at := n.Random.Int64N(written)
	flip(path, at)
	found := must.Get(n.Cluster.Check(ctx, victim))
	f.Note = fmt.Sprintf("byte %d of the %d written to %s, seen by check: %t", at, written, filepath.Base(path), !found.Clean)
	must.Do(victim.Wipe())
	must.Do(victim.Start())
	n.awaitVote(ctx, victim)
}

// largest is the file of a directory in which most bytes were written: up to the last
// one that is not zero.
func largest(dir string) (path string, written int64) {
	entries := must.Get(os.ReadDir(dir))
	for _, e := range entries {
		data := must.Get(os.ReadFile(filepath.Join(dir, e.Name())))
		if size := int64(len(bytes.TrimRight(data, "\x00"))); size > written {
			path, written = filepath.Join(dir, e.Name()), size
		}
	}
	must.Hold(path != "", "nothing is written in %s", dir)
	return path, written
}

// flip inverts one byte of a file.
func flip(path string, at int64) {
	file := must.Get(os.OpenFile(path, os.O_RDWR, 0))
	b := make([]byte, 1)
	_, err := file.ReadAt(b, at)
	if err == nil {
		b[0] = ^b[0]
		_, err = file.WriteAt(b, at)
	}
	must.Do(errors.Join(err, file.Close()))
}

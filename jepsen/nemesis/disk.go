package nemesis

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"syscall"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/server/localcluster"
	"github.com/cpnode/cpnode/test/framework/must"
)

const (
	// smallDiskBytes holds the state of a long run twice, as a node needs that replaces it. Only what is used takes
	// memory, so the disk shrinks to leave ballastBytes before it is filled.
	smallDiskBytes = 4 << 30
	ballastBytes   = 64 << 20
	// minFree is below what is free on an empty small disk, and above what a node must
	// keep for itself.
	minFree = 16 << 20
)

// FullDisk begins the kind of each fault that fills a disk: STORAGE_FULL is what clients
// are told then.
const FullDisk = "disk full"

// SmallDisk is a file system of its own, which one node keeps its data on.
type SmallDisk struct {
	Root string
	Node *localcluster.Node
	kept string // where its data is at the end
}

// NewSmallDisk puts the node, which has not run yet, on a small disk at root. It takes
// Linux and the right to mount.
func NewSmallDisk(root string, node *localcluster.Node) (*SmallDisk, error) {
	if err := os.Mkdir(root, 0o700); err != nil {
		return nil, err
	}
	if err := mountSmall(root, smallDiskBytes); err != nil {
		return nil, errors.Join(fmt.Errorf("a small file system cannot be mounted: %w", err), os.Remove(root))
	}
	d := &SmallDisk{root, node, node.Dir}
	node.Dir = filepath.Join(root, node.ID)
	node.Flags = append(node.Flags, "--disk.min.free.bytes", fmt.Sprint(minFree))
	return d, nil
}

// Close copies the data of the node, which is down, to where it is looked for, and
// gives the disk back.
func (d *SmallDisk) Close() error {
	var copied error
	if _, err := os.Stat(d.Node.Dir); err == nil {
		copied = d.Node.CopyDir(d.kept)
	}
	return errors.Join(copied, unmount(d.Root), os.Remove(d.Root))
}

func (d *SmallDisk) ballast() string { return filepath.Join(d.Root, "ballast") }

// fill takes all that is free.
func (d *SmallDisk) fill() error {
	if err := leaveFree(d.Root, ballastBytes); err != nil {
		return err
	}
	file, err := os.OpenFile(d.ballast(), os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(file, zeros{})
	if errors.Is(err, syscall.ENOSPC) {
		err = nil
	}
	return errors.Join(err, file.Close())
}

func (d *SmallDisk) free() error {
	return errors.Join(os.Remove(d.ballast()), resize(d.Root, smallDiskBytes))
}

// zeros is endless.
type zeros struct{}

// Read implements io.Reader.
func (zeros) Read(p []byte) (int, error) {
	clear(p)
	return len(p), nil
}

// fillDisk fills the disk of the node that has a small one, which now and then leads,
// and frees it. The node goes on without a restart.
func (n *Nemesis) fillDisk(ctx context.Context, f *Fault, leader *localcluster.Node) {
	victim := n.Disk.Node
	if victim != leader && n.Random.IntN(2) == 0 {
		n.handOver(ctx, victim)
		leader, f.Begin = victim, n.Now()
	}
	f.Kind, f.Nodes = FullDisk+" of "+role(victim, leader), []string{victim.ID}
	if err := n.Disk.fill(); err != nil {
		must.Do(errors.Join(err, n.Disk.free()))
	}
	must.Do(errors.Join(sleep.For(ctx, fullFor.choose(n.Random)), n.Disk.free()))
}

package kafka

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/cpnode/cpnode/archive"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/internal/net/loopback"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/objectstore/s3sim"
	"github.com/cpnode/cpnode/server/localcluster"
)

const (
	mirrorSet = "mirror"
	// mirrorDistance is added to each request of the mirror to its source.
	mirrorDistance = 70 * time.Millisecond
	// mirrorMemory is in MiB.
	mirrorMemory = 512
)

// farRegion is a bucket for a copy, and the slow way from there to a cluster's bucket.
type farRegion struct {
	*peer // has the copy as its bucket, and no nodes until the mirror starts
	door  *s3sim.Door
	// source and target are clients of the two buckets, as the mirror reaches them.
	source, target objectstore.Store
	// link carries the mirror's requests to the source. Only countedRegion sets the link.
	link *regionLink
	// droppedBefore is the time, in Unix ms, up to which dropReplaced has deleted the replaced objects.
	droppedBefore int64
	// args are the command line of a mirror.
	args []string
}

// farRegion lives until it or p is closed.
func (p *peer) farRegion(ctx context.Context) (*farRegion, error) {
	return p.regionAt(ctx, mirrorDistance)
}

func (p *peer) regionAt(ctx context.Context, distance time.Duration) (*farRegion, error) {
	f, err := p.newRegion(distance)
	if err != nil {
		return nil, err
	}
	return f, f.connectMirror(ctx, p.bucket, f.door.Endpoint())
}

// countedRegion returns a far region whose traffic to the source is counted. Its mirror runs with mirrorFlags.
func (p *peer) countedRegion(ctx context.Context, distance time.Duration, mirrorFlags ...string) (*farRegion, error) {
	f, err := p.newRegion(distance)
	if err != nil {
		return nil, err
	}
	if f.link, err = openRegionLink(f.door.Endpoint()); err != nil {
		return nil, err
	}
	f.onClose(func() { _ = f.link.Close() }) // the measurement is over
	f.args = append(f.args, mirrorFlags...)
	return f, f.connectMirror(ctx, p.bucket, f.link.endpoint())
}

func (p *peer) newRegion(distance time.Duration) (_ *farRegion, err error) {
	f := &farRegion{}
	if f.peer, err = p.run.newPeer("mirror"); err != nil {
		return nil, err
	}
	p.onClose(f.close)
	if err := f.startBucket(); err != nil {
		return nil, err
	}
	f.args = []string{"archive", "mirror", "--scratch-dir", f.dir}
	return f, f.openDoor(p.bucket, distance)
}

// connectMirror configures both stores of the mirror. endpoint leads to the source's bucket.
func (f *farRegion) connectMirror(ctx context.Context, bucket *s3sim.Server, endpoint string) (err error) {
	source := bucket.S3Config()
	source.Endpoint = endpoint
	if f.source, err = f.connect(ctx, source, "--config"); err != nil {
		return err
	}
	f.target, err = f.connect(ctx, f.bucket.S3Config(), "--target-config")
	return err
}

func (f *farRegion) openDoor(source *s3sim.Server, distance time.Duration) error {
	addr, err := loopback.FreeAddr()
	if err != nil {
		return err
	}
	if f.door, err = source.OpenDoor(addr); err != nil {
		return err
	}
	f.onClose(func() { _ = f.door.Close() }) // the measurement is over
	f.run.setting(fmt.Sprintf("%d ms more for each request of the mirror to its source", distance.Milliseconds()))
	return f.door.SetTrouble(s3sim.Trouble{Delay: distance})
}

// connect opens a bucket, and gives the mirror's command a file for it under a flag.
func (f *farRegion) connect(ctx context.Context, c objectstore.S3Config, flag string) (objectstore.Store, error) {
	file := filepath.Join(f.dir, strings.TrimPrefix(flag, "--")+".yaml")
	secret := filepath.Join(f.dir, "secret")
	keys := fmt.Sprintf("object.store.url: s3://%s?region=%s\nobject.store.endpoint: %s\n", c.Bucket, c.Region, c.Endpoint) +
		fmt.Sprintf("object.store.access.key: %s\nobject.store.secret.key.file: %s\n", c.AccessKey, secret)
	if err := errors.Join(os.WriteFile(file, []byte(keys), 0o600), os.WriteFile(secret, []byte(c.SecretKey), 0o600)); err != nil {
		return nil, err
	}
	f.args = append(f.args, flag, file)
	objects, err := objectstore.OpenS3(ctx, c)
	if err != nil {
		return nil, err
	}
	f.onClose(func() { _ = objects.Close() }) // every put was confirmed
	return objects, nil
}

// startMirror returns when the copy can be restored.
func (f *farRegion) startMirror(ctx context.Context) (*localcluster.Node, error) {
	processes, err := localcluster.New(f.run.binary, f.dir, "mirror")
	if err != nil {
		return nil, err
	}
	f.onClose(processes.Close)
	mirror := processes.Nodes[0]
	if err := mirror.Run(slices.Concat(f.args, []string{"--metrics-addr", mirror.HTTPAddr})...); err != nil {
		return nil, err
	}
	return mirror, f.awaitIndex(ctx, 1)
}

// newestRange is the zero value while nothing can be restored.
func newestRange(ctx context.Context, objects objectstore.Store) (archive.Range, error) {
	owners, err := archive.Inspect(ctx, objects)
	if err != nil || len(owners) == 0 || len(owners[0].Ranges) == 0 {
		return archive.Range{}, err
	}
	return owners[0].Ranges[len(owners[0].Ranges)-1], nil
}

// awaitIndex returns when the copy can be restored with that entry.
func (f *farRegion) awaitIndex(ctx context.Context, index uint64) error {
	for {
		copied, err := newestRange(ctx, f.target)
		if err != nil || copied.Last >= index {
			return err
		}
		if err := sleep.For(ctx, 250*time.Millisecond); err != nil {
			return fmt.Errorf("waiting for entry %d in the copy, which ends at %d: %w", index, copied.Last, err)
		}
	}
}

// verifyCopy fails unless a restore would find every object.
func (f *farRegion) verifyCopy(ctx context.Context) error {
	return f.withoutLatency(func() error {
		file := f.args[slices.Index(f.args, "--target-config")+1]
		_, _, err := f.command(ctx, "archive", "verify", "--config", file)
		return err
	})
}

// noteLoad reports how busy the machine was in the last minute, where Linux says so.
func (r *run) noteLoad() {
	if text, err := os.ReadFile("/proc/loadavg"); err == nil {
		load, _, _ := strings.Cut(string(text), " ")
		r.report("the machine's load average", load, target{})
	}
}

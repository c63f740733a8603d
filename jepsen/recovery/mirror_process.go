package recovery

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/cpnode/cpnode/internal/net/loopback"
	"github.com/cpnode/cpnode/objectstore/s3sim"
	"github.com/cpnode/cpnode/server/localcluster"
	"github.com/cpnode/cpnode/test/framework/must"
)

const (
	mirrorInterval = 200 * time.Millisecond
	targetFile     = "target.yaml"
	mirrorsDir     = "mirrors"
)

// What a mirror logs.
const (
	saysStopped = `msg="the mirror has stopped"`
	saysLost    = "objects are missing, corrupt or unreadable at the source"
)

// door is the mirrors' way to one of the stores.
type door struct {
	*s3sim.Door
	// troubles are those that it has still to meet before any is repeated.
	troubles []s3sim.Trouble
}

func (m *mirrored) openDoor(b *bucket) *door {
	d := must.Get(b.s3.OpenDoor(must.Get(loopback.FreeAddr())))
	m.Defer(d.Close)
	return &door{Door: d}
}

// through returns the flags of a store with the door as its endpoint.
func (d *door) through(flags []string) []string {
	flags = slices.Clone(flags)
	flags[slices.Index(flags, "--object.store.endpoint")+1] = d.Endpoint()
	return flags
}

func (m *mirrored) prepareMirrors() {
	m.sourceDoor = m.openDoor(m.bucket)
	m.targetDoor = m.openDoor(m.target.bucket)
	var config strings.Builder
	for flag := range slices.Chunk(m.targetDoor.through(m.target.flags), 2) {
		fmt.Fprintf(&config, "%s: %q\n", strings.TrimPrefix(flag[0], "--"), flag[1])
	}
	must.Do(os.WriteFile(m.Path(targetFile), []byte(config.String()), 0o600))
	must.Do(os.Mkdir(m.Path(mirrorsDir), 0o700))
	m.processes = must.Get(localcluster.New(m.Binary(), m.Path(mirrorsDir)))
}

// mirrorProcess is one `cpnode archive mirror`.
type mirrorProcess struct {
	*localcluster.Node
	args []string
}

// newMirror starts a mirror with a log of its own. Three in four mirrors rebuild merged objects.
func (m *mirrored) newMirror() *mirrorProcess {
	return m.startMirror(m.Random.IntN(4) > 0)
}

func (m *mirrored) startMirror(rebuilds bool) *mirrorProcess {
	n := must.Get(m.processes.Add(fmt.Sprint("mirror-", len(m.processes.Nodes)+1)))
	must.Do(os.Mkdir(n.Dir, 0o700))
	p := &mirrorProcess{n, slices.Concat([]string{"archive", "mirror"}, m.sourceDoor.through(m.StoreFlags), []string{
		"--target-config", m.Path(targetFile), "--scratch-dir", n.Dir,
		"--window", copyWindow.String(), "--interval", mirrorInterval.String(), "--metrics-addr", n.HTTPAddr,
	})}
	if rebuilds {
		p.args = append(p.args, "--rebuild")
	}
	m.Say("  %s starts, with --rebuild=%t", n.ID, rebuilds)
	p.start()
	return p
}

// start does nothing if the process runs.
func (p *mirrorProcess) start() { must.Do(p.Run(p.args...)) }

// said returns the first line of the log that has a text, or "".
func (p *mirrorProcess) said(text string) string {
	for line := range strings.Lines(string(must.Get(os.ReadFile(p.Log)))) {
		if strings.Contains(line, text) {
			return strings.TrimSpace(line)
		}
	}
	return ""
}

// failure is nil unless the mirror has exited, has stopped, or takes an object for lost. No fault loses one.
func (p *mirrorProcess) failure() error {
	for _, text := range []string{saysStopped, saysLost} {
		if line := p.said(text); line != "" {
			return errors.New(line)
		}
	}
	ended, cancel := context.WithCancel(context.Background())
	cancel() // only the process is of interest, and not its response
	_, err := p.NotReady(ended)
	return err
}

// failures counts the steps that have failed since the process started.
func (p *mirrorProcess) failures(ctx context.Context) float64 {
	return p.counter(ctx, "cpnode_mirror_failures_total")
}

func (p *mirrorProcess) counter(ctx context.Context, name string) (count float64) {
	must.Retry(ctx, "the metrics of "+p.ID, func() {
		var isReported bool
		count, isReported = must.Get(p.Metrics(ctx))[name]
		must.Hold(isReported, "%s is missing", name)
	})
	return count
}

// awaitFailure waits until a step fails after begin has been called.
func (p *mirrorProcess) awaitFailure(ctx context.Context, begin func()) {
	before := p.failures(ctx)
	begin()
	must.RetryWithin(ctx, longPatience, "a failure of "+p.ID, func() {
		must.Sleep(ctx, mirrorInterval)
		must.Hold(p.failures(ctx) > before, "it reports none")
	})
}

// awaitStop demands a reason and the alert's metric. It calls watch while it waits.
func (p *mirrorProcess) awaitStop(ctx context.Context, reason string, watch func()) {
	err := localcluster.Eventually(ctx, p.ID, func() (bool, error) {
		hasStopped := p.said(saysStopped) != ""
		watch()
		return hasStopped, nil
	})
	must.Hold(err == nil, "%s: %w", notStopped, err)
	must.Hold(strings.Contains(p.said(saysStopped), reason), "%s does not say %q: %s", p.ID, reason, p.said(saysStopped))
	must.Hold(must.Get(p.Metrics(ctx))["cpnode_mirror_stopped"] == 1, "%s has stopped without its alert", p.ID)
}

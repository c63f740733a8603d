// Package demo is `cpnode demo`: it runs three local nodes, kills the leader under load, deletes all disks, and
// verifies that nothing acknowledged is lost. End-to-end tests reuse its [Load] and [CheckNodes].
package demo

import (
	"context"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/ops"
)

// loadTime is how long the load runs before the leader is killed, and again before it is restarted.
const loadTime = 3 * time.Second

// Options configure Run.
type Options struct {
	Out     io.Writer // receives the narration
	Once    bool      // return after the last step instead of serving until the context ends
	Program string    // the command name in the suggested commands
	// ControlPlane shows the control plane's operations instead of Kafka.
	ControlPlane bool
	// FormatEvent formats a watch event, ending with one line per partition.
	FormatEvent func(*ops.WatchEvent) []string
}

// Run runs the demo in a temporary directory, and fails if any of its checks does. The nodes are
// child processes of this executable, which must be cpnode.
func Run(ctx context.Context, o Options) error {
	dir, err := os.MkdirTemp("", "cpnode-demo-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	s := &runner{Options: o, began: time.Now()}
	return s.run(ctx, dir)
}

// runner is a running demo.
type runner struct {
	Options
	began   time.Time
	cluster *cluster
	brokers []string // the nodes' Kafka addresses, once they listen

	storeFlags []string // give a node or a restore the object store
}

func (s *runner) logf(format string, args ...any) {
	fmt.Fprintf(s.Out, "%6.1fs  %s\n", time.Since(s.began).Seconds(), fmt.Sprintf(format, args...))
}

func (s *runner) run(ctx context.Context, dir string) (err error) {
	s.logf("starting three node processes in %s", dir)
	if s.cluster, err = newCluster(dir); err != nil {
		return err
	}
	defer s.cluster.Close()
	show, hints := s.showKafka, kafkaHints
	if s.ControlPlane {
		show, hints = s.showControlPlane, controlPlaneHints
	}
	if err := show(ctx); err != nil {
		return err
	}
	if s.Once {
		s.logf("all checks passed")
		return nil
	}
	return s.serveOn(ctx, hints)
}

func inOrder(ctx context.Context, steps ...func(context.Context) error) error {
	for _, step := range steps {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (s *runner) start(ctx context.Context) error {
	if err := s.cluster.Start(ctx); err != nil {
		return err
	}
	leader, err := s.cluster.leader(ctx)
	if err != nil {
		return err
	}
	s.logf("they have formed a cluster, and node %s is the leader", leader.ID)
	return nil
}

// killLeader kills the leader while a load runs, and restarts it. progress says what has been acknowledged so far.
func (s *runner) killLeader(ctx context.Context, progress func() string) error {
	if err := sleep.For(ctx, loadTime); err != nil {
		return err
	}
	leader, err := s.cluster.leader(ctx)
	if err != nil {
		return err
	}
	s.logf("%s are acknowledged; now the leader, node %s, is killed with kill -9", progress(), leader.ID)
	leader.Kill()
	next, err := s.cluster.leader(ctx)
	if err != nil {
		return err
	}
	s.logf("node %s is the new leader", next.ID)
	if err := sleep.For(ctx, loadTime); err != nil {
		return err
	}
	if err := leader.Start(); err != nil {
		return err
	}
	if err := leader.AwaitReady(ctx); err != nil {
		return err
	}
	s.logf("node %s is back and has caught up", leader.ID)
	return nil
}

// serveOn keeps the nodes running until ctx ends. hints is a format that gets the program, a node's URL and the Kafka addresses.
func (s *runner) serveOn(ctx context.Context, hints string) error {
	urls := s.cluster.URLs()
	s.logf("the nodes keep running until Ctrl-C. Try, in another terminal:")
	fmt.Fprintf(s.Out, "\n  export CPNODE_ENDPOINTS=%s\n", strings.Join(urls, ","))
	fmt.Fprintf(s.Out, hints, s.Program, urls[0], strings.Join(s.brokers, ","))
	fmt.Fprintf(s.Out, "\nOr open %s/ui in a browser.\n\n", urls[0])
	<-ctx.Done()
	return s.cluster.Stop()
}

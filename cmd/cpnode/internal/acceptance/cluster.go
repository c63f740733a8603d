package acceptance

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/server/localcluster"
)

const pollInterval = 200 * time.Millisecond

// cluster is three `cpnode serve` processes on loopback, with default settings.
type cluster struct {
	*localcluster.Cluster
	client *api.Client // fails over between the nodes
}

// newCluster prepares the nodes under dir, without starting them.
func newCluster(dir string) (*cluster, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	nodes, err := localcluster.New(self, dir, "a", "b", "c")
	if err != nil {
		return nil, err
	}
	nodes.Environ = childEnviron(os.Environ(), dir)
	for _, n := range nodes.Nodes {
		n.Flags = append(n.Flags, "--broker.rack", "zone-"+n.ID)
	}
	if err := nodes.OpenKafkaPorts(); err != nil {
		return nil, err
	}
	client, err := nodes.Client()
	if err != nil {
		return nil, err
	}
	return &cluster{nodes, client}, nil
}

// childEnviron keeps the clouds' credentials. It removes cpnode's own variables, which may configure a production node, and the
// socket through which that node reports to systemd.
func childEnviron(environ []string, tempDir string) []string {
	kept := slices.DeleteFunc(slices.Clone(environ), func(variable string) bool {
		name, _, _ := strings.Cut(variable, "=")
		return strings.Contains(name, "CPNODE_") || name == "NOTIFY_SOCKET" || name == "TMPDIR"
	})
	return append(kept, "TMPDIR="+tempDir)
}

func (c *cluster) close() {
	c.Close()
	c.client.Close()
}

// command runs a cpnode command in a child process. Its error has the end of the command's output.
func (c *cluster) command(ctx context.Context, args ...string) error {
	cmd := exec.CommandContext(ctx, c.Nodes[0].Binary, args...)
	cmd.Env = c.Environ
	cmd.SysProcAttr = localcluster.DiesWithUs()
	cmd.WaitDelay = time.Second // a credential helper may outlive the command, and hold its output open
	printed, err := cmd.CombinedOutput()
	if err == nil {
		return nil
	}
	lines := lastLines(strings.Split(strings.TrimSpace(string(printed)), "\n"))
	return failf(reasonCommandFailed, "cpnode %s %s: %w\n%s", args[0], args[1], err, strings.Join(lines, "\n"))
}

// administer runs a command that connects to the cluster. The user's current profile must not apply.
func (c *cluster) administer(ctx context.Context, args ...string) error {
	return c.command(ctx, append(args, "--profile=", "--endpoints", strings.Join(c.URLs(), ","))...)
}

// uploadedFiles returns the objects that hold live records.
func (c *cluster) uploadedFiles(ctx context.Context) (files []ops.FileInfo, _ error) {
	request := &ops.ListFilesRequest{State: "uploaded", Limit: 1000}
	for {
		page, err := c.client.ListFiles(ctx, request)
		if err != nil {
			return nil, err
		}
		files = append(files, page.Files...)
		if page.Next == "" {
			return files, nil
		}
		request.After = page.Next
	}
}

// poll calls check until check fails or waits for nothing. If ctx ends first, the error reports what check last waited for.
func poll(ctx context.Context, check func() (waitsFor string, _ error)) error {
	for {
		waitsFor, err := check()
		if err != nil || waitsFor == "" {
			return err
		}
		if sleep.For(ctx, pollInterval) != nil {
			return fmt.Errorf("still waiting for %s", waitsFor)
		}
	}
}

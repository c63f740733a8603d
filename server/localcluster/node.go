package localcluster

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/cpnode/cpnode/internal/net/loopback"
)

// Node is one cpnode process, running or stopped. Changes to its fields take effect at the next Start.
type Node struct {
	ID, Dir            string
	Log                string // file that the node's output is appended to
	HTTPAddr, RaftAddr string
	KafkaAddr          string            // Kafka listener; empty disables it
	Binary             string            // of cpnode
	Flags              []string          // extra flags of serve, after the cluster's
	Env                map[string]string // added to this process's environment
	// StoreEndpoint, if set, replaces the cluster's object.store.endpoint. It outlasts a replacement of Flags.
	StoreEndpoint string

	LogPipe LogPipe // of the latest process; nil without Cluster.PipeLog

	// Endpoints makes it a broker without a node, of the nodes at these URLs.
	Endpoints []string

	cluster *Cluster
	process *os.Process // nil while it is down
	exited  chan struct{}
	err     error // exit error, set before exited is closed
}

// URL is the node's HTTP endpoint.
func (n *Node) URL() string { return "http://" + n.HTTPAddr }

// Start starts the node unless it runs; AwaitReady waits for it.
func (n *Node) Start() error {
	if len(n.Endpoints) > 0 {
		args := []string{
			"broker", "--endpoints", strings.Join(n.Endpoints, ","), "--http-addr", n.HTTPAddr, "--kafka.listen.addr", n.KafkaAddr,
		}
		return n.Run(slices.Concat(args, n.Flags, n.endpointFlag())...)
	}
	args := []string{"serve", "--node-id", n.ID, "--data-dir", n.Dir, "--http-addr", n.HTTPAddr, "--raft-addr", n.RaftAddr}
	if n.KafkaAddr != "" {
		args = append(args, "--kafka.listen.addr", n.KafkaAddr)
	}
	return n.Run(slices.Concat(args, n.cluster.Flags, n.Flags, n.endpointFlag())...)
}

func (n *Node) endpointFlag() []string {
	if n.StoreEndpoint == "" {
		return nil
	}
	return []string{"--object.store.endpoint", n.StoreEndpoint}
}

// Run starts the node with these arguments instead of serve, unless it is running.
func (n *Node) Run(args ...string) error {
	if n.process != nil {
		return nil
	}
	log, err := os.OpenFile(n.Log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	if n.cluster.PipeLog != nil {
		if n.LogPipe, err = n.cluster.PipeLog(log); err != nil {
			return err
		}
		log = n.LogPipe.Writer()
	}
	cmd := exec.Command(n.Binary, args...)
	cmd.Stdout, cmd.Stderr, cmd.Env = log, log, os.Environ()
	if n.cluster.Environ != nil {
		cmd.Env = slices.Clone(n.cluster.Environ)
	}
	cmd.Env = append(cmd.Env, fmt.Sprint("CPNODE_BROKER_DRAIN_MS=", n.cluster.DrainTime.Milliseconds()))
	for name, value := range n.Env {
		cmd.Env = append(cmd.Env, name+"="+value)
	}
	cmd.SysProcAttr = DiesWithUs()
	if err := cmd.Start(); err != nil {
		return errors.Join(fmt.Errorf("start node %s: %w", n.ID, err), log.Close())
	}
	exited := make(chan struct{})
	n.process, n.exited, n.err = cmd.Process, exited, nil
	pipe := n.LogPipe
	go func() {
		n.err = errors.Join(cmd.Wait(), log.Close())
		if pipe != nil {
			pipe.Wait()
		}
		close(exited)
	}()
	return nil
}

// PID is the process ID of the running node.
func (n *Node) PID() int { return n.process.Pid }

// AwaitReady waits until /readyz succeeds.
func (n *Node) AwaitReady(ctx context.Context) error {
	return Eventually(ctx, "node "+n.ID+" to be ready", func() (bool, error) {
		reason, err := n.NotReady(ctx)
		return err == nil && reason == "", err
	})
}

// NotReady returns why the node is not ready, or "" if it is. It fails if the node has exited or was not started.
func (n *Node) NotReady(ctx context.Context) (reason string, err error) {
	if n.process == nil {
		return "", n.down()
	}
	if err := n.endedByItself(); err != nil {
		return "", err
	}
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, n.URL()+"/readyz", nil)
	if err != nil {
		return "", err
	}
	request.Close = true
	r, err := http.DefaultClient.Do(request)
	if err != nil {
		return "it does not answer: " + err.Error(), nil
	}
	defer r.Body.Close()
	if r.StatusCode == http.StatusOK {
		return "", nil
	}
	const limit = 4096
	body, err := io.ReadAll(io.LimitReader(r.Body, limit))
	if err != nil {
		return "its response is truncated: " + err.Error(), nil
	}
	return strings.TrimSpace(string(body)), nil
}

// Move assigns new addresses to the stopped node.
func (n *Node) Move() (err error) {
	if n.HTTPAddr, err = loopback.FreeAddr(); err != nil {
		return err
	}
	n.RaftAddr, err = loopback.FreeAddr()
	return err
}

// endedByItself returns an error if the node was started and has exited.
func (n *Node) endedByItself() error {
	if n.process == nil {
		return nil
	}
	select {
	case <-n.exited:
		return n.ended()
	default:
		return nil
	}
}

// ended describes an unexpected exit, with the tail of the log.
func (n *Node) ended() error {
	const keep = 2000
	log, err := os.ReadFile(n.Log)
	if err != nil {
		return err
	}
	how := cmp.Or(n.err, errors.New("exit status 0"))
	return fmt.Errorf("node %s ended: %w\n%s", n.ID, how, log[max(0, len(log)-keep):])
}

// Kill ends the node with SIGKILL, and waits until it is gone.
func (n *Node) Kill() {
	if n.process == nil {
		return
	}
	_ = n.process.Kill() // it may be gone already
	<-n.exited
	n.process = nil
}

// Pause sends SIGSTOP. The node's sockets stay open.
func (n *Node) Pause() error { return n.signal(syscall.SIGSTOP) }

// Resume sends SIGCONT.
func (n *Node) Resume() error { return n.signal(syscall.SIGCONT) }

// Stop ends the node with SIGTERM, and waits until it has closed its files.
func (n *Node) Stop() error {
	if n.process == nil {
		return nil
	}
	if err := n.signal(syscall.SIGTERM); err != nil {
		return err
	}
	select {
	case <-n.exited:
	case <-time.After(Patience):
		n.Kill()
		return fmt.Errorf("node %s did not stop in %s", n.ID, Patience)
	}
	n.process = nil
	if n.err != nil {
		return n.ended()
	}
	return nil
}

// Wipe removes the data directory of the stopped node.
func (n *Node) Wipe() error {
	if n.process != nil {
		return fmt.Errorf("node %s is running", n.ID)
	}
	return os.RemoveAll(n.Dir)
}

// Instance is the ID of the node's data directory, by which members detect a node that lost its data. It exists as
// soon as the node listens.
func (n *Node) Instance() (string, error) {
	data, err := os.ReadFile(filepath.Join(n.Dir, "node.json"))
	if err != nil {
		return "", err
	}
	var identity struct {
		Instance string `json:"instance"`
	}
	err = json.Unmarshal(data, &identity)
	return identity.Instance, err
}

func (n *Node) down() error { return fmt.Errorf("node %s is down", n.ID) }

func (n *Node) signal(s syscall.Signal) error {
	if n.process == nil {
		return n.down()
	}
	if err := n.process.Signal(s); err != nil {
		if errors.Is(err, os.ErrProcessDone) {
			<-n.exited
			return n.ended()
		}
		return fmt.Errorf("node %s: %w", n.ID, err)
	}
	return nil
}

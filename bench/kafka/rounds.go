package kafka

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"time"

	"github.com/cpnode/cpnode/internal/base/sleep"
)

// roundsScript runs the clients, and describes its arguments. The path is relative to the root of a checkout.
const roundsScript = "test/e2e/clients/rounds"

// The clients of roundsScript, and the endings of its rounds.
const (
	java       = "java"
	librdkafka = "confluent-kafka"
	franzGo    = "franz-go"
	sarama     = "sarama"

	flush  = "flush"
	commit = "commit"
)

// rounds is the load of one process of roundsScript.
type rounds struct {
	client     string
	partitions int
	hasKeys    bool
	records    int           // of a round
	period     time.Duration // with 0, each round follows the last at once
	ending     string        // empty if a round waits for nothing
	instances  int           // of the client, which receive the records in turn; 0 means 1
	settings   []string      // KEY=VALUE pairs that replace defaults of the client
}

// roundsEndpoint holds the zone of a process of roundsScript, and the topic that the process writes to.
type roundsEndpoint struct {
	zone, bootstrap, topic string
	valuesFile             string // has the value of a record on each line
}

// roundsProducer is a process of roundsScript.
type roundsProducer struct {
	kill    context.CancelFunc
	started chan struct{} // closed at the end of its first round
	exited  chan struct{}
	failure error // set before exited is closed

	mu   sync.Mutex
	took latencies
}

// startRounds returns when a producer has ended its first round, on a new topic. All its partitions are at one follower.
func (p *peer) startRounds(ctx context.Context, load rounds) (*roundsProducer, error) {
	if err := installClient(ctx, load.client); err != nil {
		return nil, err
	}
	topic, err := p.createTopic(ctx, load.partitions, byDefault)
	if err != nil {
		return nil, err
	}
	zone, err := p.followerZone(ctx)
	if err != nil {
		return nil, err
	}
	valuesFile, err := p.writeValues(topic.Topic, jsonRecords(4000))
	if err != nil {
		return nil, err
	}
	return load.start(ctx, roundsEndpoint{zone: zone, bootstrap: p.addrs[0], topic: topic.Topic, valuesFile: valuesFile})
}

// followerZone returns the zone of a Raft follower, so that all runs have the same route to the leader.
func (p *peer) followerZone(ctx context.Context) (string, error) {
	leader, err := p.cluster.Leader(ctx)
	if err != nil {
		return "", err
	}
	return p.cluster.Others(leader)[0].ID, nil
}

// installClient downloads and builds a client of roundsScript, unless it is cached.
func installClient(ctx context.Context, client string) error {
	if out, err := exec.CommandContext(ctx, roundsScript, client).CombinedOutput(); err != nil {
		return fmt.Errorf("installing %s with %s, from the root of a checkout: %w\n%s", client, roundsScript, err, out)
	}
	return nil
}

// writeValues stores the values of a topic's records in a file for roundsScript.
func (p *peer) writeValues(topic string, values [][]byte) (path string, _ error) {
	path = filepath.Join(p.dir, topic)
	return path, os.WriteFile(path, bytes.Join(values, []byte("\n")), 0o600)
}

// start runs roundsScript until ctx ends or the producer is stopped. It returns at the end of the first round.
func (load rounds) start(ctx context.Context, at roundsEndpoint) (*roundsProducer, error) {
	ctx, kill := context.WithCancel(ctx)
	producer := &roundsProducer{kill: kill, started: make(chan struct{}), exited: make(chan struct{})}
	printed, stdout := io.Pipe()
	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, roundsScript, load.arguments(at)...)
	cmd.Env = append(os.Environ(), zoneVariable+"="+at.zone)
	cmd.Stdout = stdout
	cmd.Stderr = &stderr
	go func() {
		_ = stdout.CloseWithError(cmd.Run())
	}()
	go func() {
		defer close(producer.exited)
		text, err := producer.read(printed)
		producer.failure = fmt.Errorf("%s has ended: %w\n%s%s", load.client, err, text, stderr.Bytes())
	}()
	select {
	case <-producer.started:
		return producer, nil
	case <-producer.exited:
		kill()
		return nil, producer.failure
	}
}

func (load rounds) arguments(at roundsEndpoint) []string {
	keys := "no-keys"
	if load.hasKeys {
		keys = "keys"
	}
	positional := []string{load.client, at.bootstrap, clientID(at.zone), at.topic, at.valuesFile, fmt.Sprint(load.records),
		fmt.Sprint(load.period.Microseconds()), keys, cmp.Or(load.ending, "none"), fmt.Sprint(max(load.instances, 1))}
	return append(positional, load.settings...)
}

// read collects the times of the rounds until the process ends. It returns all else that the process has printed, and why it ended.
func (producer *roundsProducer) read(printed io.Reader) (text string, _ error) {
	noteStart := sync.OnceFunc(func() { close(producer.started) })
	lines := bufio.NewScanner(printed)
	for lines.Scan() {
		took, err := time.ParseDuration(lines.Text() + "us")
		if err != nil {
			text += lines.Text() + "\n"
			continue
		}
		producer.mu.Lock()
		producer.took = append(producer.took, took)
		producer.mu.Unlock()
		noteStart()
	}
	return text, cmp.Or(lines.Err(), io.EOF)
}

// watch returns the times of the rounds that end within a length of time.
func (producer *roundsProducer) watch(ctx context.Context, length time.Duration) (latencies, error) {
	producer.takeTimes()
	if err := sleep.For(ctx, length); err != nil {
		return nil, err
	}
	return producer.collect()
}

// collect returns the times of the rounds that have ended since the last call. It fails if the process has exited.
func (producer *roundsProducer) collect() (latencies, error) {
	select {
	case <-producer.exited:
		return nil, producer.failure
	default:
		return producer.takeTimes(), nil
	}
}

func (producer *roundsProducer) takeTimes() latencies {
	producer.mu.Lock()
	defer producer.mu.Unlock()
	took := producer.took
	producer.took = nil
	return took
}

func (producer *roundsProducer) stop() {
	producer.kill()
	<-producer.exited
}

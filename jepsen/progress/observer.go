package progress

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/jepsen/progress/verify"
	"github.com/cpnode/cpnode/server/localcluster"
	"github.com/cpnode/cpnode/test/framework/must"
)

const (
	sampleInterval = time.Second
	sampleTimeout  = 2 * time.Second
	// statusInterval is longer, since each status starts a process.
	statusInterval = 4 * time.Second
)

// observer samples what an operator sees during an episode. It asks a witness, which is not a victim if any broker is not.
type observer struct {
	run     *running
	episode *verify.Episode
	witness *localcluster.Node
	client  *kgo.Client // of the witness
	cancel  context.CancelFunc
	running sync.WaitGroup
	asking  sync.Mutex // held during a request for Metadata

	mu      sync.Mutex
	samples []verify.Sample
}

func (r *running) newObserver(e *verify.Episode) *observer {
	healthy := slices.IndexFunc(r.brokers, func(n *localcluster.Node) bool { return !slices.Contains(e.Victims, n.ID) })
	witness := r.brokers[max(0, healthy)]
	client := must.Get(kgo.NewClient(kgo.SeedBrokers(witness.KafkaAddr)))
	return &observer{run: r, episode: e, witness: witness, client: client, cancel: func() {}}
}

func (o *observer) start(ctx context.Context) {
	ctx, o.cancel = context.WithCancel(ctx)
	o.samples = nil // they are from before the episode
	o.running.Go(func() {
		for ok := true; ok; ok = sleep.For(ctx, sampleInterval) == nil {
			o.add(o.sample(ctx))
		}
	})
	if len(o.episode.Want.Alerts) > 0 {
		o.running.Go(func() { o.watchStatus(ctx) })
	}
}

// close is idempotent, and returns the samples in the order of time.
func (o *observer) close() []verify.Sample {
	o.cancel()
	o.running.Wait()
	o.client.Close()
	slices.SortFunc(o.samples, func(a, b verify.Sample) int { return int(a.At - b.At) })
	return o.samples
}

func (o *observer) add(s verify.Sample) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.samples = append(o.samples, s)
}

// sample leaves out what does not respond in time.
func (o *observer) sample(ctx context.Context) verify.Sample {
	ctx, cancel := context.WithTimeout(ctx, sampleTimeout)
	defer cancel()
	brokers := o.run.brokers
	s := verify.Sample{At: o.run.now(), RecoveryPoint: o.run.archive.recoveryPoint(), Unready: map[string]string{}}
	metrics := make([]map[string]float64, len(brokers))
	reasons := make([]string, len(brokers))
	var asking sync.WaitGroup
	asking.Go(func() { o.sampleBrokers(ctx) })
	for i, n := range brokers {
		asking.Go(func() { metrics[i], _ = n.Metrics(ctx) })
		asking.Go(func() { reasons[i] = unready(ctx, n) })
	}
	asking.Wait()
	term := 0.0
	for i, n := range brokers {
		s.Alerts = append(s.Alerts, firing(n.ID, metrics[i], brokers)...)
		if reasons[i] != "" {
			s.Unready[n.ID] = reasons[i]
		}
		if metrics[i]["cpnode_raft_leader"] == 1 && metrics[i]["cpnode_raft_term"] > term {
			s.RaftLeader = n.ID
			term = metrics[i]["cpnode_raft_term"]
		}
	}
	return s
}

// sampleBrokers records which brokers the witness lists, and returns those that lead a partition.
func (o *observer) sampleBrokers(ctx context.Context) (leading []string) {
	// Two requests at once could be recorded in the wrong order, which would look like flapping.
	o.asking.Lock()
	defer o.asking.Unlock()
	request := kmsg.NewPtrMetadataRequest()
	request.Topics = []kmsg.MetadataRequestTopic{{Topic: new(topicName(franzGo, verify.Bucket))}}
	response, err := request.RequestWith(ctx, o.client.SeedBrokers()[0])
	if err != nil {
		return nil
	}
	var listed []string
	names := map[int32]string{}
	for _, b := range response.Brokers {
		names[b.NodeID] = o.run.advertised[fmt.Sprint(b.Host, ":", b.Port)]
		listed = append(listed, names[b.NodeID])
	}
	for _, topic := range response.Topics {
		for _, p := range topic.Partitions {
			leading = append(leading, names[p.Leader])
		}
	}
	o.add(verify.Sample{At: o.run.now(), Listed: listed})
	return leading
}

// awaitService returns when every broker leads a partition, so that a fault of any of them meets clients.
func (o *observer) awaitService(ctx context.Context) {
	poll(ctx, localcluster.Patience, "all brokers to be in service", func() string {
		ctx, cancel := context.WithTimeout(ctx, sampleTimeout)
		defer cancel()
		leading := o.sampleBrokers(ctx)
		for _, n := range o.run.brokers {
			if !slices.Contains(leading, n.ID) {
				return n.ID + " leads no partition"
			}
		}
		return ""
	})
}

// unready returns the body of a 503 from /readyz. A process that does not respond gives no reason.
func unready(ctx context.Context, n *localcluster.Node) string {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, n.URL()+"/readyz", nil)
	if err != nil {
		return ""
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return ""
	}
	defer response.Body.Close()
	reason, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != http.StatusServiceUnavailable {
		return ""
	}
	return strings.TrimSpace(string(reason))
}

// watchStatus runs `cpnode cluster status` until it names the victim and the cause.
func (o *observer) watchStatus(ctx context.Context) {
	for sleep.For(ctx, statusInterval) == nil {
		at := o.run.now()
		command := exec.CommandContext(ctx, o.run.Binary(), "cluster", "status", "--endpoints", o.witness.URL())
		command.SysProcAttr = localcluster.DiesWithUs()
		status, _ := command.Output() // it may exit with 1 for a cluster that has a problem
		o.add(verify.Sample{At: at, Status: string(status)})
		if line := o.episode.Want.StatusLine(string(status), o.episode.Victims[0]); line != "" {
			o.run.Say("  status: %s", line)
			return
		}
	}
}

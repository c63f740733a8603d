package kafka

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/bench/internal/page"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/server/localcluster"
)

// failoverBed is the cluster of a scenario, with everything that outlasts a trial.
type failoverBed struct {
	*peer
	scenario    failoverScenario
	victims     victims
	admin       *kadm.Client
	libraries   []*libraryProcess
	credentials *failoverCredentials // nil unless the scenario is secure
	table       *clientHistory       // nil unless a broker of cpnode is killed
	// current has the clients of the current trial, by name.
	current atomic.Pointer[map[string]*clientHistory]
}

// onCluster calls runTrials with a new cluster for the scenario.
func (s failoverScenario) onCluster(ctx context.Context, r *run, runTrials func(*failoverBed) error) (err error) {
	bed := &failoverBed{scenario: s}
	bed.route(nil)
	if s.onKafka() {
		return r.onKafka(ctx, func(_ context.Context, p *peer) error {
			if err := bed.connect(p); err != nil {
				return err
			}
			bed.victims = &kafkaVictims{peer: p, admin: bed.admin}
			return runTrials(bed)
		})
	}
	// test/e2e/kafka/peer has this setting too. It only shortens the start of a trial.
	flags := []string{"--group.initial.rebalance.delay.ms", "0"}
	r.setting("`group.initial.rebalance.delay.ms=0`")
	if s.secure {
		if bed.credentials, err = newFailoverCredentials(r.dir); err != nil {
			return err
		}
	}
	isStateless := s.victims[0] == statelessVictim
	adjust := func(p *peer) {
		if s.secure {
			bed.credentials.secureNodes(p)
		}
		if isStateless {
			withoutKafkaPorts(p)
			p.adjustBroker = func(b *localcluster.Node, _ string) { b.Flags = slices.Concat(b.Flags, flags, r.flags) }
		}
	}
	return r.onNodes(ctx, adjust, func(ctx context.Context, p *peer) error {
		if isStateless {
			if err := p.addBrokers(ctx, zones); err != nil {
				return err
			}
		}
		if err := bed.connect(p); err != nil {
			return err
		}
		if err := bed.prepareCpnode(ctx); err != nil {
			return err
		}
		return runTrials(bed)
	}, flags...)
}

// connect starts the libraries' processes, and the benchmark's own client.
func (bed *failoverBed) connect(p *peer) error {
	bed.peer = p
	admin, err := p.client(anyZone, quickRetries()...)
	if err != nil {
		return err
	}
	bed.admin = kadm.NewClient(admin)
	for _, library := range failoverLibraries() {
		process, err := p.startLibrary(library, bed.recordEvent)
		if err != nil {
			return err
		}
		bed.libraries = append(bed.libraries, process)
	}
	return nil
}

func (bed *failoverBed) prepareCpnode(ctx context.Context) error {
	plane, err := bed.cluster.Client()
	if err != nil {
		return err
	}
	bed.onClose(func() { plane.Close() })
	if bed.credentials != nil {
		if err := bed.credentials.addUser(ctx, plane); err != nil {
			return err
		}
	}
	own := &cpnodeVictims{peer: bed.peer, plane: plane, candidates: bed.cluster.Nodes}
	if len(bed.brokers) > 0 {
		own.candidates = bed.brokers
	}
	bed.victims = own
	if bed.scenario.fault == faultKill {
		if err := bed.startTable(ctx, own); err != nil {
			return err
		}
	}
	if bed.scenario.bulk {
		return bed.startBulk(ctx)
	}
	return nil
}

// inBackground runs a task until the peer is closed.
func (bed *failoverBed) inBackground(ctx context.Context, task func(context.Context)) {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() { task(ctx) })
	bed.onClose(func() {
		cancel()
		running.Wait()
	})
}

// startTable creates a table for which a commit is always due within a second, and makes the broker that converts it the victim.
func (bed *failoverBed) startTable(ctx context.Context, own *cpnodeVictims) error {
	configs := map[string]*string{"table.enable": new("true"), "table.max.lag.ms": new("1000")}
	bed.run.setting("one table with `table.max.lag.ms=1000`")
	topic, err := bed.createTopicWith(ctx, failoverPartitions, configs)
	if err != nil {
		return err
	}
	if err := own.aimAtConverter(ctx); err != nil {
		return err
	}
	stopFeed, err := bed.startFeed(ctx, topic.Topic, own.otherZone())
	if err != nil {
		return err
	}
	bed.onClose(stopFeed)
	survivor, err := api.NewClient(api.DefaultClientConfig(bed.cluster.Node(own.otherZone()).URL()))
	if err != nil {
		return err
	}
	bed.table = newClientHistory(clientKind{role: tableRole}, topic.Topic, 1)
	bed.inBackground(ctx, func(ctx context.Context) {
		defer survivor.Close()
		for sleep.For(ctx, 2*failoverInterval) == nil {
			// The number of rows identifies a commit of new records, whereas maintenance also raises the version.
			if t, err := survivor.DescribeTable(ctx, &ops.DescribeTableRequest{TopicName: topic.Topic}, api.Stale()); err == nil {
				bed.table.record(now(), fmt.Sprint("done 0 ", t.Totals.Rows))
			}
		}
	})
	return nil
}

// startBulk writes bulkRate from all zones until the peer is closed, and then reports the rate that it has reached.
func (bed *failoverBed) startBulk(ctx context.Context) error {
	s, err := bed.stream(ctx, streamConfig{partitions: 30, route: viaBucket, producers: zones})
	if err != nil {
		return err
	}
	bed.inBackground(ctx, func(ctx context.Context) {
		began := now()
		sent := s.write(ctx, recordsIn(bulkRate), bed.run.work.limit)
		written := megabytes(sent) / (now() - began).Seconds()
		bed.run.note("written beside the clients", written, " MB/s")
		bed.run.publish(page.Failover, "other load", bed.scenario.heading, number(written)+" MB/s")
	})
	return nil
}

// settingsOf returns the KEY=VALUE pairs of a library's clients. Of two values for a key, the later one takes effect.
func (bed *failoverBed) settingsOf(library failoverLibrary) (settings []string) {
	if bed.credentials != nil {
		settings = bed.credentials.settingsOf(library)
	}
	if bed.scenario.tuned {
		settings = append(settings, library.timeouts...)
		for _, setting := range library.timeouts {
			bed.run.setting("`" + library.name + ":" + setting + "`")
		}
	}
	return append(settings, bed.run.failover.settingsOf(library)...)
}

func (bed *failoverBed) checkLibraries() (err error) {
	for _, library := range bed.libraries {
		err = errors.Join(err, library.checkRunning())
	}
	return err
}

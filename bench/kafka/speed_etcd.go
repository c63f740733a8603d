package kafka

import (
	"context"
	"fmt"
	"time"

	"github.com/cpnode/cpnode/bench/plane"
	"github.com/cpnode/cpnode/internal/net/loopback"
	"github.com/cpnode/cpnode/server/localcluster"
)

// speedEtcd is one line of `go run ./bench --peer etcd`, on nodes that --cpnode, --serve and --profile apply to.
func speedEtcd(ctx context.Context, r *run) error {
	const clients = 64
	r.describe("commits of 10 batches beside etcd's transactions of 10 keys, %d clients", clients)
	r.setting("nodes without Kafka ports and without a bucket")
	etcdPeer, err := plane.BuildEtcd(ctx, r.dir)
	if err != nil {
		return err
	}
	length := r.length(plane.FullDuration, time.Second)
	var runs []pair
	for range r.stallRuns() {
		rates := pair{unit: "/s", otherName: "etcd's transactions"}
		err := r.onControlPlane(ctx, func(*peer) {}, func(ctx context.Context, p *peer) error {
			_, err := p.measure(ctx, "commits", func() (err error) {
				rates.own, rates.other, err = plane.CommitRates(ctx, p.cluster.URLs(), etcdPeer, clients, length)
				return err
			})
			return err
		})
		if err != nil {
			return err
		}
		r.report("cpnode; etcd", fmt.Sprintf("%s; %s a second", number(rates.own), number(rates.other)), target{})
		runs = append(runs, rates)
	}
	r.compare(median(runs, pair.ratio).shown(fmt.Sprintf("commits, %d clients", clients)))
	return nil
}

// onControlPlane measures three new nodes that are no brokers, and that adjust changes before they start.
func (r *run) onControlPlane(ctx context.Context, adjust func(*peer), m measure) error {
	p, err := r.newPeer("cpnode")
	if err != nil {
		return err
	}
	defer p.close()
	if p.cluster, err = localcluster.New(r.binary, p.dir, zones...); err != nil {
		return err
	}
	p.closeClusterLater()
	for _, n := range p.cluster.Nodes {
		addr, err := loopback.FreeAddr()
		if err != nil {
			return err
		}
		p.pprofAddrs = append(p.pprofAddrs, addr)
		n.Flags = append(n.Flags, "--pprof.addr", addr)
	}
	adjust(p)
	if err := p.restart(ctx); err != nil {
		return err
	}
	return m(ctx, p)
}

package main

import (
	"context"
	"fmt"

	"github.com/cpnode/cpnode/jepsen/cluster"
)

// scrape adds up series over nodes.
func scrape(ctx context.Context, nodes []*cluster.Node, series ...string) (sum float64, err error) {
	for _, n := range nodes {
		metrics, err := n.Metrics(ctx)
		if err != nil {
			return 0, err
		}
		for _, name := range series {
			value, ok := metrics[name]
			if !ok {
				return 0, fmt.Errorf("node %s does not export %s", n.ID, name)
			}
			sum += value
		}
	}
	return sum, nil
}

// puts is how many objects brokers and workers have written.
func (p *peer) puts(ctx context.Context) (float64, error) {
	return scrape(ctx, p.cluster.Nodes, "cpnode_kafka_object_size_bytes_count", "cpnode_gatherer_objects_total", "cpnode_merger_objects_total")
}

package main

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/cpnode/cpnode/jepsen/cluster"
)

// scrape adds up series over nodes.
func scrape(ctx context.Context, nodes []*cluster.Node, series ...string) (sum float64, err error) {
	for _, n := range nodes {
		page, err := metricsOf(ctx, n)
		if err != nil {
			return 0, err
		}
		for _, name := range series {
			var value float64
			_, rest, _ := strings.Cut(page, "\n"+name+" ")
			if _, err := fmt.Sscan(rest, &value); err != nil {
				return 0, fmt.Errorf("%s of node %s: %w", name, n.ID, err)
			}
			sum += value
		}
	}
	return sum, nil
}

func metricsOf(ctx context.Context, n *cluster.Node) (string, error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, n.URL()+"/metrics", nil)
	if err != nil {
		return "", err
	}
	answer, err := http.DefaultClient.Do(r)
	if err != nil {
		return "", err
	}
	defer answer.Body.Close()
	page, err := io.ReadAll(answer.Body)
	return string(page), err
}

// puts is how many objects brokers and workers have written.
func (p *peer) puts(ctx context.Context) (float64, error) {
	return scrape(ctx, p.cluster.Nodes, "cpnode_kafka_object_size_bytes_count", "cpnode_gatherer_objects_total", "cpnode_merger_objects_total")
}

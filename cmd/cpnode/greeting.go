package main

import (
	"fmt"
	"io"
	"log/slog"
	"strings"

	"github.com/cpnode/cpnode/cmd/cpnode/config"
	"github.com/cpnode/cpnode/raftnode"
)

// ports is where a node is found, as it says at its start.
type ports struct {
	node, data      string
	http            string // a URL
	raft            string // where it listens
	told            string // where the other nodes look for it
	kafka           string // empty for none
	https, kafkaTLS string // the same with TLS, where clients are told to go; empty for none
}

func portsOf(c config.Config, node *raftnode.Node, l *listeners) ports {
	p := ports{c.Node.NodeID, c.Node.DataDir, "http://" + c.Node.HTTPAdvertise, node.RaftAddr(), node.RaftAdvertised(), l.kafka.addr(), "", l.kafkaTLS.advertised}
	if l.https.advertised != "" {
		p.https = "https://" + l.https.advertised
	}
	return p
}

// log says it to whoever reads the log.
func (p *ports) log(logger *slog.Logger) {
	logger.Info("serving", "release", release(), "node", p.node, "http", p.http, "raft", p.raft, "raft_advertised", p.told, "kafka", p.kafka, "data", p.data,
		"https", p.https, "kafka_tls", p.kafkaTLS)
}

// introduce says it to the person who started the node, in one write: a reader has all of it or nothing.
func (p *ports) introduce(to io.Writer) {
	var text strings.Builder
	fmt.Fprintf(&text, "cpnode %s: node %s\n", release(), p.node)
	if p.kafka != "" {
		fmt.Fprintf(&text, "  kafka %s\n", p.kafka)
	}
	if p.kafkaTLS != "" {
		fmt.Fprintf(&text, "  kafka %s with TLS\n", p.kafkaTLS)
	}
	if p.https != "" {
		fmt.Fprintf(&text, "  https %s\n", p.https)
	}
	raft := p.raft
	if p.told != raft {
		raft += ", reached by the other nodes at " + p.told
	}
	fmt.Fprintf(&text, "  http  %s\n  raft  %s\n  data  %s\n", p.http, raft, p.data)
	fmt.Fprintf(&text, "Until it is ready, %s/readyz says for what it waits. Ctrl-C stops it.\n", p.http)
	fmt.Fprint(to, text.String())
}

// invite says what to do next, once the node is ready.
func (p *ports) invite(to io.Writer) {
	fmt.Fprintf(to, "Ready. Try:\n")
	if p.kafka != "" {
		fmt.Fprintf(to, "  echo hello | kcat -b %s -t greetings -P; kcat -b %s -t greetings -C -e\n", p.kafka, p.kafka)
	}
	fmt.Fprintf(to, "  %s topic create orders --partitions 3 --endpoints %s\n", program, p.http)
	fmt.Fprintf(to, "  %s/ui in a browser\n", p.http)
	fmt.Fprintf(to, "  curl %s/readyz; curl %s/metrics; curl %s/openapi.json\n", p.http, p.http, p.http)
}

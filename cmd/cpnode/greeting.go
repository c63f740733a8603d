package main

import (
	"fmt"
	"io"
	"strings"
)

// announce says where the node is found, and returns what says that it is ready.
func (s *service) announce(out io.Writer) (ready func()) {
	if s.not.greets {
		s.introduce(out)
		return func() { s.invite(out) }
	}
	l := s.listeners
	s.logger.Info("serving", "release", release(), "node", s.config.Node.NodeID, "http", l.http.url(), "raft", s.node.RaftAddr(), "raft_advertised", s.node.RaftAdvertised(),
		"kafka", l.kafka.addr(), "data", s.config.Node.DataDir, "https", l.https.url(), "kafka_tls", l.kafkaTLS.advertised)
	return func() { s.logger.Info("ready") }
}

// url is where clients find a port of HTTP, whose name is its scheme; empty for none.
func (p *port) url() string {
	if p.advertised == "" {
		return ""
	}
	return p.name + "://" + p.advertised
}

// introduce says it to the person who started the node, in one write: a reader has all of it or nothing.
func (s *service) introduce(to io.Writer) {
	l := s.listeners
	var text strings.Builder
	fmt.Fprintf(&text, "cpnode %s: node %s\n", release(), s.config.Node.NodeID)
	if l.kafka.addr() != "" {
		fmt.Fprintf(&text, "  kafka %s\n", l.kafka.addr())
	}
	if l.kafkaTLS.advertised != "" {
		fmt.Fprintf(&text, "  kafka %s with TLS\n", l.kafkaTLS.advertised)
	}
	if l.https.url() != "" {
		fmt.Fprintf(&text, "  https %s\n", l.https.url())
	}
	raft := s.node.RaftAddr()
	if s.node.RaftAdvertised() != raft {
		raft += ", reached by the other nodes at " + s.node.RaftAdvertised()
	}
	fmt.Fprintf(&text, "  http  %s\n  raft  %s\n  data  %s\n", l.http.url(), raft, s.config.Node.DataDir)
	fmt.Fprintf(&text, "Until it is ready, %s/readyz says for what it waits. Ctrl-C stops it.\n", l.http.url())
	fmt.Fprint(to, text.String())
}

// invite says what to do next, once the node is ready.
func (s *service) invite(to io.Writer) {
	l := s.listeners
	fmt.Fprintf(to, "Ready. Try:\n")
	if l.kafka.addr() != "" {
		fmt.Fprintf(to, "  echo hello | kcat -b %s -t greetings -P; kcat -b %s -t greetings -C -e\n", l.kafka.addr(), l.kafka.addr())
	}
	fmt.Fprintf(to, "  %s topic create orders --partitions 3 --endpoints %s\n", program, l.http.url())
	fmt.Fprintf(to, "  %s/ui in a browser\n", l.http.url())
	fmt.Fprintf(to, "  curl %s/readyz; curl %[1]s/metrics; curl %[1]s/openapi.json\n", l.http.url())
}

// Command embedded runs three cpnode servers in one process, each with a Kafka listener. It commits files through the
// Go API, stops the leader, and goes on with the other two. With -serve it instead serves until it is interrupted.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"time"

	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/server"
	"github.com/cpnode/cpnode/store"
)

func main() {
	serve := flag.Bool("serve", false, "serve Kafka clients until interrupted")
	flag.Parse()
	slog.SetLogLoggerLevel(slog.LevelError)
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	if err := run(ctx, *serve, "127.0.0.1:7491", "127.0.0.1:7492", "127.0.0.1:7493"); err != nil {
		fmt.Fprintln(os.Stderr, "embedded:", err)
		os.Exit(1)
	}
}

// start runs a complete node: Raft, the background workers, the HTTP API and a Kafka listener.
func start(ctx context.Context, self raftnode.Peer, peers []raftnode.Peer, dataDir, objectDir string) (*server.Server, error) {
	config := server.DefaultConfig()
	config.Node.NodeID, config.Node.RaftAddr, config.Node.Peers = self.ID, self.Addr, peers
	config.Node.DataDir = dataDir
	config.HTTPAddr, config.KafkaAddr = "127.0.0.1:0", "127.0.0.1:0"
	config.ObjectStore = objectstore.Config{Type: objectstore.TypeDirectory, Directory: objectDir}
	config.Kafka.AutoCreateTopics = true
	return server.Start(ctx, config)
}

// run starts a node at each Raft address. In production each process starts one.
func run(ctx context.Context, serve bool, addrs ...string) (err error) {
	dir, err := os.MkdirTemp("", "cpnode-embedded-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	objectDir := filepath.Join(dir, "objects")
	if err := os.Mkdir(objectDir, 0o700); err != nil {
		return err
	}
	var peers []raftnode.Peer
	for i, addr := range addrs {
		peers = append(peers, raftnode.Peer{ID: fmt.Sprint("n", i+1), Addr: addr})
	}
	var nodes []*server.Server
	defer func() { err = errors.Join(err, closeAll(nodes)) }()
	for _, self := range peers {
		node, err := start(ctx, self, peers, filepath.Join(dir, self.ID), objectDir)
		if err != nil {
			return err
		}
		nodes = append(nodes, node)
	}
	for _, node := range nodes {
		if err := node.WaitReady(ctx); err != nil {
			return err
		}
		fmt.Printf("%s serves Kafka on %s\n", name(node), node.Addresses().Kafka.Advertised)
	}
	if serve {
		<-ctx.Done()
		return nil
	}
	return failOver(ctx, nodes)
}

// failOver commits through every node, stops the leader, and commits and reads through the others.
func failOver(ctx context.Context, nodes []*server.Server) error {
	topic := store.TopicID{0xe, 15: 1}
	_, err := nodes[0].Plane().CreateTopics(ctx, &ops.CreateTopicsRequest{Topics: []ops.CreateTopic{{TopicID: topic, TopicName: "orders", NumPartitions: 1}}})
	if err != nil {
		return err
	}
	for i, node := range nodes { // any node accepts any request
		if err := commit(ctx, node, topic, fmt.Sprintf("wal/%06d", i)); err != nil {
			return err
		}
	}
	leader := max(0, slices.IndexFunc(nodes, func(n *server.Server) bool { return name(n) == n.Node().LeaderID() }))
	fmt.Printf("closing the leader, %s\n", name(nodes[leader]))
	if err := nodes[leader].Close(); err != nil {
		return err
	}
	others := slices.Concat(nodes[:leader], nodes[leader+1:])
	if err := commit(ctx, others[0], topic, "wal/000003"); err != nil {
		return err
	}
	found, err := others[1].Plane().FindBatches(ctx, &ops.FindBatchesRequest{
		Requests:      []ops.FindBatches{{TopicID: topic, MaxPartitionFetchBytes: 1 << 20}},
		FetchMaxBytes: 1 << 20,
	})
	if err != nil {
		return err
	}
	for _, b := range found.Responses[0].Batches {
		fmt.Printf("  offsets %d to %d in %s\n", b.BaseOffset, b.LastOffset, b.ObjectKey)
	}
	return nil
}

// commit records a file of ten records, as a broker with its own data path does after uploading it.
func commit(ctx context.Context, node *server.Server, topic store.TopicID, key string) error {
	request := &ops.CommitFileRequest{
		ObjectKey: key, Format: 1, UploaderBrokerID: 1, FileSize: 100,
		Batches: []ops.CommitBatch{ops.PlainBatch(topic, 0, 10).At(0, 100).Stamped(time.Now().UnixMilli())},
	}
	for attempt := 1; ; attempt++ {
		response, err := node.Plane().CommitFile(ctx, request)
		if err == nil {
			fmt.Printf("  %s committed through %s: offset %d\n", key, name(node), response.Batches[0].AssignedBaseOffset)
			return nil
		}
		if attempt == 50 || ctx.Err() != nil {
			return err
		}
		time.Sleep(100 * time.Millisecond) // during a leader change; a repeated commit is applied once
	}
}

// closeAll closes the Kafka listeners first, while the cluster still has a quorum.
func closeAll(nodes []*server.Server) (err error) {
	for _, node := range nodes {
		node.CloseKafka()
	}
	for _, node := range nodes {
		err = errors.Join(err, node.Close())
	}
	return err
}

func name(node *server.Server) string { return node.Node().Status().NodeID }

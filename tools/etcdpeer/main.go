// Command etcdpeer is etcd and its client, for `go run ./bench --peer etcd`. It is a module of its own, so that cpnode's
// does not depend on etcd.
//
//	etcdpeer serve FLAGS...   runs etcd with its own flags
//	etcdpeer load FLAGS...    has clients call the leader, and prints how long each call took as JSON
package main

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/etcdmain"
)

func main() {
	switch {
	case len(os.Args) > 1 && os.Args[1] == "serve":
		etcdmain.Main(os.Args[1:])
	case len(os.Args) > 1 && os.Args[1] == "load":
		load(os.Args[2:])
	default:
		log.Fatal("usage: etcdpeer serve|load FLAGS...")
	}
}

var kilobyte = strings.Repeat("x", 1000)

// works make one call each. A transaction equals a commit: a new row of 64 bytes in each of 10 partitions out of 100.
var works = map[string]func() clientv3.Op{
	"get": func() clientv3.Op { return clientv3.OpGet("logs/0") },
	"put": func() clientv3.Op { return clientv3.OpPut(fmt.Sprintf("files/%x", time.Now().UnixNano()), kilobyte) },
	"txn": func() clientv3.Op {
		puts, now, first := make([]clientv3.Op, 10), time.Now().UnixNano(), rand.IntN(100)
		for i := range puts {
			puts[i] = clientv3.OpPut(fmt.Sprintf("batches/%d/%x", (first+i)%100, now), kilobyte[:64])
		}
		return clientv3.OpTxn(nil, puts, nil)
	},
}

func load(args []string) {
	flags := flag.NewFlagSet("load", flag.ExitOnError)
	endpoints := flags.String("endpoints", "", "URLs of all members")
	work := flags.String("work", "txn", "txn, put or get")
	clients := flags.Int("clients", 1, "calls at a time")
	length := flags.Duration("for", time.Second, "how long")
	check(flags.Parse(args))
	if works[*work] == nil {
		log.Fatalf("-work: %q is not txn, put or get", *work)
	}
	ctx, cancel := context.WithTimeout(context.Background(), *length+time.Minute)
	defer cancel()
	client := leader(ctx, strings.Split(*endpoints, ","))
	latencies, began := make([][]time.Duration, *clients), time.Now()
	var running sync.WaitGroup
	for i := range latencies {
		running.Go(func() {
			for at := time.Now(); at.Sub(began) < *length; at = time.Now() {
				_, err := client.Do(ctx, works[*work]())
				check(err)
				latencies[i] = append(latencies[i], time.Since(at))
			}
		})
	}
	running.Wait()
	check(json.NewEncoder(os.Stdout).Encode(map[string]any{"took": time.Since(began), "latencies": slices.Concat(latencies...)}))
}

// leader is a client of the leader alone, as cpnode's client is, with its connection open.
func leader(ctx context.Context, endpoints []string) *clientv3.Client {
	for i := 0; ; i++ {
		check(ctx.Err())
		endpoint := endpoints[i%len(endpoints)]
		client, err := clientv3.New(clientv3.Config{Endpoints: []string{endpoint}})
		check(err)
		if status, err := client.Status(ctx, endpoint); err == nil && status.Leader == status.Header.MemberId {
			_, err := client.Put(ctx, "logs/0", kilobyte[:64])
			check(err)
			return client
		}
		check(client.Close())
		time.Sleep(10 * time.Millisecond)
	}
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

// Command writer produces to the topic orders as the user shop until its input has a byte or ends. When the input ends, it reads
// the topic, and fails unless every acknowledged record is at its offset and no write has waited for more than 10 s.
//
//	writer BOOTSTRAP CA-FILE PASSWORD
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"log"
	"net"
	"os"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

const (
	topic      = "orders"
	partitions = 6
	maxWait    = 10 * time.Second
	patience   = 2 * time.Minute
	pace       = 100 * time.Millisecond
)

type position struct {
	partition int32
	offset    int64
}

// writes are the acknowledged records.
type writes struct {
	mu      sync.Mutex
	values  map[position]string
	longest time.Duration
}

func main() {
	w := &writes{values: map[position]string{}}
	w.produce()
	fmt.Println("flushed")
	_, err := io.Copy(io.Discard, os.Stdin)
	check(err)
	acknowledged := len(w.values)
	w.verify()
	if w.longest > maxWait {
		log.Fatalf("a write waited for %v", w.longest)
	}
	fmt.Printf("all %d acknowledged records are there; the longest write took %v\n", acknowledged, w.longest.Round(time.Millisecond))
}

func (w *writes) produce() {
	client := connect(kgo.RecordPartitioner(kgo.ManualPartitioner()))
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	check(client.ProduceSync(ctx, &kgo.Record{Topic: topic}).FirstErr())
	fmt.Println("writing")
	writing, stop := context.WithCancel(context.Background())
	go func() {
		defer stop()
		_, err := io.Copy(io.Discard, io.LimitReader(os.Stdin, 1))
		check(err)
	}()
	for i := 0; writing.Err() == nil; i++ {
		record := &kgo.Record{Topic: topic, Partition: int32(i % partitions), Value: []byte(strconv.Itoa(i)), Timestamp: time.Now()}
		client.Produce(context.Background(), record, w.acknowledge)
		time.Sleep(pace)
	}
	ctx, cancel = context.WithTimeout(context.Background(), patience)
	defer cancel()
	check(client.Flush(ctx))
}

func (w *writes) acknowledge(r *kgo.Record, err error) {
	check(err)
	w.mu.Lock()
	defer w.mu.Unlock()
	at := position{r.Partition, r.Offset}
	if _, taken := w.values[at]; taken {
		log.Fatalf("two records were acknowledged at %v", at)
	}
	w.values[at] = string(r.Value)
	waited := time.Since(r.Timestamp)
	if waited > max(w.longest, maxWait/2) {
		log.Printf("a write waited for %v", waited)
	}
	w.longest = max(w.longest, waited)
}

func (w *writes) verify() {
	client := connect(kgo.ConsumeTopics(topic))
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	for len(w.values) > 0 {
		if ctx.Err() != nil {
			log.Fatalf("%d acknowledged records are lost", len(w.values))
		}
		for _, r := range client.PollFetches(ctx).Records() {
			at := position{r.Partition, r.Offset}
			if w.values[at] == string(r.Value) {
				delete(w.values, at)
			}
		}
	}
}

func connect(options ...kgo.Opt) *kgo.Client {
	login := scram.Auth{User: "shop", Pass: os.Args[3]}.AsSha512Mechanism()
	// This is the Java client's time. With franz-go's own 5 s, the waits would measure the client.
	options = append(options, kgo.MetadataMinAge(100*time.Millisecond))
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(os.Args[1]), kgo.Dialer(dial), kgo.SASL(login))...)
	check(err)
	return client
}

// dial reads the CA file each time, as a client must while the CA is replaced.
func dial(ctx context.Context, network, address string) (net.Conn, error) {
	trusted, err := os.ReadFile(os.Args[2])
	if err != nil {
		return nil, err
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(trusted)
	dialer := tls.Dialer{NetDialer: &net.Dialer{Timeout: maxWait}, Config: &tls.Config{RootCAs: roots}}
	return dialer.DialContext(ctx, network, address)
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

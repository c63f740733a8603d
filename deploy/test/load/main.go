// Command load keeps a Kafka producer, a consumer group and an HTTP client at work on the hosts that its arguments name.
// Any error that a client's own retries do not hide ends it. It answers each line of its input with one:
//
//	reconnect     new clients take over, with the CA and the passwords that cpnode init wrote to prod/
//	pauses WHEN   the longest time without success of each client, since the last such line
//	verify        the clients stop, and every acknowledged write is looked for
package main

import (
	"bufio"
	"context"
	"fmt"
	"log"
	"os"
	"strings"
	"sync"
	"time"
)

const (
	patience = 30 * time.Second      // for one request with its retries
	pace     = 20 * time.Millisecond // between two requests
)

func main() {
	w := newWork()
	c := connect(os.Args[1:], nil)
	stop := w.start(c)
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		switch verb, when, _ := strings.Cut(lines.Text(), " "); verb {
		case "reconnect":
			stop()
			c.close()
			c = connect(os.Args[1:], trusting("prod/ca.pem"))
			stop = w.start(c)
			fmt.Println("the clients have started again, with TLS and users")
		case "pauses":
			fmt.Printf("longest pause %s: produce %v, consume %v, HTTP %v\n", when, w.producing.take(), w.consuming.take(), w.committing.take())
		case "verify":
			stop()
			w.verifyRecords(c)
			w.verifyFiles(c)
			fmt.Printf("ok: all %d records and %d files are at their acknowledged offsets\n", len(w.produced), len(w.committed))
		default:
			log.Fatalf("unknown command %q", verb)
		}
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		log.Panic(err)
	}
}

func patiently(request func(context.Context)) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	request(ctx)
}

// pauses measures the time between the successes of one client.
type pauses struct {
	mu      sync.Mutex
	last    time.Time
	longest time.Duration
}

func (p *pauses) success() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.last.IsZero() {
		p.longest = max(p.longest, time.Since(p.last))
	}
	p.last = time.Now()
}

// take waits for a success first, so that a pause that is under way counts.
func (p *pauses) take() (longest time.Duration) {
	for asked := time.Now(); longest == 0; time.Sleep(pace) {
		if time.Since(asked) > patience {
			log.Panic("a client stands still")
		}
		p.mu.Lock()
		if p.last.After(asked) {
			longest, p.longest = p.longest, 0
		}
		p.mu.Unlock()
	}
	return longest.Round(time.Millisecond)
}

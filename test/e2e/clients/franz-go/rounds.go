package main

import (
	"bytes"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// produceRounds is the producer of ../rounds, which describes the arguments that follow the address.
func produceRounds(args []string) {
	file, err := os.ReadFile(args[2])
	must(err)
	values := bytes.Split(bytes.TrimSpace(file), []byte("\n"))
	records, err := strconv.Atoi(args[3])
	must(err)
	period, err := time.ParseDuration(args[4] + "us")
	must(err)
	hasKeys := args[5] == "keys"
	waits := args[6] == "flush"
	instances, err := strconv.Atoi(args[7])
	must(err)

	options := []kgo.Opt{seed, kgo.ClientID(args[0]), kgo.DefaultProduceTopic(args[1])}
	for _, setting := range args[8:] {
		options = append(options, kgo.ProducerLinger(parseLinger(setting)))
	}
	producers := make([]*kgo.Client, instances)
	for i := range producers {
		producers[i], err = kgo.NewClient(options...)
		must(err)
	}
	sent := 0
	for due := time.Now(); ; due = due.Add(period) {
		time.Sleep(time.Until(due))
		began := time.Now()
		for i := range records {
			record := kgo.SliceRecord(values[sent%len(values)])
			if hasKeys {
				record.Key = strconv.AppendInt(nil, int64(sent), 10)
			}
			sent++
			producers[sent%instances].Produce(ctx, record, func(_ *kgo.Record, err error) {
				must(err)
				if !waits && i == records-1 {
					fmt.Println(time.Since(began).Microseconds())
				}
			})
		}
		if waits {
			for _, producer := range producers {
				must(producer.Flush(ctx))
			}
			fmt.Println(time.Since(began).Microseconds())
		}
	}
}

// parseLinger returns the value of a setting, which must be linger.ms.
func parseLinger(setting string) time.Duration {
	ms, isLinger := strings.CutPrefix(setting, "linger.ms=")
	if !isLinger {
		must(fmt.Errorf("unsupported setting %q: only linger.ms is supported", setting))
	}
	linger, err := time.ParseDuration(ms + "ms")
	must(err)
	return linger
}

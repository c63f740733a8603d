package main

import (
	"bytes"
	"fmt"
	"os"
	"strconv"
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

	producer, err := kgo.NewClient(seed, kgo.ClientID(args[0]), kgo.DefaultProduceTopic(args[1]))
	must(err)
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
			producer.Produce(ctx, record, func(_ *kgo.Record, err error) {
				must(err)
				if !waits && i == records-1 {
					fmt.Println(time.Since(began).Microseconds())
				}
			})
		}
		if waits {
			must(producer.Flush(ctx))
			fmt.Println(time.Since(began).Microseconds())
		}
	}
}

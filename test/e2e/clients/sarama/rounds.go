package main

import (
	"bytes"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/IBM/sarama"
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

	c := sarama.NewConfig()
	c.ClientID = args[0]
	c.Producer.Return.Successes = true
	for _, setting := range args[8:] {
		c.Producer.Flush.Frequency = parseLinger(setting)
	}
	var pending sync.WaitGroup
	producers := make([]sarama.AsyncProducer, instances)
	for i := range producers {
		producers[i], err = sarama.NewAsyncProducer(os.Args[1:2], c)
		must(err)
		go awaitResults(producers[i], &pending)
	}
	sent := 0
	for due := time.Now(); ; due = due.Add(period) {
		time.Sleep(time.Until(due))
		began := time.Now()
		pending.Add(records)
		for i := range records {
			record := &sarama.ProducerMessage{Topic: args[1], Value: sarama.ByteEncoder(values[sent%len(values)])}
			if hasKeys {
				record.Key = sarama.StringEncoder(strconv.Itoa(sent))
			}
			if !waits && i == records-1 {
				record.Metadata = began
			}
			sent++
			producers[sent%instances].Input() <- record
		}
		if waits {
			pending.Wait()
			fmt.Println(time.Since(began).Microseconds())
		}
	}
}

// awaitResults prints the latency of the records whose metadata is a time.
func awaitResults(producer sarama.AsyncProducer, pending *sync.WaitGroup) {
	for {
		select {
		case record := <-producer.Successes():
			if began, isTimed := record.Metadata.(time.Time); isTimed {
				fmt.Println(time.Since(began).Microseconds())
			}
			pending.Done()
		case err := <-producer.Errors():
			must(err)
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

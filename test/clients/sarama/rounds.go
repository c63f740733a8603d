package main

import (
	"bytes"
	"fmt"
	"os"
	"strconv"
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

	c := sarama.NewConfig()
	c.ClientID = args[0]
	c.Producer.Return.Successes = true
	producer, err := sarama.NewAsyncProducer(os.Args[1:2], c)
	must(err)
	var pending sync.WaitGroup
	go awaitResults(producer, &pending)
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
			producer.Input() <- record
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

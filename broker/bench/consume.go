package main

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// consume reads what a producer has written in the same time.
func consume(ctx context.Context, p *peer, length time.Duration, note note) error {
	const recordBytes = 1 << 10
	topic, err := p.topic(ctx, "consume", 10)
	if err != nil {
		return err
	}
	filling := written{recordBytes: recordBytes, like: largeBatches}
	if _, _, _, err := filling.write(ctx, p, topic, length); err != nil {
		return err
	}
	c, err := p.client(kgo.ConsumeTopics(topic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	if err != nil {
		return err
	}
	defer c.Close()
	c.PollRecords(ctx, 1) // finds the leaders
	records, began, used := 0, time.Now(), p.used()
	for time.Since(began) < length {
		// The end is where nothing more comes for a while, which is not counted.
		polled, end := context.WithTimeout(ctx, time.Second)
		fetches := c.PollFetches(polled)
		end()
		if fetches.NumRecords() == 0 {
			began = began.Add(time.Second)
			break
		}
		records += fetches.NumRecords()
	}
	took := time.Since(began)
	note("MB/s", float64(records*recordBytes)/mega/took.Seconds())
	if used = p.used() - used; used > 0 {
		note("MB a second of the brokers' processor time", float64(records*recordBytes)/mega/used.Seconds())
	}
	return ctx.Err()
}

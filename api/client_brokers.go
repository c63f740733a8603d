package api

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"time"
)

// brokersPatience is how long one node may take to list the brokers, which needs no leader.
const brokersPatience = 3 * time.Second

// Brokers lists the Kafka brokers as the first of the endpoints knows them that knows any. Every user may ask.
func (c *Client) Brokers(ctx context.Context) ([]BrokerStatus, error) {
	var failure error
	answered := false
	for _, endpoint := range c.config.Endpoints {
		var list brokerList
		page, err := c.openStream(ctx, endpoint, brokersPath, brokersPatience)
		if err == nil {
			err = errors.Join(json.NewDecoder(io.LimitReader(page.Body, c.config.MaxAnswerBytes)).Decode(&list), page.Body.Close())
		}
		switch {
		case ctx.Err() != nil:
			return nil, ctx.Err()
		case err == nil && len(list.Brokers) > 0:
			return list.Brokers, nil
		case err == nil:
			answered = true
		case failure == nil || !unreached(err): // which says more
			failure = err
		}
	}
	if answered {
		return nil, nil
	}
	return nil, failure
}

package api

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"time"
)

// listBrokersTimeout bounds the wait for one node's list of brokers, which it can give without a leader.
const listBrokersTimeout = 3 * time.Second

// Brokers returns the Kafka brokers, as listed by the first endpoint that knows any. It requires a login, but no permission.
func (c *Client) Brokers(ctx context.Context) ([]BrokerStatus, error) {
	var failure error
	responded := false
	for _, endpoint := range c.config.Endpoints {
		var list brokerList
		page, err := c.openStream(ctx, endpoint, brokersPath, listBrokersTimeout)
		if err == nil {
			err = errors.Join(json.NewDecoder(io.LimitReader(page.Body, c.config.MaxAnswerBytes)).Decode(&list), page.Body.Close())
		}
		switch {
		case ctx.Err() != nil:
			return nil, ctx.Err()
		case err == nil && len(list.Brokers) > 0:
			return list.Brokers, nil
		case err == nil:
			responded = true
		// The error of a node that was reached is more useful than a failure to connect.
		case failure == nil || !isConnectFailure(err):
			failure = err
		}
	}
	if responded {
		return nil, nil
	}
	return nil, failure
}

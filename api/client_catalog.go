package api

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/url"
	"time"
)

const loadTableTimeout = 30 * time.Second

// TableMetadata returns the current metadata file of an Iceberg table, from the catalog of the first node that responds. It requires
// the permission read on the table's topic.
func (c *Client) TableMetadata(ctx context.Context, table string) (json.RawMessage, error) {
	var failure error
	for _, endpoint := range c.config.Endpoints {
		var loaded struct {
			Metadata json.RawMessage `json:"metadata"`
		}
		page, err := c.openStream(ctx, endpoint, CatalogPath+"/v1/namespaces/kafka/tables/"+url.PathEscape(table), loadTableTimeout)
		if err == nil {
			err = errors.Join(json.NewDecoder(io.LimitReader(page.Body, c.config.MaxAnswerBytes)).Decode(&loaded), page.Body.Close())
			return loaded.Metadata, err
		}
		if failure == nil || !isConnectFailure(err) { // the error of a node that was reached is more useful
			failure = err
		}
	}
	return nil, failure
}

package api

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"time"

	"github.com/cpnode/cpnode/ops"
)

const loadTableTimeout = 30 * time.Second

// foreignError describes an error response that is not in the API's own form. The catalog's has a message too.
func foreignError(status int, endpoint string, body []byte) error {
	var object struct{ Error struct{ Message string } }
	if json.Unmarshal(body, &object) != nil || object.Error.Message == "" {
		return fmt.Errorf("status %d from %s", status, endpoint)
	}
	if status == http.StatusForbidden {
		return ops.Errorf(ops.Unauthorized, "status %d from %s: %s", status, endpoint, object.Error.Message)
	}
	return fmt.Errorf("status %d from %s: %s", status, endpoint, object.Error.Message)
}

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

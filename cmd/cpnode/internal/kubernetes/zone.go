package kubernetes

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/base/sleep"
)

const (
	zoneLabel = "topology.kubernetes.io/zone"
	// zonePatience bounds how long a start waits for the API server. A broker without a zone costs less than none.
	zonePatience     = 30 * time.Second
	maxNamedInReport = 5
)

// FindZone writes the zone of a machine to a file, which is empty if there is none.
func FindZone(ctx context.Context, c *Client, machine, file string, out io.Writer) error {
	ctx, cancel := context.WithTimeout(ctx, zonePatience)
	defer cancel()
	var node resource
	err := c.call(ctx, http.MethodGet, "/api/v1/nodes/"+machine, "", nil, &node)
	for err != nil && sleep.For(ctx, pollInterval) == nil {
		err = c.call(ctx, http.MethodGet, "/api/v1/nodes/"+machine, "", nil, &node)
	}
	zone := node.Metadata.Labels[zoneLabel]
	switch {
	case err != nil:
		fmt.Fprintf(out, "warning: the zone of %s is unknown: %v\n", machine, err)
		if _, err := os.Stat(file); err == nil { // from before the machine restarted
			return nil
		}
	case zone == "":
		fmt.Fprintf(out, "warning: %s has no label %s\n", machine, zoneLabel)
	default:
		fmt.Fprintf(out, "%s is in the zone %s\n", machine, zone)
	}
	return os.WriteFile(file, []byte(zone), 0o644)
}

func zoneWarning(brokers []api.BrokerStatus) string {
	var names []string
	for _, b := range brokers {
		if b.Rack == "" && !b.Fenced {
			names = append(names, b.Name)
		}
	}
	if len(names) == 0 {
		return ""
	}
	slices.Sort(names)
	if len(names) > maxNamedInReport {
		names = append(names[:maxNamedInReport], "others")
	}
	return fmt.Sprintf("no zone is known for %s, so their clients' traffic may cross zones, which clouds charge for: "+
		"give the machines the label %s, set zoneLookup=true, and restart the pods", strings.Join(names, ", "), zoneLabel)
}

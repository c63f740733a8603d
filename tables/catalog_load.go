package tables

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/ops"
)

// maxLoads limits the number of metadata files that are read concurrently.
const maxLoads = 32

// loadAction is the audit log's name for loading a table.
const loadAction = "load-table"

// find returns the table named in a request's path. A table that the caller may not describe is reported as nonexistent, but the audit log
// records the denied action.
func (c *Catalog) find(r *http.Request, caller *access.Identity, action string) (*ops.TableInfo, error) {
	name := strings.ToLower(r.PathValue("table"))
	missing := &catalogError{http.StatusNotFound, "NoSuchTableException", fmt.Sprintf("there is no table %s.%.200s", Namespace, name)}
	if ops.CheckTopicName(name) != nil {
		return nil, missing
	}
	request := &ops.DescribeTableRequest{Name: name}
	t, err := c.plane.DescribeTable(r.Context(), request)
	if err != nil { // fall back to a stale read, so that queries keep working without a leader
		t, err = c.plane.DescribeTable(r.Context(), request, api.Stale())
	}
	switch {
	case err != nil:
		return nil, err
	case t.Error != ops.None || c.authorize(caller, access.Describe, &t.TableInfo, action) != nil:
		return nil, missing
	case t.Version == 0:
		missing.message += " yet: cpnode table describe shows what the table is waiting for"
		return nil, missing
	}
	return &t.TableInfo, nil
}

// authorize checks a permission on a table's topic. A denial also names the table, because the table's name may differ from the topic's
// name.
func (c *Catalog) authorize(caller *access.Identity, operation access.Operation, t *ops.TableInfo, action string) error {
	return c.guard.AuthorizeRequest(caller, c.guard.OnTable(caller, operation, t), fmt.Sprintf("%s %q", action, t.Name))
}

func (c *Catalog) tableExists(r *http.Request, caller *access.Identity) (any, error) {
	return c.find(r, caller, "table-exists")
}

// loadedTable is the catalog's response for a table.
type loadedTable struct {
	Location string            `json:"metadata-location"`
	Metadata json.RawMessage   `json:"metadata"`
	Config   map[string]string `json:"config"`
}

// loadTable serves Iceberg's loadTable request by returning a table's current metadata to a caller who may read the table's topic, and
// records the access in the audit log.
func (c *Catalog) loadTable(r *http.Request, caller *access.Identity) (any, error) {
	t, err := c.find(r, caller, loadAction)
	if err == nil {
		err = c.authorize(caller, access.Read, t, loadAction)
	}
	if err == nil {
		err = c.loads.Acquire(r.Context(), 1)
	}
	if err != nil {
		return nil, err
	}
	defer c.loads.Release(1)
	folder := c.store.folderOf(t)
	metadata, _, err := folder.ReadMetadata(r.Context(), t.Metadata)
	if err != nil {
		return nil, explainLoad(folder, t, err)
	}
	c.guard.Record(caller, access.AuditEvent{
		Kind: access.AuditRead, Action: loadAction, Resource: fmt.Sprintf("TABLE %q, %s %q", t.Name, ops.ResourceTopic, t.TopicName),
		Details: fmt.Sprintf("table %s, version %d", t.TableID, t.Version), Outcome: access.AuditOK, Routine: true,
	})
	encode := metadata.Encode
	if r.URL.Query().Get("snapshots") == "refs" {
		encode = metadata.EncodeRefs
	}
	content, err := encode()
	return &loadedTable{t.Location + "/" + t.Metadata, content, map[string]string{}}, err
}

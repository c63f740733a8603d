// Package fakeglue imitates one database of the AWS Glue Data Catalog, for the five table operations that cpnode uses. It follows Glue's
// API reference in its error codes, its limits on fields, its paging, and its check of VersionId. It was not compared with the real Glue.
package fakeglue

import (
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

// Database is the name of the only database.
const Database = "lake"

// Table is a table as Glue's JSON protocol has it.
type Table struct {
	Name              string
	Description       string `json:",omitempty"`
	Owner             string `json:",omitempty"`
	TableType         string `json:",omitempty"`
	VersionID         string `json:"VersionId,omitempty"`
	Parameters        map[string]string
	StorageDescriptor struct {
		Location string
		Columns  []Column
	}
}

// Column is a column of a Table.
type Column struct {
	Name, Type string
	Comment    string            `json:",omitempty"`
	Parameters map[string]string `json:",omitempty"`
}

// Pointer returns the location of the Iceberg metadata file, or "" for a nil table.
func (t *Table) Pointer() string {
	if t == nil {
		return ""
	}
	return t.Parameters["metadata_location"]
}

// Glue is the fake. Its methods are safe for concurrent use.
type Glue struct {
	// OnChange, if it is set before the first request, is called for each change by a request. before or after may be nil. It must not
	// call the fake.
	OnChange func(before, after *Table)

	mu       sync.Mutex
	tables   map[string]*Table // never changed in place
	fault    Fault
	requests map[string]int
	archived int
	recent   []time.Time // of the requests of the last second
}

// New returns a fake with an empty database.
func New() *Glue { return &Glue{tables: map[string]*Table{}, requests: map[string]int{}} }

// Table returns a copy of a table, or nil.
func (g *Glue) Table(name string) *Table {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.tables[name] == nil {
		return nil
	}
	copied := *g.tables[name]
	copied.Parameters = maps.Clone(copied.Parameters)
	return &copied
}

// Names returns the names of all tables, in order.
func (g *Glue) Names() []string {
	g.mu.Lock()
	defer g.mu.Unlock()
	return slices.Sorted(maps.Keys(g.tables))
}

// Put creates or replaces a table, as another writer does.
func (g *Glue) Put(t *Table) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.store(*t)
}

// Delete deletes a table, as another writer does.
func (g *Glue) Delete(name string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	delete(g.tables, name)
}

// Requests counts the requests for some operations, or for all.
func (g *Glue) Requests(operations ...string) (count int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for operation, n := range g.requests {
		if len(operations) == 0 || slices.Contains(operations, operation) {
			count += n
		}
	}
	return count
}

// Archived counts the versions that updates have archived.
func (g *Glue) Archived() int {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.archived
}

func (g *Glue) store(t Table) *Table {
	t.Name = strings.ToLower(t.Name)
	t.Parameters = maps.Clone(t.Parameters)
	t.VersionID = "0"
	if old := g.tables[t.Name]; old != nil {
		version, _ := strconv.Atoi(old.VersionID) // the fake wrote it
		t.VersionID = strconv.Itoa(version + 1)
	}
	g.tables[t.Name] = &t
	return &t
}

// request has the members of all five operations.
type request struct {
	DatabaseName, Name string
	TableInput         Table
	VersionID          string `json:"VersionId"`
	SkipArchive        bool
	MaxResults         int
	NextToken          string
}

// failure is an error response.
type failure struct {
	Code    string `json:"__type"`
	Message string
}

var notFound = &failure{"EntityNotFoundException", "Entity Not Found"}

func (g *Glue) apply(operation string, body []byte) (any, *failure) {
	var r request
	if err := json.Unmarshal(body, &r); err != nil {
		return nil, &failure{"SerializationException", err.Error()}
	}
	if r.DatabaseName != Database {
		return nil, notFound
	}
	switch operation {
	case "GetTable":
		if t := g.tables[strings.ToLower(r.Name)]; t != nil {
			return map[string]any{"Table": t}, nil
		}
		return nil, notFound
	case "GetTables":
		return g.list(&r)
	case "CreateTable":
		return struct{}{}, g.create(&r)
	case "UpdateTable":
		return struct{}{}, g.update(&r)
	case "DeleteTable":
		return struct{}{}, g.remove(strings.ToLower(r.Name))
	}
	return nil, &failure{"UnknownOperationException", operation}
}

func (g *Glue) list(r *request) (any, *failure) {
	const maxPage = 100
	if r.MaxResults < 1 || r.MaxResults > maxPage {
		return nil, violation("maxResults")
	}
	var page struct {
		TableList []*Table
		NextToken string `json:",omitempty"`
	}
	for _, name := range slices.Sorted(maps.Keys(g.tables)) {
		if len(page.TableList) == r.MaxResults {
			page.NextToken = name
			break
		}
		if name >= r.NextToken {
			page.TableList = append(page.TableList, g.tables[name])
		}
	}
	return page, nil
}

func (g *Glue) create(r *request) *failure {
	if rejection := validate(&r.TableInput); rejection != nil {
		return rejection
	}
	if g.tables[strings.ToLower(r.TableInput.Name)] != nil {
		return &failure{"AlreadyExistsException", "Table already exists."}
	}
	g.changed(nil, g.store(r.TableInput))
	return nil
}

func (g *Glue) update(r *request) *failure {
	if rejection := validate(&r.TableInput); rejection != nil {
		return rejection
	}
	old := g.tables[strings.ToLower(r.TableInput.Name)]
	switch {
	case old == nil:
		return notFound
	case r.VersionID != "" && r.VersionID != old.VersionID:
		return &failure{"ConcurrentModificationException", "Update table failed due to concurrent modifications."}
	case !r.SkipArchive:
		g.archived++
	}
	g.changed(old, g.store(r.TableInput))
	return nil
}

func (g *Glue) remove(name string) *failure {
	old := g.tables[name]
	if old == nil {
		return notFound
	}
	delete(g.tables, name)
	g.changed(old, nil)
	return nil
}

func (g *Glue) changed(before, after *Table) {
	if g.OnChange != nil {
		g.OnChange(before, after)
	}
}

func validate(t *Table) *failure {
	const maxName, maxComment, maxType = 255, 255, 131072
	if t.Name == "" || len(t.Name) > maxName {
		return violation("table.name")
	}
	for _, c := range t.StorageDescriptor.Columns {
		isTooLong := len(c.Name) > maxName || len(c.Comment) > maxComment || len(c.Type) > maxType
		if isTooLong || c.Name == "" || strings.ContainsAny(c.Name+c.Comment+c.Type, "\r\n") {
			return violation("table.storageDescriptor.columns")
		}
	}
	return nil
}

func violation(member string) *failure {
	return &failure{"ValidationException", "Value at '" + member + "' failed to satisfy constraint"}
}

package tables

import (
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/ops"
)

func checkNamespace(name string) error {
	if name == "" || strings.EqualFold(name, Namespace) {
		return nil
	}
	return &catalogError{http.StatusNotFound, "NoSuchNamespaceException", "all tables are in the namespace " + Namespace}
}

func (*Catalog) listNamespaces(r *http.Request, _ *access.Identity) (any, error) {
	if parent := r.URL.Query().Get("parent"); parent != "" {
		return object{"namespaces": [][]string{}}, checkNamespace(parent)
	}
	return object{"namespaces": [][]string{{Namespace}}}, nil
}

func (*Catalog) loadNamespace(*http.Request, *access.Identity) (any, error) {
	return object{"namespace": []string{Namespace}, "properties": object{}}, nil
}

// listTables lists the tables that the caller may describe, sorted by name. A page token is the last name of the previous page, so any node
// can continue a listing.
func (c *Catalog) listTables(r *http.Request, caller *access.Identity) (any, error) {
	size, err := pageSize(r)
	if err != nil {
		return nil, err
	}
	listed, err := list(r.Context(), c.plane)
	if err != nil {
		return nil, err
	}
	after := r.URL.Query().Get("pageToken")
	var names []string
	for _, t := range listed.Tables {
		// A table at version 0 has no commit yet, and therefore no metadata to load.
		if t.Name > after && !isDropped(&t) && t.Version > 0 && c.guard.Allows(caller, c.guard.OnTable(caller, access.Describe, &t)) {
			names = append(names, t.Name)
		}
	}
	slices.Sort(names)
	page := object{"next-page-token": nil}
	if size > 0 && len(names) > size {
		names = names[:size]
		page["next-page-token"] = names[size-1]
	}
	identifiers := []object{}
	for _, name := range names {
		identifiers = append(identifiers, object{"namespace": []string{Namespace}, "name": name})
	}
	page["identifiers"] = identifiers
	return page, nil
}

// pageSize returns the requested page size, or 0 if the client sets no limit.
func pageSize(r *http.Request) (int, error) {
	text := r.URL.Query().Get("pageSize")
	if text == "" {
		return 0, nil
	}
	size, err := strconv.Atoi(text)
	if err != nil || size < 0 {
		return 0, ops.Errorf(ops.InvalidRequest, "pageSize: %.20q is not a number of tables; omit it to list all tables", text)
	}
	return size, nil
}

package api

import (
	"net"
	"net/http"
	"strings"

	"github.com/cpnode/cpnode/ops"
)

// CatalogPath is where a node's HTTP listeners serve Iceberg's REST catalog.
const CatalogPath = "/iceberg"

// ServeCatalog is Serve for a listener that has only the routes below CatalogPath.
func (s *Server) ServeCatalog(l net.Listener) error { return s.Serve(catalogListener{l}) }

type catalogListener struct{ net.Listener }

func (s *Server) isForCatalog(r *http.Request) bool {
	return s.config.Catalog != nil && strings.HasPrefix(r.URL.Path, CatalogPath+"/")
}

// catalogRoute passes all but the requests for a token to the catalog. Those have their credentials in the body.
func (s *Server) catalogRoute(r *http.Request) route {
	if r.Header.Get("Authorization") == "Bearer None" { // this is how PyIceberg says that it has no token
		r.Header.Del("Authorization")
	}
	catalog := s.serviceRoute(r, CatalogPath, s.config.Catalog)
	return route{catalog.methods, func(w http.ResponseWriter, r *http.Request) {
		if hasGrant(w, r) {
			s.serveGrant(w, r)
		} else {
			catalog.serve(w, r)
		}
	}}
}

// beyondCatalogRoute takes the place of all other routes on a listener of the catalog.
func (s *Server) beyondCatalogRoute(r *http.Request) route {
	return route{[]string{r.Method}, func(w http.ResponseWriter, r *http.Request) {
		s.reject(w, r, ops.Errorf(ops.UnknownOperation, "this listener serves only the Iceberg catalog, whose URI ends in %s", CatalogPath))
	}}
}

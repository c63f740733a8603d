package server

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/net/hostport"
)

func (c *Config) validateCatalog() error {
	t := &c.Tables
	trustsNetwork := c.Insecure || c.HTTPInsecure
	switch {
	case t.CatalogAddr == "" && t.CatalogTLSAddr == "":
		return nil
	case t.CatalogAddr != "" && !trustsNetwork && !hostport.Loopback(t.CatalogAddr):
		return fmt.Errorf("table.catalog.addr: %s is not a loopback address, and passwords need TLS; "+
			"use 127.0.0.1, table.catalog.tls.addr, or --http.insecure on a network you trust", t.CatalogAddr)
	case c.validateTables() == nil && c.tableStoreURL() == "":
		return errors.New("table.catalog.addr, table.catalog.tls.addr: there is no store from which engines could read tables; " +
			"set object.store.url or table.store.url")
	}
	return nil
}

// CatalogAddresses returns the addresses of the Iceberg catalog's own listeners, without and with TLS, and with the ports that were picked.
func (s *Server) CatalogAddresses() (plain, secure Address) {
	return s.listeners.catalog.address(), s.listeners.catalogTLS.address()
}

func (l *listeners) forCatalog() []*listener { return onlyOpen(&l.catalog, &l.catalogTLS) }

func (h *host) listenForCatalog() error {
	l := h.listeners
	l.catalog = listener{name: "table_catalog"}
	l.catalogTLS = listener{name: "table_catalog_tls", secure: true, tls: h.config.TLS, protocols: l.https.protocols}
	return cmp.Or(l.catalog.open(h, "table.catalog.addr", h.config.Tables.CatalogAddr, ""),
		l.catalogTLS.open(h, "table.catalog.tls.addr", h.config.Tables.CatalogTLSAddr, ""))
}

// serveCatalog needs no step of its own at Close, because the server's Shutdown covers all its listeners.
func (s *Server) serveCatalog(server *api.Server) {
	for _, l := range s.listeners.forCatalog() {
		go s.serveOrFail(server.ServeCatalog, s.listeners.wrap(l, l.tcp, s.registry))
	}
}

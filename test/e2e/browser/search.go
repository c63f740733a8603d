package main

import (
	"net/http"
	"net/http/httptest"
)

// searchScene is the cluster of search.js. The web UI of its last node uses a schema registry that fails.
type searchScene struct {
	*stage
	failingRegistry *httptest.Server
}

func newSearchScene(binary, dir string) scene {
	unavailable := func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusServiceUnavailable) }
	s := &searchScene{newStage(binary, dir), httptest.NewServer(http.HandlerFunc(unavailable))}
	last := s.cluster.Nodes[len(s.cluster.Nodes)-1]
	last.Flags = append(last.Flags, "--ui.schema.registry.url", s.failingRegistry.URL)
	return s
}

func (s *searchScene) close() {
	s.stage.close()
	s.failingRegistry.Close()
}

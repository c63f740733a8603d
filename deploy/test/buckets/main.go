// Command buckets serves buckets with S3's latency at one address until it is killed. As on S3, PUT /NAME creates a bucket. DELETE /NAME
// destroys one with all its objects.
//
//	buckets ADDRESS
package main

import (
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"strings"
	"sync"

	"github.com/cpnode/cpnode/objectstore/s3sim"
)

// service has a simulator for each bucket, because one answers to any name.
type service struct {
	mu      sync.Mutex
	buckets map[string]*s3sim.Server
}

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: buckets ADDRESS")
	}
	log.Fatal(http.ListenAndServe(os.Args[1], &service{buckets: map[string]*s3sim.Server{}}))
}

func (s *service) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	name, key, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/")
	s.mu.Lock()
	bucket := s.buckets[name]
	switch {
	case key == "" && r.Method == http.MethodPut && bucket == nil:
		defer s.mu.Unlock()
		created, err := s3sim.Start(s3sim.Config{Latency: s3sim.S3Latency()})
		if err != nil {
			log.Fatal(err)
		}
		s.buckets[name] = created
	case key == "" && r.Method == http.MethodDelete && bucket != nil:
		defer s.mu.Unlock()
		delete(s.buckets, name)
		_ = bucket.Close() // its objects are in memory
	default:
		s.mu.Unlock()
		forward(w, r, bucket)
	}
}

func forward(w http.ResponseWriter, r *http.Request, bucket *s3sim.Server) {
	if bucket == nil {
		_, _ = io.Copy(io.Discard, r.Body) // otherwise the client may see a broken connection instead of the response
		w.WriteHeader(http.StatusNotFound)
		fmt.Fprint(w, "<Error><Code>NoSuchBucket</Code><Message>The specified bucket does not exist</Message></Error>")
		return
	}
	endpoint, err := url.Parse(bucket.S3Config().Endpoint)
	if err != nil {
		log.Fatal(err)
	}
	proxy := httputil.NewSingleHostReverseProxy(endpoint)
	proxy.ErrorLog = log.New(io.Discard, "", 0) // clients cancel requests all the time
	proxy.ServeHTTP(w, r)
}

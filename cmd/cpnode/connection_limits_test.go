package main

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	dto "github.com/prometheus/client_model/go"
	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/internal/net/loopback"
	"github.com/cpnode/cpnode/ops"
	nodes "github.com/cpnode/cpnode/server/localcluster"
)

// limited is this program under a limit of open files.
func limited(t *testing.T, files int) (binary string) {
	self := childBinary(t)
	binary = filepath.Join(t.TempDir(), "limited")
	script := fmt.Sprintf("#!/bin/sh\nulimit -n %d\nexec '%s' \"$@\"\n", files, self)
	require.NoError(t, os.WriteFile(binary, []byte(script), 0o700)) //nolint:gosec // it is to be run
	return binary
}

// Clients that open more connections than a leader may have files keep neither a follower out that comes back, nor
// new clients.
func TestIdleClientsLeaveFilesForTheNode(t *testing.T) {
	if testing.Short() {
		t.Skip("-short: starts three processes, and opens more connections than they have files")
	}
	t.Parallel()
	c, err := nodes.New(limited(t, 512), t.TempDir(), "a", "b", "c")
	require.NoError(t, err)
	t.Cleanup(c.Close)
	c.Flags = []string{"--object.store.type=directory", "--object.store.directory=" + t.TempDir()}
	for _, n := range c.Nodes {
		n.KafkaAddr, err = loopback.FreeAddr()
		require.NoError(t, err)
	}
	require.NoError(t, c.Start(t.Context()))
	leader, err := c.Leader(t.Context())
	require.NoError(t, err)
	follower := c.Nodes[0]
	if follower == leader {
		follower = c.Nodes[1]
	}
	for _, port := range []struct {
		name, addr, hello string
		most              float64
	}{{"http", leader.HTTPAddr, "GET /livez HTTP/1.1\r\nHost: localhost\r\n\r\n", 64}, {"kafka", leader.KafkaAddr, "", 192}} {
		require.NoError(t, follower.Stop())
		for range 500 {
			conn, err := net.Dial("tcp", port.addr)
			require.NoError(t, err)
			t.Cleanup(func() { conn.Close() })
			_, err = io.WriteString(conn, port.hello)
			require.NoError(t, err)
		}
		require.NoError(t, follower.Start())
		require.NoError(t, follower.AwaitReady(t.Context()), port.name)
		require.NoError(t, leader.AwaitReady(t.Context()), port.name)
		exported, err := scrape(leader.URL())
		require.NoError(t, err)
		require.NotZero(t, valueOf(exported["cpnode_client_connections_full_total"], port.name))
		require.LessOrEqual(t, valueOf(exported["cpnode_client_connections"], port.name), port.most)
	}
	log, err := os.ReadFile(leader.Log)
	require.NoError(t, err)
	require.Contains(t, string(log), "raise the open file limit")
}

// valueOf is what a metric of ports says of one.
func valueOf(f *dto.MetricFamily, port string) float64 {
	for _, m := range f.GetMetric() {
		if m.GetLabel()[0].GetValue() == port {
			return m.GetCounter().GetValue() + m.GetGauge().GetValue()
		}
	}
	return -1
}

// rendezvous has so many requests wait for each other with their last byte, until the others are as far or answered.
type rendezvous struct{ apart, release sync.WaitGroup }

// body is one request's. met is called once it is answered.
func (r *rendezvous) body(all []byte) (body io.Reader, met func()) {
	last := len(all) - 1
	met = sync.OnceFunc(r.apart.Done)
	wait := readerFunc(func([]byte) (int, error) {
		met()
		r.release.Wait()
		return 0, io.EOF
	})
	return io.MultiReader(bytes.NewReader(all[:last]), wait, bytes.NewReader(all[last:])), met
}

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(b []byte) (int, error) { return f(b) }

// Large requests that come at once take no more memory than there is for them; the others are refused, and small ones
// are answered.
func TestLargeRequestsHaveABudget(t *testing.T) {
	if testing.Short() {
		t.Skip("-short: sends 150 requests of 8 MiB")
	}
	t.Parallel()
	c := newSingle(t)
	c.Nodes[0].Env["GOGC"] = "100" // make test raises it, which would let the heap grow to five times the live bytes
	require.NoError(t, c.Start(t.Context()))
	url := c.Nodes[0].URL()
	large := []byte(`{"requests": [` + strings.Repeat(" ", 8<<20-16) + `]}`)
	var together rendezvous
	together.release.Add(1)
	answers := make(chan *http.Response, 150)
	for range cap(answers) {
		body, met := together.body(large)
		together.apart.Add(1)
		go func() {
			defer met()
			r, err := http.Post(url+"/v1/get-log-info", "application/json", body)
			if err != nil {
				t.Log("refused, and cut off before it heard of it:", err)
			}
			answers <- r
		}()
	}
	together.apart.Wait()
	client, err := newClient(0, url)
	require.NoError(t, err)
	defer client.Close()
	_, err = client.ListTopics(t.Context(), &ops.ListTopicsRequest{Limit: 1})
	require.NoError(t, err, "a small request")
	together.release.Done()
	statuses := map[int]int{}
	for range cap(answers) {
		r := <-answers
		if r == nil {
			continue
		}
		statuses[r.StatusCode]++
		text, err := io.ReadAll(r.Body)
		require.NoError(t, r.Body.Close())
		if r.StatusCode == http.StatusOK {
			require.NoError(t, err)
			continue
		}
		require.Equal(t, "1", r.Header.Get("Retry-After"))
		if err == nil { // a client that is still sending may be cut off between the header and the body
			require.Contains(t, string(text), "OVERLOADED")
		}
	}
	require.NotZero(t, statuses[http.StatusOK], statuses)
	require.NotZero(t, statuses[http.StatusTooManyRequests], statuses)
	exported, err := scrape(url)
	require.NoError(t, err)
	require.Less(t, exported["go_memstats_sys_bytes"].GetMetric()[0].GetGauge().GetValue(), 768.0*(1<<20))
	require.NoError(t, nodes.Eventually(t.Context(), "all memory to be given back", func() (bool, error) {
		exported, err := scrape(url)
		return err == nil && exported["cpnode_requests_held_bytes"].GetMetric()[0].GetGauge().GetValue() == 0, err
	}))
}

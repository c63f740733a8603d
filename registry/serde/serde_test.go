package serde

import (
	"encoding/binary"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/cpnode/cpnode/registry/format"
)

const guid = "01020304-0506-0708-090a-0b0c0d0e0f10"

// fakeRegistry responds with the value of a path.
type fakeRegistry struct {
	paths    map[string]any
	requests int
}

func newFakeRegistry() *fakeRegistry {
	order := sr.SubjectSchema{ID: 7, Schema: sr.Schema{
		Type: sr.TypeProtobuf, Schema: `syntax = "proto3"; import "m.proto"; message A {} message Order { M total = 1; }`,
		References: []sr.SchemaReference{{Name: "m.proto", Subject: "a/m.proto", Version: 1}},
	}}
	loop := sr.Schema{Schema: `"int"`, References: []sr.SchemaReference{{Name: "x", Subject: "loop", Version: 1}}}
	return &fakeRegistry{paths: map[string]any{
		"/schemas/ids/7": order, "/schemas/guids/" + guid: order, "/subjects/orders-value/versions/latest": order,
		"/schemas/guids/" + guid + "/ids":  []sr.ContextID{{ID: 7}},
		"/schemas/ids/7/versions":          []sr.SubjectVersion{{Subject: "copy-value", Version: 1}, {Subject: "orders-value", Version: 3}},
		"/subjects/a%2Fm.proto/versions/1": sr.Schema{Type: sr.TypeProtobuf, Schema: `syntax = "proto3"; message M { int32 cents = 1; }`},
		"/schemas/ids/8":                   loop, "/subjects/loop/versions/1": loop,
	}}
}

func (f *fakeRegistry) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	f.requests++
	body, ok := f.paths[r.URL.EscapedPath()]
	if !ok {
		w.WriteHeader(http.StatusNotFound)
		body = sr.ResponseError{ErrorCode: 40403, Message: "not found"}
	}
	json.NewEncoder(w).Encode(body)
}

func withID(id byte) *kgo.Record { return &kgo.Record{Value: []byte{0, 0, 0, 0, id, 0}} }

func TestWireFormat(t *testing.T) {
	registry := newFakeRegistry()
	c := ForHandler(registry)
	encoder, err := c.Encoder(t.Context(), "orders-value", Latest, "Order")
	require.NoError(t, err)
	value, err := encoder.Encode([]byte(`{"total": {"cents": 5}}`))
	require.NoError(t, err)
	require.Equal(t, []byte{0, 0, 0, 0, 7, 2, 2, 0x0a, 2, 8, 5}, value)

	header := kgo.RecordHeader{Key: "__value_schema_id", Value: []byte{1, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16, 2, 2}}
	want := &Decoded{Schema{ID: 7, Type: format.Protobuf, Subject: "orders-value", Version: 3}, []byte(`{"total":{"cents":5}}`)}
	for range 2 {
		for _, r := range []*kgo.Record{{Value: value}, {Value: value[7:], Headers: []kgo.RecordHeader{header}}} {
			r.Topic = "orders"
			decoded, err := c.Decode(t.Context(), r, Value)
			require.NoError(t, err)
			assert.Equal(t, want, decoded)
		}
	}
	assert.Equal(t, 2+3+4, registry.requests, "the second round is cached")

	for _, key := range [][]byte{nil, []byte("plain"), {0, 0, 0, 7}, {0, 0, 0, 0, 0, 0, 0, 42}} {
		_, err := c.Decode(t.Context(), &kgo.Record{Key: key, Value: value, Headers: []kgo.RecordHeader{header}}, Key)
		assert.ErrorIs(t, err, ErrNoSchema)
	}
	_, err = c.Decode(t.Context(), &kgo.Record{Value: value[:5]}, Value)
	assert.EqualError(t, err, "schema 7: the record does not specify its message type")
	_, err = c.Decode(t.Context(), withID(8), Value)
	assert.ErrorContains(t, err, "cycle")
}

func TestFailureIsRetriedLater(t *testing.T) {
	registry, now := newFakeRegistry(), time.Now()
	c := ForHandler(registry)
	c.cache.now = func() time.Time { return now }
	for range 3 {
		_, err := c.Decode(t.Context(), withID(9), Value)
		require.EqualError(t, err, "schema 9: not found")
	}
	require.Equal(t, 1, registry.requests)
	registry.paths["/schemas/ids/9"], now = sr.Schema{Schema: `"int"`}, now.Add(retryAfter)
	decoded, err := c.Decode(t.Context(), withID(9), Value)
	require.NoError(t, err)
	assert.Equal(t, &Decoded{Schema{ID: 9, Type: format.Avro}, []byte("0")}, decoded)
}

func TestFalseIDsCostFewRequests(t *testing.T) {
	registry, now := newFakeRegistry(), time.Now()
	registry.paths["/schemas"] = []sr.SubjectSchema{{ID: 9}}
	registry.paths["/schemas/ids/9"] = sr.Schema{Schema: `"int"`}
	registry.paths["/schemas/ids/10"] = sr.Schema{Schema: `"int"`}
	c := ForHandler(registry)
	c.cache.now = func() time.Time { return now }
	for id := range uint32(10_000) {
		_, err := c.Decode(t.Context(), &kgo.Record{Value: binary.BigEndian.AppendUint32([]byte{0}, 1000+id)}, Value)
		require.Error(t, err)
	}
	require.Equal(t, missBurst+2, registry.requests, "the list takes a page, and a request that finds no further page")
	_, err := c.Decode(t.Context(), withID(9), Value)
	require.NoError(t, err, "it is listed")
	_, err = c.Decode(t.Context(), withID(10), Value)
	require.ErrorIs(t, err, errNotListed)
	now = now.Add(missInterval)
	_, err = c.Decode(t.Context(), withID(10), Value)
	require.NoError(t, err)
}

func TestServerWithoutRegistryIsAskedOnce(t *testing.T) {
	requests := 0
	c := ForHandler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requests++
		http.NotFound(w, r)
	}))
	for id := range byte(5) {
		_, err := c.Decode(t.Context(), withID(id+1), Value)
		require.ErrorIs(t, err, ErrNoRegistry)
	}
	assert.Equal(t, 1, requests)
}

func TestCacheIsBounded(t *testing.T) {
	c := cache{now: time.Now}
	for id := range 100 {
		c.put(schemaKey{id: id}, &entry{bytes: 1<<20 - entryBytes})
		require.NotNil(t, c.get(schemaKey{id: id}))
	}
	assert.Len(t, c.entries, 8)
	assert.Equal(t, maxCachedBytes, c.bytes)
}

func TestConfigFile(t *testing.T) {
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		user, password, _ := r.BasicAuth()
		json.NewEncoder(w).Encode([]string{user, password})
	}))
	defer server.Close()
	ca, path := filepath.Join(t.TempDir(), "ca.pem"), filepath.Join(t.TempDir(), "client.properties")
	require.NoError(t, os.WriteFile(ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), 0o600))
	text := fmt.Sprintf("schema.registry.url=%s\r\nbasic.auth.user.info=ada:a:b\r\nschema.registry.ssl.ca.location=%s\r\n", server.URL, ca)
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))

	config, err := ReadConfig(path, "")
	require.NoError(t, err)
	c, err := New(config)
	require.NoError(t, err)
	defer c.Close()
	login, err := c.Subjects(t.Context())
	require.NoError(t, err)
	assert.Equal(t, []string{"ada", "a:b"}, login)

	config, err = ReadConfig(path, server.URL+"/other")
	require.NoError(t, err)
	assert.Equal(t, Config{URLs: []string{server.URL + "/other"}}, config, "the credentials stay with the file's URL")
	_, err = New(Config{URLs: []string{strings.Replace(server.URL, "//", "//ada:secret@", 1)}})
	assert.ErrorContains(t, err, "without credentials")
}

func TestEachRequestHasTheCurrentSecret(t *testing.T) {
	var seen []string
	record := http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { seen = append(seen, r.Header.Get("Authorization")) })
	for _, c := range []Config{{Token: "old"}, {User: "u", Password: "old"}, {}} {
		c.URLs, c.Transport, c.CurrentSecret = []string{"http://localhost"}, handlerTransport{record}, func() string { return "new" }
		client, err := New(c)
		require.NoError(t, err)
		_, _ = client.Subjects(t.Context())
	}
	assert.Equal(t, []string{"Bearer new", "Basic dTpuZXc=", ""}, seen)
}

func TestAKeyOfEightBytesIsNotDecodedWithTheSchemaOfAnotherTopic(t *testing.T) {
	registry := newFakeRegistry()
	registry.paths["/schemas/ids/1"] = sr.Schema{Schema: `"long"`}
	registry.paths["/schemas/ids/1/versions"] = []sr.SubjectVersion{{Subject: "customers-key", Version: 1}}
	client := ForHandler(registry)
	long := []byte{0, 0, 0, 0, 1, 0x80, 0x80, 1}

	_, err := client.Decode(t.Context(), &kgo.Record{Topic: "balances", Key: long}, Key)
	require.ErrorIs(t, err, ErrNoSchema)
	for _, r := range []*kgo.Record{{Topic: "customers", Key: long}, {Topic: "eu.customers", Key: []byte{0, 0, 0, 0, 1, 2}}} {
		_, err = client.Decode(t.Context(), r, Key)
		require.NoError(t, err, r.Topic)
	}
}

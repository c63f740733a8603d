package server_test

import (
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/api/console"
	"github.com/cpnode/cpnode/server"
	"github.com/cpnode/cpnode/test/framework/testbed"
)

func testFieldFilter(t *testbed.Bed, s *server.Server) {
	createTopic(t, s, "fields", 1, nil)
	records := []*kgo.Record{
		{Key: []byte("ada"), Value: []byte(`{"customer": {"id": 42}, "status": "Paid", "items": [{"sku": "tea"}, {"sku": "milk"}]}`)},
		{Key: []byte(`{"id": 7}`), Value: []byte(`{"customer": {"id": 142}, "status": "unpaid", "note": "ada", "key": "x"}`)},
		{Value: []byte(`{"customer.id": 9007199254740993, "status": null}`),
			Headers: []kgo.RecordHeader{{Key: "a.b", Value: []byte("web")}}},
		{Key: []byte("adam"), Value: []byte("status: paid")},
		{Key: []byte("ada")},
		{Value: []byte(`{"price": 10.0, "name": "Zo\u00eb M\u00fcller", "firm": "AT\u0026T", "url": "a\/b"}`)},
		{Value: []byte(`{"m": [[1, 2], [3, 4]], "ids[]": 5}`)},
	}
	for _, r := range records {
		r.Topic = "fields"
	}
	require.NoError(t, kafkaClient(t, s).ProduceSync(t.Context(), records...).FirstErr())
	for _, c := range []struct {
		field, text string
		offsets     []int64
	}{
		{"customer.id", "42", []int64{0}},
		{"value.customer.id", "9007199254740993", []int64{2}},
		{"customer.id", "9007199254740992", nil},
		{"status", "paid", []int64{0}},
		{"status", "null", []int64{2}},
		{"status", "", []int64{0, 1, 2}},
		{"items", "", []int64{0}},
		{"items.sku", "milk", []int64{0}},
		{"$.items[1].sku", "milk", []int64{0}},
		{"items[*].sku", "milk", []int64{0}},
		{"items.0.sku", "milk", nil},
		{"m[0]", "3", nil},
		{"m[1][0]", "3", []int64{6}},
		{"ids[]", "5", []int64{6}},
		{"price", "10", []int64{5}},
		{"price", "1", nil},
		{"", "Müller", []int64{5}},
		{"", "at&t", []int64{5}},
		{"", "a/b", []int64{5}},
		{"key", "ada", []int64{0, 4}},
		{"key.id", "7", []int64{1}},
		{"value.key", "x", []int64{1}},
		{"value", "null", []int64{4}},
		{"header.a.b", "web", []int64{2}},
	} {
		var offsets []int64
		for _, r := range browse(t, s, console.RecordsRequest{Topic: "fields", Field: c.field, Filter: c.text}).Records {
			offsets = append(offsets, r.Offset)
		}
		require.Equal(t, c.offsets, offsets, "%s is %q", c.field, c.text)
	}
}

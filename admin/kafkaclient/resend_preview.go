package kafkaclient

import (
	"bytes"
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/cpnode/cpnode/internal/base/safetext"
	"github.com/cpnode/cpnode/internal/base/words"
)

// A preview shows the first previewBytes of each field, and the first previewHeaders headers.
const previewBytes, previewHeaders = 200, 20

// Preview returns the name and the printable content of each part of the record that is about to be sent.
func (r *Resend) Preview() [][]string {
	partition := "by key"
	if r.To.Partition >= 0 {
		partition = strconv.Itoa(int(r.To.Partition))
	}
	rows := [][]string{{"partition", partition}, {"key", previewOf(r.Record.Key)}, {"value", previewOf(r.Record.Value)}}
	for i, h := range r.Record.Headers {
		if i == previewHeaders {
			return append(rows, []string{"headers", fmt.Sprintf("%d more", len(r.Record.Headers)-i)})
		}
		rows = append(rows, []string{"header " + previewOf([]byte(h.Key)), previewOf(h.Value)})
	}
	return rows
}

// previewOf shows text as it is, and other data in hexadecimal.
func previewOf(data []byte) string {
	if data == nil {
		return "null"
	}
	head := data[:min(len(data), previewBytes)]
	text := fmt.Sprintf("0x%x", head)
	if utf8.Valid(data) && !bytes.Contains(data, []byte{0}) {
		text = safetext.Printable(strings.ToValidUTF8(string(head), ""))
	}
	if len(head) < len(data) {
		text += "… (" + words.Size(int64(len(data))) + ")"
	}
	return cmp.Or(text, "empty")
}

package protocol

import (
	"mime"
	"net/http"
	"strconv"
	"strings"

	"github.com/cpnode/cpnode/api/wire"
	"github.com/cpnode/cpnode/internal/net/compression"
	"github.com/cpnode/cpnode/ops"
)

// MediaTypes are the names of the formats in Content-Type and Accept.
var MediaTypes = [...]string{
	wire.JSON: "application/json", wire.Msgpack: "application/msgpack", wire.MsgpackRaw: "application/vnd.cpnode.raw+msgpack",
}

// FormatOf returns the format for a media type without parameters, and false if there is none.
func FormatOf(mediaType string) (wire.Format, bool) {
	for f, name := range MediaTypes {
		if mediaType == name {
			return wire.Format(f), true
		}
	}
	return 0, false
}

// curlDefaultType is the Content-Type that curl sends if the user gives none. It is treated as JSON.
const curlDefaultType = "application/x-www-form-urlencoded"

// BodyFormat returns the format of a request's body, which is JSON by default. It rejects an unsupported Content-Type,
// charset or Content-Encoding.
func BodyFormat(h http.Header) (wire.Format, *ops.Error) {
	contentType := h.Get("Content-Type")
	if contentType == "" || contentType == curlDefaultType {
		return wire.JSON, checkContentEncoding(h)
	}
	if f, ok := FormatOf(contentType); ok {
		return f, checkContentEncoding(h)
	}
	mediaType, params, err := mime.ParseMediaType(contentType)
	f, ok := FormatOf(mediaType)
	charset, given := params["charset"]
	if err != nil || !ok || (given && !strings.EqualFold(charset, "utf-8")) {
		return wire.JSON, ops.Errorf(ops.UnsupportedMediaType, "Content-Type: %q is neither %s nor %s",
			contentType, MediaTypes[wire.JSON], MediaTypes[wire.Msgpack])
	}
	return f, checkContentEncoding(h)
}

// checkContentEncoding rejects a request whose body has another encoding than zstd.
func checkContentEncoding(h http.Header) *ops.Error {
	coding := h.Get("Content-Encoding")
	if coding == "" || coding == "identity" || coding == compression.Name {
		return nil
	}
	return ops.Errorf(ops.UnsupportedMediaType, "Content-Encoding: %q is not supported; use %s or none", coding, compression.Name)
}

// AnswerFormat returns the format of the response: the supported one with the highest quality in the Accept header. If there
// is no such header, or a wildcard wins, it returns body, the format of the request.
func AnswerFormat(h http.Header, body wire.Format) (wire.Format, *ops.Error) {
	accept := h["Accept"]
	if len(accept) == 0 {
		return body, nil
	}
	if len(accept) == 1 {
		if f, ok := FormatOf(accept[0]); ok {
			return f, nil
		}
	}
	best := body
	quality := 0.0
	for part := range strings.SplitSeq(strings.Join(accept, ","), ",") {
		if f, q := parseAcceptEntry(part, body); q > quality {
			best = f
			quality = q
		}
	}
	if quality == 0 {
		return body, ops.Errorf(ops.UnsupportedMediaType, "Accept: responses are %s or %s", MediaTypes[wire.JSON], MediaTypes[wire.Msgpack])
	}
	return best, nil
}

// parseAcceptEntry returns the format and the quality of one entry of an Accept header. A wildcard selects body. The quality
// is 0 if the entry is malformed or names no supported format.
func parseAcceptEntry(part string, body wire.Format) (wire.Format, float64) {
	mediaType, params, err := mime.ParseMediaType(part)
	if err != nil {
		return body, 0
	}
	f, ok := FormatOf(mediaType)
	if mediaType == "*/*" || mediaType == "application/*" {
		f = body
		ok = true
	}
	quality := 1.0
	if q, given := params["q"]; given {
		quality, err = strconv.ParseFloat(q, 64)
	}
	if !ok || err != nil {
		return body, 0
	}
	return f, quality
}

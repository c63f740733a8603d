package protocol

import (
	"mime"
	"net/http"
	"strconv"
	"strings"

	"github.com/cpnode/cpnode/api/wire"
	"github.com/cpnode/cpnode/ops"
)

// MediaTypes are the names of the formats in Content-Type and Accept.
var MediaTypes = [...]string{
	wire.JSON: "application/json", wire.Msgpack: "application/msgpack", wire.MsgpackRaw: "application/vnd.cpnode.raw+msgpack",
}

// FormatOf is the format of that media type, which has no parameters.
func FormatOf(mediaType string) (wire.Format, bool) {
	for f, name := range MediaTypes {
		if mediaType == name {
			return wire.Format(f), true
		}
	}
	return 0, false
}

// undeclared is what curl says of a body that nobody gave a type.
const undeclared = "application/x-www-form-urlencoded"

// BodyFormat is the format of a request's body: JSON unless it says otherwise.
func BodyFormat(h http.Header) (wire.Format, *ops.Error) {
	contentType := h.Get("Content-Type")
	if contentType == "" || contentType == undeclared {
		return wire.JSON, encodingRefused(h)
	}
	if f, ok := FormatOf(contentType); ok {
		return f, encodingRefused(h)
	}
	mediaType, params, err := mime.ParseMediaType(contentType)
	f, ok := FormatOf(mediaType)
	charset, given := params["charset"]
	if err != nil || !ok || (given && !strings.EqualFold(charset, "utf-8")) {
		return wire.JSON, ops.Errorf(ops.UnsupportedMediaType, "Content-Type: %q is neither %s nor %s",
			contentType, MediaTypes[wire.JSON], MediaTypes[wire.Msgpack])
	}
	return f, encodingRefused(h)
}

func encodingRefused(h http.Header) *ops.Error {
	if coding := h.Get("Content-Encoding"); coding != "" && coding != "identity" {
		return ops.Errorf(ops.UnsupportedMediaType, "Content-Encoding: %q is not supported", coding)
	}
	return nil
}

// AnswerFormat is the format that Accept likes best, the request's own where it
// has no opinion.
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
		if f, q := accepted(part, body); q > quality {
			best = f
			quality = q
		}
	}
	if quality == 0 {
		return body, ops.Errorf(ops.UnsupportedMediaType, "Accept: responses are %s or %s", MediaTypes[wire.JSON], MediaTypes[wire.Msgpack])
	}
	return best, nil
}

// accepted is what one part of Accept stands for, and how much it is liked: 0 for
// none of the formats.
func accepted(part string, body wire.Format) (wire.Format, float64) {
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

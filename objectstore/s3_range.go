package objectstore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"

	"github.com/minio/minio-go/v7"
)

// readRange sends one request without retries: callers hedge and retry on their own schedule.
func (s *S3) readRange(ctx context.Context, key string, from int64, into []byte) error {
	if len(into) == 0 {
		return nil
	}
	end := from + int64(len(into))
	var options minio.GetObjectOptions
	if err := options.SetRange(from, end-1); err != nil {
		return err
	}
	ctx, cancel := withoutRetries(ctx)
	defer cancel(nil)
	body, _, header, err := minio.Core{Client: s.client}.GetObject(ctx, s.bucket, key, options)
	if response := minio.ToErrorResponse(err); response.StatusCode == http.StatusRequestedRangeNotSatisfiable || response.Code == minio.InvalidRange {
		return rangeError(key, from, into, ErrShort)
	}
	if err != nil {
		if transient, ok := errors.AsType[transientError](context.Cause(ctx)); ok {
			err = transient
		}
		return s3Error(key, err)
	}
	defer body.Close()
	skip, err := locateRange(header, from, end)
	if err == nil {
		err = readAt(body, skip, into)
		if errors.Is(err, ErrShort) { // only the headers can prove that the object is short
			err = io.ErrUnexpectedEOF
		}
	}
	return rangeError(key, from, into, err)
}

// locateRange returns the position of the bytes [from, end) of an object in a response. A server or proxy may
// ignore Range and send the whole object, or send a different range.
func locateRange(header http.Header, from, end int64) (skip int64, err error) {
	contentRange := header.Get("Content-Range")
	length, lengthErr := strconv.ParseInt(header.Get("Content-Length"), 10, 64)
	if contentRange == "" {
		if lengthErr == nil && length < end {
			return 0, ErrShort
		}
		return from, nil
	}
	var first, last int64
	span, total, _ := strings.Cut(contentRange, "/")
	if _, err := fmt.Sscanf(span, "bytes %d-%d", &first, &last); err != nil || first < 0 || (lengthErr == nil && length != last-first+1) {
		return 0, fmt.Errorf("invalid Content-Range %q for Content-Length %q", contentRange, header.Get("Content-Length"))
	}
	if size, err := strconv.ParseInt(total, 10, 64); err == nil && size < end {
		return 0, ErrShort
	}
	if first > from || last < end-1 {
		return 0, fmt.Errorf("the object store answered with another range: %q", contentRange)
	}
	return from - first, nil
}

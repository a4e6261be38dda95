package inference

import (
	"bytes"
	"compress/gzip"
	"compress/zlib"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
)

// MaxBody is the maximum size of a request's body in bytes, both as received and decompressed.
const MaxBody = 8 << 20

// maxHeaderBytes is the maximum size of a request's URL and headers.
const maxHeaderBytes = 64 << 10

// bodyPool holds reusable buffers for request bodies. Buffers larger than maxPooledBody are not
// reused.
var bodyPool = sync.Pool{New: func() any { return new(bytes.Buffer) }}

const maxPooledBody = 1 << 20 // enough for 4,096 rows of about 30 columns as binary tensors

// readBody reads a request's body and passes it to the callback, which must not retain it. The
// Content-Type header is ignored, because clients often omit it or send a meaningless value. This
// does not allow cross-site requests from browsers, because the server checks a request's origin
// separately.
func (s *Server) readBody(
	w http.ResponseWriter, r *http.Request, use func(body []byte) error,
) error {
	body := bodyPool.Get().(*bytes.Buffer)
	body.Reset()
	defer func() {
		if body.Cap() <= maxPooledBody {
			bodyPool.Put(body)
		}
	}()
	plain, err := decompress(http.MaxBytesReader(w, r.Body, MaxBody), r.Header["Content-Encoding"])
	if err != nil {
		return err
	}
	_, err = body.ReadFrom(io.LimitReader(plain, smallBody))
	if body.Len() == smallBody {
		defer s.bodies.acquire(expectedCost(r))()
		body.Grow(int(min(max(r.ContentLength-smallBody, 0), 1<<20)) + bytes.MinRead)
		_, err = body.ReadFrom(io.LimitReader(plain, s.bodies.maxBodyBytes()))
	}
	switch {
	case errors.As(err, new(*http.MaxBytesError)) || body.Len() > MaxBody:
		return newRequestError(failedSize,
			fmt.Errorf("body: more than %d bytes; send fewer rows or smaller images", MaxBody))
	case err != nil:
		return newRequestError(failedBody, fmt.Errorf("body: %w", err))
	}
	if err := s.bodies.checkBody(body.Bytes(), r); err != nil {
		return err
	}
	return use(body.Bytes())
}

// decompress returns a reader for the decompressed body. The reader returns at most MaxBody+1
// bytes.
func decompress(body io.Reader, encodings []string) (io.Reader, error) {
	if len(encodings) == 0 {
		return body, nil
	}
	var plain io.Reader
	var err error
	switch encoding := strings.ToLower(strings.Join(encodings, ", ")); encoding {
	case "", "identity":
		return body, nil
	case "gzip", "x-gzip":
		plain, err = gzip.NewReader(body)
	case "deflate": // in HTTP, "deflate" means the zlib format
		plain, err = zlib.NewReader(body)
	default:
		return nil, newRequestError(failedEncoding,
			fmt.Errorf("Content-Encoding %.40q is not supported; send gzip, deflate or none", encoding))
	}
	if errors.As(err, new(*http.MaxBytesError)) {
		return nil, newRequestError(failedSize, err)
	}
	if err != nil {
		return nil, newRequestError(failedBody,
			fmt.Errorf("body: the data does not match the Content-Encoding header: %w", err))
	}
	return io.LimitReader(plain, MaxBody+1), nil
}

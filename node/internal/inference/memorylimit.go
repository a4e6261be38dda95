package inference

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"choir.example/internal/data/schemas"
	"choir.example/internal/platform/memory"
	"choir.example/internal/textencoder/vectors"
	"choir.example/model"

	"golang.org/x/sync/semaphore"
)

// memoryLimiter limits the total memory that concurrent requests use for one purpose, such as
// holding their bodies. A request waits until enough memory is free. If a request needs more than
// the whole limit, it waits until no other request holds any of this memory. The zero value has no
// limit.
type memoryLimiter struct {
	bytes         int64
	maxPerRequest int64 // a request that needs more bytes than this is rejected
	free          *semaphore.Weighted
}

// newMemoryLimiters divides a memory budget equally between request bodies and batches of rows. To
// avoid deadlock, a request always reserves memory in the same order: body, batch, images.
func newMemoryLimiters(bytes int64) (bodies, batches memoryLimiter) {
	if bytes == 0 {
		return bodies, batches
	}
	half := func() memoryLimiter {
		return memoryLimiter{bytes / 2, 3 * bytes, semaphore.NewWeighted(bytes / 2)}
	}
	return half(), half()
}

// acquire waits until the given number of bytes is free, and reserves them. The wait needs no
// timeout, because other requests always release their memory eventually: they are either
// computing, or reading under a timeout of their own.
func (r memoryLimiter) acquire(bytes int64) (done func()) {
	if r.free == nil {
		return func() {}
	}
	bytes = min(bytes, r.bytes)
	// Acquire fails only if its context is cancelled, which cannot happen here.
	_ = r.free.Acquire(context.Background(), bytes)
	return func() { r.free.Release(bytes) }
}

const (
	// smallBody is the size in bytes below which a request body is read without reserving memory.
	// Small requests therefore do not have to wait while a large, slow upload holds the memory.
	smallBody = 16 << 10
	// bodyCopies estimates memory use as a multiple of the body size. It covers the buffer, which
	// grows by doubling, and the strings and numbers decoded from it.
	bodyCopies = 4
	// valueBytes is the memory used by one decoded JSON value: an interface value in a growing
	// slice, and the number that it points to.
	valueBytes = 48
)

// expectedCost estimates the memory that a request needs, before its body has been read.
func expectedCost(r *http.Request) int64 {
	size := r.ContentLength
	if size < 0 || r.Header.Get("Content-Encoding") != "" {
		size = MaxBody
	}
	return size * (bodyCopies + valueBytes/4)
}

// maxBodyBytes returns the maximum number of bytes to read from a request body. Any body that
// reaches this length is rejected as too large, so a truncated body is never processed.
func (r memoryLimiter) maxBodyBytes() int64 {
	if r.free == nil {
		return MaxBody + 1
	}
	return r.maxPerRequest / bodyCopies
}

// maxMessageBytes returns the maximum size of a gRPC request.
func (r memoryLimiter) maxMessageBytes() int { return int(min(r.maxBodyBytes(), MaxBody)) }

// checkBody returns an error if decoding a request body would need too much memory. The estimate
// depends on the body's size and on its number of JSON values. For a request that adds rows to a
// table, only the size matters, because those rows are decoded one at a time.
func (r memoryLimiter) checkBody(body []byte, req *http.Request) error {
	if r.free == nil {
		return nil
	}
	need, text := bodyCopies*int64(len(body)), body
	if n, err := strconv.Atoi(req.Header.Get(binaryHeader)); err == nil && n >= 0 && n < len(body) {
		text = body[:n]
	}
	if !strings.HasSuffix(req.URL.Path, "/rows") && !strings.HasSuffix(req.URL.Path, "/catalogue") {
		need += valueBytes * int64(bytes.Count(text, []byte(",")))
	}
	if need <= r.maxPerRequest {
		return nil
	}
	return newRequestError(failedSize, fmt.Errorf("body: the request needs more than this node's "+
		"limit of %s per request; send fewer rows or smaller images, or increase memory in the node's "+
		"configuration",
		memory.FormatSize(r.maxPerRequest)))
}

// batchCost is the memory in bytes that a model needs for a request: a fixed workspace plus an
// amount per row.
type batchCost struct{ workspace, row int64 }

func costOf(m *model.Model) batchCost {
	widest := 0
	for _, l := range m.Network.Layers() {
		values := 1
		for _, n := range l.Output {
			values *= n
		}
		widest = max(widest, values)
	}
	// Each output of the network needs about this many bytes per row, for its logit, its
	// probability and its text in the reply.
	output := int64(48)
	if m.Schema.LabelColumn().Kind == schemas.ID {
		// A recommender has one output per item, but its reply lists only the best items. Each
		// output therefore needs only the 4 bytes of its logit.
		output = 4
	}
	// Each row is in memory twice: once as parsed from the request, and once in the prediction
	// cache.
	copies := int64(2)
	if vectors.NeedsEncoder(m.Schema) {
		copies++
	}
	const reply = 512 // estimated bytes per row for the rest of the reply
	return batchCost{workspace: 16 * int64(max(widest, min(64*widest, 1<<18))),
		row: 4*int64(m.Network.Inputs()) + 8*copies*int64(m.Schema.Values()) + reply +
			output*int64(m.Network.Outputs())}
}

// reserve waits until there is enough memory for a request's rows and images, and reserves it.
func (s *Server) reserve(m *release, in inputs) (done func(), _ error) {
	batch, err := s.reserveBatch(m, in)
	if err != nil {
		return nil, err
	}
	images, err := s.images.reserve(m.model.Schema, in)
	if err != nil {
		batch()
		return nil, newRequestError(failedInputs, err)
	}
	return func() {
		images()
		batch()
	}, nil
}

func (s *Server) reserveBatch(m *release, in inputs) (done func(), _ error) {
	if s.batches.free == nil || len(in.tensors) == 0 {
		return func() {}, nil
	}
	var first schemas.Values
	if err := in.values(0, &first); err != nil {
		return nil, newRequestError(failedInputs, err)
	}
	rows := int64(first.Len())
	if isFeatureMatrix(m.model, in.tensors) {
		rows /= int64(m.model.Network.Inputs())
	}
	if limit := max(s.batches.maxPerRequest/m.cost.row, 1); rows > limit && limit < maxRows {
		return nil, newRequestError(failedSize,
			fmt.Errorf("inputs: the request has %d rows, but this node has memory for only %d per "+
				"request; send fewer rows, or increase memory in the node's configuration", rows, limit))
	}
	return s.batches.acquire(m.cost.workspace + rows*m.cost.row), nil
}

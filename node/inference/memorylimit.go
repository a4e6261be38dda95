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

// memoryLimiter is memory for one stage of the requests under way. They wait for each other if they
// do not fit together. A request that is larger than the room runs alone. The zero value has no
// limit.
type memoryLimiter struct {
	bytes         int64
	maxPerRequest int64 // of one request
	free          *semaphore.Weighted
}

// newMemoryLimiters divides memory between bodies and batches. A request takes its room for the
// body, the batch and images in this order, so none waits for another in a circle.
func newMemoryLimiters(bytes int64) (bodies, batches memoryLimiter) {
	if bytes == 0 {
		return bodies, batches
	}
	half := func() memoryLimiter {
		return memoryLimiter{bytes / 2, 3 * bytes, semaphore.NewWeighted(bytes / 2)}
	}
	return half(), half()
}

// acquire waits for memory. The others only compute, or read within a timeout, so the wait ends.
func (r memoryLimiter) acquire(bytes int64) (done func()) {
	if r.free == nil {
		return func() {}
	}
	bytes = min(bytes, r.bytes)
	_ = r.free.Acquire(context.Background(), bytes) // it fails only by its context
	return func() { r.free.Release(bytes) }
}

const (
	// smallBody is the size below which a body waits for no other, so that a slow sender of a large
	// one does not hold up single predictions.
	smallBody = 16 << 10
	// bodyCopies counts the buffer, which grows by doubling, and the texts or numbers taken from it.
	bodyCopies = 4
	// valueBytes is what a JSON value takes: an interface in a growing slice, and its number.
	valueBytes = 48
)

// expectedCost returns the memory of a request whose body is not read yet.
func expectedCost(r *http.Request) int64 {
	size := r.ContentLength
	if size < 0 || r.Header.Get("Content-Encoding") != "" {
		size = MaxBody
	}
	return size * (bodyCopies + valueBytes/4)
}

// maxBodyBytes returns how much more of a body to read: enough to see that it is too large.
func (r memoryLimiter) maxBodyBytes() int64 {
	if r.free == nil {
		return MaxBody + 1
	}
	return r.maxPerRequest / bodyCopies
}

// maxMessageBytes returns the maximum size of a request by gRPC.
func (r memoryLimiter) maxMessageBytes() int { return int(min(r.maxBodyBytes(), MaxBody)) }

// checkBody refuses a body whose values would take too much memory. Rows for a table are read one
// at a time.
func (r memoryLimiter) checkBody(body []byte, req *http.Request) error {
	if r.free == nil {
		return nil
	}
	need, text := bodyCopies*int64(len(body)), body
	if n, err := strconv.Atoi(req.Header.Get(binaryHeader)); err == nil && n >= 0 && n < len(body) {
		text = body[:n]
	}
	if !strings.HasSuffix(req.URL.Path, "/rows") {
		need += valueBytes * int64(bytes.Count(text, []byte(",")))
	}
	if need <= r.maxPerRequest {
		return nil
	}
	return newRequestError(failedSize, fmt.Errorf("body: it needs more than the %s that this node has for a "+
		"request; send fewer rows or smaller images, or raise memory in the node's configuration",
		memory.FormatSize(r.maxPerRequest)))
}

// batchCost is the memory in bytes that a model takes for a request.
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
	output := int64(48) // a logit, a probability, and its text in a growing reply
	if m.Schema.LabelColumn().Kind == schemas.ID {
		output = 4 // the reply has only the best items
	}
	copies := int64(2) // of a row: as it is read, and as it is remembered
	if vectors.NeedsEncoder(m.Schema) {
		copies++
	}
	const reply = 512 // the other outputs of a row
	return batchCost{workspace: 16 * int64(max(widest, min(64*widest, 1<<18))),
		row: 4*int64(m.Network.Inputs()) + 8*copies*int64(m.Schema.Values()) + reply +
			output*int64(m.Network.Outputs())}
}

// reserve waits for the memory of a request's rows and images.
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
			fmt.Errorf("inputs: %d rows, and this node has memory for %d at "+
				"once; send fewer, or raise memory in the node's configuration", rows, limit))
	}
	return s.batches.acquire(m.cost.workspace + rows*m.cost.row), nil
}

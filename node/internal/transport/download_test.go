package transport

import (
	"bytes"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/internal/encoding/blob"
	"choir.example/internal/testutil/tier"
	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/nodetest"
	choirv1 "choir.example/proto/choir/v1"
)

// The node fetches a blob from any coordinator that has it. It rejects downloads that are corrupt,
// too long, too short or stalled.
func TestFetchTakesTheBlobOnly(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	body := bytes.Repeat([]byte("model"), 100_000)
	id := blob.ID(body)
	endless := func(data []byte) func(*choirv1.BlobRequest, choirv1.Nodes_GetBlobServer) error {
		return func(_ *choirv1.BlobRequest, stream choirv1.Nodes_GetBlobServer) error {
			for {
				if err := stream.Send(&choirv1.BlobChunk{Data: data, Total: uint64(len(body))}); err != nil {
					return err
				}
			}
		}
	}
	for name, c := range map[string]struct {
		blob func(*choirv1.BlobRequest, choirv1.Nodes_GetBlobServer) error
		say  string
	}{
		"another blob": {fedtest.Chunks(uint64(len(body)), append([]byte("M"), body[1:]...)),
			"a different blob from the one requested"},
		"cut": {fedtest.Chunks(uint64(len(body)), body[:400_000]),
			"stream ended after 400000 of 500000 bytes"},
		"nothing":         {fedtest.Chunks(0), "stream ended after 0 of 0 bytes"},
		"no end":          {endless(body[:300_000]), "chunk of 300000 bytes at offset 300000 of 500000"},
		"empty chunks":    {endless(nil), "chunk of 0 bytes at offset 0"},
		"too large":       {fedtest.Chunks(1<<40, body), "blob of 1099511627776 bytes is too large"},
		"too large chunk": {fedtest.Chunks(5<<20, make([]byte, 5<<20)), "larger than max"},
		"stalled": {func(r *choirv1.BlobRequest, stream choirv1.Nodes_GetBlobServer) error {
			_ = fedtest.Chunks(uint64(len(body)), body[:10])(r, stream)
			<-stream.Context().Done()
			return nil
		}, "the coordinator stopped sending"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := newTestFederation(t, "test")
				p.Coordinator("c1", &fedtest.Service{OnBlob: c.blob})
				p.Coordinator("c2", &fedtest.Service{OnBlob: fedtest.Chunks(uint64(len(body)), body[:200_000],
					body[200_000:])})
				start := time.Now()
				got, err := p.client("c1", "c2").Fetch(t.Context(), &Download{ID: id[:]})
				if err != nil || !bytes.Equal(got, body) {
					t.Fatalf("%d bytes, %v", len(got), err)
				}
				if p.Log.Count(c.say) == 0 {
					t.Errorf("the log does not say %q: %s", c.say, p.Log)
				}
				if time.Since(start) > stallTimeout+time.Second {
					t.Errorf("it took %v", time.Since(start))
				}
				start = time.Now()
				_, err = p.client("c1").Fetch(t.Context(), &Download{ID: id[:]})
				nodetest.WantError(t, err, fmt.Sprintf("fetch blob %x", id))
				if took := time.Since(start); took > FetchTimeout {
					t.Errorf("it gave up after %v", took)
				}
			})
		})
	}
	_, err := newTestFederation(t, "test").client("c1").Fetch(t.Context(),
		&Download{ID: []byte("short")})
	nodetest.WantError(t, err, "id has an invalid length of 5 bytes")
}

// A corrupt partial download from one coordinator does not corrupt the download from the next.
func TestDownloadDropsAWrongBeginning(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p, body := newTestFederation(t, "test"), []byte("0123456789")
		p.Coordinator("c1", &fedtest.Service{OnBlob: fedtest.Chunks(10, []byte("xxxx"))})
		var offsets []uint64
		p.Coordinator("c2", &fedtest.Service{OnBlob: func(r *choirv1.BlobRequest,
			s choirv1.Nodes_GetBlobServer) error {
			offsets = append(offsets, r.Offset)
			return s.Send(&choirv1.BlobChunk{Data: body[r.Offset:], Total: 10, Offset: r.Offset})
		}})
		id := blob.ID(body)
		got, err := p.client("c1", "c2").Fetch(t.Context(), &Download{ID: id[:]})
		if !bytes.Equal(got, body) || !slices.Equal(offsets, []uint64{4, 0}) {
			t.Errorf("%q, %v, from offsets %v", got, err, offsets)
		}
	})
}

// A coordinator that lacks the diffs answers a resumed download with an empty blob.
func TestDownloadDropsPartialDiffsThatAreGone(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := newTestFederation(t, "test")
		p.Coordinator("c1", &fedtest.Service{OnBlob: fedtest.Chunks(10, []byte("0123"))})
		p.Coordinator("c2", &fedtest.Service{OnBlob: func(_ *choirv1.BlobRequest,
			s choirv1.Nodes_GetBlobServer) error {
			return s.Send(&choirv1.BlobChunk{})
		}})
		d := &Download{ID: make([]byte, 32), Base: bytes.Repeat([]byte{1}, 32)}
		if got, err := p.client("c1", "c2").Fetch(t.Context(), d); len(got) > 0 || err != nil {
			t.Errorf("%q, %v; want no diffs", got, err)
		}
	})
}

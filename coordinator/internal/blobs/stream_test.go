package blobs

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"sync"
	"testing"

	"choir.example/internal/encoding/blob"
	"choir.example/internal/testutil/tier"
	choirv1 "choir.example/proto/choir/v1"
)

// drafted stores a blob through a draft, in pieces that are not aligned with the leaves.
func drafted(t *testing.T, h *holder, about int, b []byte) [32]byte {
	t.Helper()
	id, _, err := h.PutQuorumFrom(t.Context(), about, func(w io.Writer) error {
		for piece := range slices.Chunk(b, 300_001) {
			_, _ = w.Write(piece)
		}
		return nil
	})
	if err != nil || id != blob.ID(b) {
		t.Fatalf("%d bytes stored as %x: %v", len(b), id, err)
	}
	return id
}

func readAll(t *testing.T, h *holder, id [32]byte) ([]byte, error) {
	r, err := h.Open(t.Context(), id)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	b := make([]byte, r.Size())
	_, err = io.ReadFull(r, b)
	return b, err
}

func TestDraftsAreOrdinaryBlobs(t *testing.T) {
	tier.Long.Require(t)
	hs := holders(t, "ada", "bob")
	all := body(1, maxBufferedBytes+77)
	for _, c := range []struct{ about, n int }{{0, 0}, {0, 1000}, {0, len(all)}, {MaxBytes, 0},
		{MaxBytes, blob.LeafBytes}, {MaxBytes, blob.LeafBytes + 1}} {
		id := drafted(t, hs[0], c.about, all[:c.n])
		for _, h := range hs {
			whole, err := h.ReadLocal(id)
			read, err2 := readAll(t, h, id)
			if !bytes.Equal(whole, all[:c.n]) || !bytes.Equal(read, whole) || err != nil || err2 != nil {
				t.Errorf("%+v at %s: %d and %d bytes, %v, %v", c, h.Self, len(whole), len(read), err, err2)
			}
		}
	}
	_, _, err := hs[0].PutQuorumFrom(t.Context(), 0, func(w io.Writer) error {
		_, _ = w.Write(all[1:])
		return io.ErrUnexpectedEOF
	})
	if !errors.Is(err, io.ErrUnexpectedEOF) || hs[0].Has(blob.ID(all[1:])) {
		t.Errorf("a blob whose writer fails: %v", err)
	}
	if left, _ := filepath.Glob(filepath.Join(hs[0].Dir, ".new-*")); len(left) > 0 {
		t.Errorf("left behind: %v", left)
	}
}

func TestReaderRepairsDamage(t *testing.T) {
	tier.Long.Require(t)
	want := body(1, 2*blob.LeafBytes+100)
	for name, damage := range map[string]func([]byte) []byte{
		"flipped bit in the last leaf": func(b []byte) []byte { b[len(b)-1] ^= 1; return b },
		"torn between leaves":          func(b []byte) []byte { return b[:2*sealedLeafBytes] },
		"torn in a seal":               func(b []byte) []byte { return b[:2*sealedLeafBytes+5] },
	} {
		hs := holders(t, "ada", "bob")
		id := drafted(t, hs[0], 0, want)
		spoil := func(h *holder) {
			h.DropCache()
			sealed, err := os.ReadFile(h.Path(id))
			if err := errors.Join(err, os.WriteFile(h.Path(id), damage(sealed), 0o600)); err != nil {
				t.Fatal(err)
			}
		}
		spoil(hs[0])
		if got, err := readAll(t, hs[0], id); err != nil || !bytes.Equal(got, want) {
			t.Errorf("%s: %d bytes, %v", name, len(got), err)
		}
		spoil(hs[0])
		spoil(hs[1])
		if _, err := readAll(t, hs[0], id); !errors.Is(err, ErrMissing) || hs[0].Has(id) {
			t.Errorf("%s, everywhere: %v", name, err)
		}
	}
}

func TestOpenPassesOverALyingPeer(t *testing.T) {
	hs := holders(t, "ada", "bob", "cyd")
	hs[1].lie = []byte("trust me")
	id, _ := hs[2].Put(body(1, 500))
	if got, err := readAll(t, hs[0], id); err != nil || !bytes.Equal(got, body(1, 500)) {
		t.Fatalf("got %q, %v", got, err)
	}
}

// Sixteen concurrent downloads use barely more memory than two: the difference is less than a tenth
// of the model's size.
func TestDownloadersShareMemory(t *testing.T) {
	tier.Long.Require(t)
	h := holders(t, "ada")[0]
	want := bytes.Repeat(body(1, 1<<16+1), cacheBytes>>16)
	id := drafted(t, h, len(want), want)
	held := func(nodes int) int64 {
		var halfway, done sync.WaitGroup
		measured := make(chan struct{})
		halfway.Add(nodes)
		for i := range nodes {
			done.Go(func() {
				at, once := len(want)-(i+2)<<20-7, sync.OnceFunc(halfway.Done)
				defer once()
				err := h.Serve(t.Context(), id, uint64(at), 16<<10, func(m *choirv1.BlobChunk) error {
					once()
					<-measured
					if !bytes.HasPrefix(want[at:], m.Data) {
						return errors.New("other bytes")
					}
					at += len(m.Data)
					return nil
				})
				if err != nil || at != len(want) {
					t.Errorf("ended at %d: %v", at, err)
				}
			})
		}
		halfway.Wait()
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		close(measured)
		done.Wait()
		return int64(m.HeapAlloc)
	}
	held(16) // fill the shared cache of leaves
	if two, sixteen := held(2), held(16); sixteen-two > int64(len(want))/10 {
		t.Errorf("2 downloads hold %d bytes, 16 hold %d", two, sixteen)
	}
	err := h.Serve(t.Context(), id, uint64(len(want)+1), 16<<10, nil)
	if !errors.Is(err, ErrOffset) {
		t.Errorf("behind the end: %v", err)
	}
}

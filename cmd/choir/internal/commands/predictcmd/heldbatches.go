package predictcmd

import (
	"encoding/gob"
	"fmt"
	"io"
	"slices"

	"choir.example/cmd/choir/internal/predictionfile"
	"choir.example/internal/data/dialects"
	"choir.example/internal/data/readers/grid"
	"choir.example/internal/data/schemas"
	"choir.example/internal/predict/scoring"
)

// maxHeldBytes is the memory that a file's rows may use before the first one is scored.
const maxHeldBytes = 8 << 20

// heldBatches keeps batches until their file has been checked. Those beyond maxHeldBytes go to an
// encrypted temporary file. The caller must call close.
type heldBatches struct {
	from     *batcher
	inMemory []batch
	bytes    int // of all batches that were ever in memory
	spool    *grid.Spool
	encoder  *gob.Encoder
	spilled  int // the number of batches in the spool
}

// spilledBatch is a batch in the temporary file.
type spilledBatch struct {
	Layout dialects.Layout
	Rows   []predictionfile.Row
	Values []schemas.Row
	IDs    scoring.Identifiers
	Routes []int // positions in shopRouter.routes
}

func (h *heldBatches) isMemoryFull() bool { return h.bytes >= maxHeldBytes }

func (h *heldBatches) add(b batch) error {
	if !h.isMemoryFull() {
		h.inMemory = append(h.inMemory, b)
		h.bytes += b.bytes + 8*len(b.values)*h.from.schema.Values()
		return nil
	}
	if h.spool == nil {
		h.spool = grid.NewSpool(grid.Room{}, 0)
		h.encoder = gob.NewEncoder(h.spool)
	}
	s := spilledBatch{Layout: b.layout, Rows: b.rows, Values: b.values, IDs: b.ids}
	for _, to := range b.routes {
		s.Routes = append(s.Routes, slices.Index(h.from.router.routes, to))
	}
	if err := h.encoder.Encode(s); err != nil {
		return fmt.Errorf("hold back the rows of %s: %w", h.from.name, err)
	}
	h.spilled++
	h.from.recycle(b)
	return nil
}

// release passes on the batches in their order, and forgets them.
func (h *heldBatches) release(each func(batch) error) error {
	defer h.close()
	for _, b := range h.inMemory {
		if err := each(b); err != nil {
			return err
		}
	}
	h.inMemory = nil
	if h.spool == nil {
		return nil
	}
	decoder := gob.NewDecoder(io.NewSectionReader(h.spool, 0, h.spool.Size()))
	for ; h.spilled > 0; h.spilled-- {
		var s spilledBatch
		if err := decoder.Decode(&s); err != nil {
			return fmt.Errorf("read back the rows of %s: %w", h.from.name, err)
		}
		b := batch{layout: s.Layout, rows: s.Rows, values: s.Values, ids: s.IDs}
		for _, at := range s.Routes {
			b.routes = append(b.routes, h.from.router.routes[at])
		}
		if err := each(b); err != nil {
			return err
		}
	}
	return nil
}

func (h *heldBatches) close() {
	if h.spool != nil {
		h.spool.Close()
		h.spool = nil
	}
}

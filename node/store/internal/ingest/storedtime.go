package ingest

import (
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/node/store/internal/engine"
)

// timeSample says how a table's times are written, so that new ones are read in the same way. A
// schema from before the key counter existed does not say so.
type timeSample struct {
	of sampledState
	// stored is a typical value of the time column, or 0. It is a count only if the table's first
	// and last blocks both hold counts.
	stored float64
	input  *schemas.Schema // see InputSchema
}

// sampledState identifies the blocks that a timeSample was read from.
type sampledState struct {
	schema      *schemas.Schema
	first, last uint64
	lastImport  string
}

func sampledStateOf(st *engine.State) sampledState {
	of := sampledState{schema: st.Schema}
	if n := len(st.Blocks); n > 0 {
		of.first, of.last = st.Blocks[0].Place, st.Blocks[n-1].Place
		of.lastImport = st.Blocks[n-1].ImportID
	}
	return of
}

// InputSchema returns the table's schema, with Counter set if the time column holds counts.
func (im *Importer) InputSchema() *schemas.Schema { return im.sampleTimes().input }

// sampleTimes reads two blocks, unless it has read them before.
func (im *Importer) sampleTimes() *timeSample {
	if s := im.timeSample.Load(); s != nil && s.of == sampledStateOf(im.table.State()) {
		return s
	}
	sn := im.table.Pin()
	defer sn.Close()
	st := sn.State()
	s := &timeSample{of: sampledStateOf(st), input: st.Schema}
	if n := len(st.Blocks); n > 0 {
		s.stored = max(medianTime(sn, st.Blocks[0]), medianTime(sn, st.Blocks[n-1]))
	}
	switch {
	case !schemas.IsCount(s.stored):
	case schemas.HasParts(st.Schema): // these are times of day
		s.stored = 0
	default:
		s.input = schemas.WithCounter(st.Schema)
	}
	im.timeSample.Store(s)
	return s
}

// medianTime returns the median of a block's positive times, or 0 if it has none.
func medianTime(sn *engine.Snapshot, b *engine.Block) float64 {
	times := slices.DeleteFunc(storedTimes(sn, b), func(x float64) bool { return x <= 0 })
	if len(times) == 0 {
		return 0
	}
	slices.Sort(times)
	return times[len(times)/2]
}

package ingest

import (
	"slices"

	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
	"choir.example/node/store/internal/engine"
)

// timeSample says how a table's times are written, so that new ones are read in the same way. A
// schema from before the key counter existed does not say so.
type timeSample struct {
	of sampledState
	// stored.Typical is a count only if the table's first and last blocks both hold counts.
	stored readers.StoredTimes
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
		low, first := typicalTimes(sn, st.Blocks[0])
		_, last := typicalTimes(sn, st.Blocks[n-1])
		s.stored.Typical = max(first, last)
		s.stored.MayBeSerial = !schemas.HasCounter(st.Schema) && schemas.IsRecentSerialDate(low) &&
			schemas.IsRecentSerialDate(s.stored.Typical)
	}
	switch {
	case !schemas.IsCount(s.stored.Typical):
	case schemas.HasParts(st.Schema): // these are times of day
		s.stored.Typical = 0
	default:
		s.input = schemas.WithCounter(st.Schema)
	}
	im.timeSample.Store(s)
	return s
}

// typicalTimes returns the first decile and the median of a block's positive times, or zeros.
func typicalTimes(sn *engine.Snapshot, b *engine.Block) (low, median float64) {
	times := slices.DeleteFunc(storedTimes(sn, b), func(x float64) bool { return x <= 0 })
	if len(times) == 0 {
		return 0, 0
	}
	slices.Sort(times)
	return times[len(times)/10], times[len(times)/2]
}

package engine

import (
	"encoding/binary"
	"math"

	"choir.example/internal/data/records"
	"choir.example/internal/encoding/canon"
)

// TimeRange summarises the times of a block's rows, as records.Seconds gives them. It lets an
// import read only the blocks of its period.
type TimeRange struct {
	// Known is false for a block from a version of choir that did not record its times.
	Known       bool
	First, Last float64 // First is greater than Last if no row has a time
	Undated     bool    // whether any row has no time
}

// Times returns the range of the block's times.
func (b *Block) Times() TimeRange { return b.times }

// zoneMargin covers a date in digits, whose instant depends on the table's time zone, and
// records.Slack.
const zoneMargin = 15 * 60 * 60

// MayOverlap reports whether a row may have a time between two results of records.Layout.Time.
func (t TimeRange) MayOverlap(first, last float64) bool {
	return !t.Known || t.First <= last+zoneMargin && t.Last >= first-zoneMargin
}

// MayBeUndated reports whether a row may lack its time.
func (t TimeRange) MayBeUndated() bool { return !t.Known || t.Undated }

func timeRangeOf(rows *Batch, sh *Shape) TimeRange {
	t := TimeRange{Known: true, First: math.Inf(1), Last: math.Inf(-1), Undated: sh.timeAt < 0}
	previous := math.NaN()
	for i := 0; sh.timeAt >= 0 && i < rows.Len(); i++ {
		switch stored := rows.Row(i)[sh.timeAt]; {
		case math.IsNaN(stored):
			t.Undated = true
		case stored != previous:
			previous = stored
			at := records.Seconds(stored)
			t.First = min(t.First, at)
			t.Last = max(t.Last, at)
		}
	}
	return t
}

func (t TimeRange) encode(w *canon.Writer) {
	w.Bool(t.Known)
	w.Bool(t.Undated)
	for _, at := range []float64{t.First, t.Last} {
		w.Fixed(binary.BigEndian.AppendUint64(nil, math.Float64bits(at)))
	}
}

func decodeTimeRange(r *canon.Reader) TimeRange {
	t := TimeRange{Known: r.Bool(), Undated: r.Bool()}
	for _, at := range []*float64{&t.First, &t.Last} {
		if b := r.Fixed(8); len(b) == 8 {
			*at = math.Float64frombits(binary.BigEndian.Uint64(b))
		}
	}
	return t
}

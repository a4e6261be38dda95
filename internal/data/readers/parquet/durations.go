package parquet

import (
	"encoding/binary"
	"fmt"
	"math"
	"time"

	"choir.example/internal/data/readers/grid"
)

// durations wraps a function that converts integers to cells. It sets each cell's Duration to the
// integer times the tick.
func durations(convert func(value) grid.Cell, tick time.Duration) func(value) grid.Cell {
	limit := int64(math.MaxInt64 / tick)
	return func(v value) grid.Cell {
		cell := convert(v)
		if v.n >= -limit && v.n <= limit {
			cell.Duration = time.Duration(v.n) * tick
		}
		return cell
	}
}

// interval formats an INTERVAL, which DuckDB writes, as PostgreSQL would. The value consists of
// months, days and milliseconds.
func interval(v value) grid.Cell {
	part := func(i int) int32 { return int32(binary.LittleEndian.Uint32(v.b[4*i:])) }
	months := ""
	if part(0) != 0 {
		months = fmt.Sprintf("%d mons ", part(0))
	}
	return text(fmt.Sprintf("%s%d days %.3f secs", months, part(1), float64(part(2))/1000))
}

// noteDurations marks the fields that the Arrow schema declares as durations. Parquet itself stores
// them as plain integers. The constants come from Schema.fbs in apache/arrow.
func (f *footer) noteDurations(fields []field) {
	const duration, durationUnit = 18, 0
	ticks := []time.Duration{time.Second, time.Millisecond, time.Microsecond, time.Nanosecond}
	for _, n := range f.Notes {
		if n.Key != arrowSchemaKey {
			continue
		}
		eachArrowType(n.Value, fields, duration, func(i int, b flatBuffer, table int64) {
			unit := int64(1) // the default
			if at := b.slot(table, durationUnit); at != nowhere {
				unit = b.number(at, 2)
			}
			if unit < int64(len(ticks)) {
				fields[i].tick = ticks[unit]
			}
		})
	}
}

package parquet

import (
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"math"
	"math/big"
	"strconv"
	"strings"
	"time"

	"choir.example/internal/data/readers/grid"
	"choir.example/internal/encoding/float16"

	"github.com/parquet-go/parquet-go/deprecated"
	"github.com/parquet-go/parquet-go/format"
)

// value is a raw value in its physical Parquet type.
type value struct {
	n int64  // an integer, a boolean, or the bits of a float
	b []byte // the value's bytes, for all other types
}

// numberKind says whether a field's values can stay numbers instead of being printed. A float32
// cannot, because it stands for its shortest text: 0.1, and not 0.10000000149.
type numberKind uint8

const (
	noNumbers numberKind = iota
	integers
	doubles
)

func numberKindOf(e *format.SchemaElement) numberKind {
	l := logical(e)
	integer, isInteger := l.(*format.IntType)
	switch t := e.Type.V; {
	case t == format.Double && l == nil:
		return doubles
	case (t == format.Int32 || t == format.Int64) && (l == nil || isInteger && integer.IsSigned):
		return integers
	}
	return noNumbers
}

func (k numberKind) valueOf(v value) float64 {
	if k == doubles {
		return math.Float64frombits(uint64(v.n))
	}
	return float64(v.n)
}

// cellsOf returns the function that converts an element's values to cells. It returns nil if the
// values are not numbers, times or strings.
func cellsOf(e *format.SchemaElement, zone *time.Location) func(value) grid.Cell {
	whole := e.Type.V == format.Int32 || e.Type.V == format.Int64
	if e.ConvertedType.Valid && e.ConvertedType.V == deprecated.Interval &&
		e.Type.V == format.FixedLenByteArray && e.TypeLength.V == 12 {
		return interval
	}
	switch l := logical(e).(type) {
	case nil, *format.StringType, *format.EnumType, *format.JsonType, *format.NullType:
		return stored(e.Type.V, zone)
	case *format.DecimalType:
		const maxDigits = 76
		if l.Scale >= 0 && l.Scale <= maxDigits && e.TypeLength.V <= 32 {
			return func(v value) grid.Cell { return decimal(v, whole, int(l.Scale)) }
		}
	case *format.Float16Type:
		if e.Type.V == format.FixedLenByteArray && e.TypeLength.V == 2 {
			return half
		}
	case *format.UUIDType:
		if e.Type.V == format.FixedLenByteArray && e.TypeLength.V == 16 {
			return uuid
		}
	default:
		if whole {
			return counts(l, e.Type.V, zone)
		}
	}
	return nil
}

// logical returns the element's logical type. For files from older writers, it derives the type
// from the deprecated converted type.
func logical(e *format.SchemaElement) format.LogicalTypeValue {
	if e.LogicalType.Value != nil || !e.ConvertedType.Valid {
		return e.LogicalType.Value
	}
	millis := format.TimeUnit{Value: &format.MilliSeconds{}}
	micros := format.TimeUnit{Value: &format.MicroSeconds{}}
	switch e.ConvertedType.V {
	case deprecated.Date:
		return &format.DateType{}
	case deprecated.TimestampMillis:
		return &format.TimestampType{IsAdjustedToUTC: true, Unit: millis}
	case deprecated.TimestampMicros:
		return &format.TimestampType{IsAdjustedToUTC: true, Unit: micros}
	case deprecated.TimeMillis:
		return &format.TimeType{Unit: millis}
	case deprecated.TimeMicros:
		return &format.TimeType{Unit: micros}
	case deprecated.Decimal:
		return &format.DecimalType{Scale: e.Scale.V}
	case deprecated.Uint8, deprecated.Uint16, deprecated.Uint32, deprecated.Uint64:
		return &format.IntType{}
	case deprecated.Bson, deprecated.Interval:
		return &format.BsonType{}
	}
	return nil
}

// counts returns a function that formats Parquet values as text cells. It handles the logical types
// that are stored as integers: integers, dates, times and timestamps. It returns nil for other
// types.
func counts(l format.LogicalTypeValue, t format.Type, zone *time.Location) func(value) grid.Cell {
	switch l := l.(type) {
	case *format.IntType:
		if l.IsSigned {
			return stored(t, zone)
		}
		mask := uint64(math.MaxUint64)
		if t == format.Int32 {
			mask = math.MaxUint32
		}
		return func(v value) grid.Cell { return text(strconv.FormatUint(uint64(v.n)&mask, 10)) }
	case *format.DateType:
		return func(v value) grid.Cell {
			return text(time.Unix(v.n*secondsADay, 0).UTC().Format(time.DateOnly))
		}
	case *format.TimeType:
		// fastparquet also stores durations in this type, so a value may exceed 24 hours.
		if l.Unit.Value != nil {
			return durations(times(l.Unit, "15:04:05.999999999", time.UTC), l.Unit.Value.Duration())
		}
	case *format.TimestampType:
		if l.IsAdjustedToUTC {
			return times(l.Unit, time.RFC3339Nano, zone)
		}
		// The timestamp is a local time, so format it without a zone. The caller applies the time
		// zone when it parses the text.
		return times(l.Unit, withoutZone, time.UTC)
	}
	return nil
}

const secondsADay = 86400

func times(unit format.TimeUnit, form string, zone *time.Location) func(value) grid.Cell {
	if unit.Value == nil {
		return nil
	}
	tick := int64(unit.Value.Duration())
	return func(v value) grid.Cell {
		return text(time.Unix(v.n/(1e9/tick), v.n%(1e9/tick)*tick).In(zone).Format(form))
	}
}

// stored returns the function that converts values of the physical Parquet type t to text cells. It
// is used when no logical type changes their meaning.
func stored(t format.Type, zone *time.Location) func(value) grid.Cell {
	switch t {
	case format.Boolean:
		return func(v value) grid.Cell { return text(strconv.FormatBool(v.n == 1)) }
	case format.Int32, format.Int64:
		return func(v value) grid.Cell { return text(strconv.FormatInt(v.n, 10)) }
	case format.Float:
		return func(v value) grid.Cell {
			return grid.Float(float64(math.Float32frombits(uint32(v.n))), 32)
		}
	case format.Double:
		return func(v value) grid.Cell { return grid.Float(math.Float64frombits(uint64(v.n)), 64) }
	case format.ByteArray:
		return func(v value) grid.Cell { return text(string(v.b)) }
	case format.FixedLenByteArray:
		return func(v value) grid.Cell { return text(hex.EncodeToString(v.b)) }
	case format.Int96: // Spark and Impala timestamps: nanoseconds within the day, then the Julian day
		return func(v value) grid.Cell {
			const julian1970 = 2440588
			day := int64(binary.LittleEndian.Uint32(v.b[8:])) - julian1970
			at := time.Unix(day*secondsADay, int64(binary.LittleEndian.Uint64(v.b)))
			// INT96 timestamps have no time zone, and some programs store local time in them.
			// Unless a zone other than UTC was selected, format the time without a zone.
			if zone == time.UTC {
				return text(at.UTC().Format(withoutZone))
			}
			return text(at.In(zone).Format(time.RFC3339Nano))
		}
	}
	return nil
}

const withoutZone = "2006-01-02T15:04:05.999999999"

func text(s string) grid.Cell { return grid.Cell{Text: s} }

func half(v value) grid.Cell {
	return grid.Float(float16.Decode(binary.LittleEndian.Uint16(v.b)), 16)
}

func uuid(v value) grid.Cell {
	return text(fmt.Sprintf("%x-%x-%x-%x-%x", v.b[:4], v.b[4:6], v.b[6:8], v.b[8:10], v.b[10:]))
}

// decimal formats a DECIMAL value that has `scale` digits after the decimal point. It trims
// trailing zeros, because databases may export the id 77 as 77.000000000.
func decimal(v value, whole bool, scale int) grid.Cell {
	x := big.NewInt(v.n)
	if len(v.b) > 64 {
		// The value is too long to format. Return a text that is not a number, so that a numeric
		// column rejects it.
		return text("a decimal of more than 64 bytes")
	}
	if !whole { // A decimal that is stored as bytes is a big-endian two's complement integer.
		x.SetBytes(v.b)
		if len(v.b) > 0 && v.b[0] >= 0x80 {
			x.Sub(x, new(big.Int).Lsh(big.NewInt(1), uint(8*len(v.b))))
		}
	}
	digits, negative := strings.CutPrefix(x.String(), "-")
	digits = strings.Repeat("0", max(0, scale+1-len(digits))) + digits
	point := len(digits) - scale
	digits = strings.TrimSuffix(digits[:point]+"."+strings.TrimRight(digits[point:], "0"), ".")
	if negative {
		digits = "-" + digits
	}
	return grid.Cell{Text: digits, Number: true}
}

package parquet

import (
	"cmp"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"strings"
	"time"

	"choir.example/internal/data/readers/grid"
	"choir.example/internal/data/timezone"
)

// Zones selects the time zone in which Parquet timestamps are formatted. The first available zone
// in this list is used:
//
//   - Zones.In;
//   - the zone in the file's pandas metadata;
//   - the zone in the file's Arrow schema, if Zones.Arrow is true;
//   - UTC.
type Zones struct {
	In    *time.Location
	Arrow bool
}

// zones returns the time zones that the writer recorded in the file's pandas and Arrow metadata, by
// field name. Parquet itself only stores UTC. Unreadable metadata is ignored, because the
// timestamps are correct without it.
func (f *footer) zones(fields []field) (pandas, arrow map[string]string) {
	pandas, arrow = map[string]string{}, map[string]string{}
	for _, n := range f.Notes {
		switch {
		case n.Key == "pandas" && len(n.Value) <= grid.MaxRow:
			pandasZones(n.Value, pandas)
		case n.Key == arrowSchemaKey:
			arrowZones(n.Value, fields, arrow)
		}
	}
	return pandas, arrow
}

// zoneName normalises Arrow's alternative names for UTC and for offsets, such as utc and +0100.
func zoneName(noted string) string {
	if upper := strings.ToUpper(noted); upper == "UTC" {
		return upper
	}
	for _, form := range []string{"-0700", "-07"} {
		if t, err := time.Parse(form, noted); err == nil {
			return t.Format("-07:00")
		}
	}
	return noted
}

func pandasZones(note string, zones map[string]string) {
	var pandas struct {
		Columns []struct {
			Name     string `json:"field_name"`
			Metadata struct{ Timezone string }
		}
	}
	_ = json.Unmarshal([]byte(note), &pandas)
	for _, c := range pandas.Columns {
		if zone := c.Metadata.Timezone; zone != "" { // shorten an offset such as UTC+08:00 to +08:00
			zones[c.Name] = zoneName(cmp.Or(strings.TrimPrefix(zone, "UTC"), zone))
		}
	}
}

// arrowZones reads the time zones of the timestamps in an Arrow schema.
func arrowZones(note string, fields []field, zones map[string]string) {
	const timestamp, timestampZone, longestZone = 10, 1, 64
	eachArrowType(note, fields, timestamp, func(i int, b flatBuffer, table int64) {
		zone := b.text(b.child(table, timestampZone))
		known := zoneName(string(zone[:min(len(zone), longestZone)]))
		if _, err := timezone.Load(known); err == nil {
			zones[fields[i].name] = known
		}
	})
}

// arrowSchemaKey is the metadata key under which pyarrow and Polars store the Arrow schema, as a
// base64-encoded Arrow IPC message.
const arrowSchemaKey = "ARROW:schema"

// eachArrowType calls `each` for every field of one kind in an Arrow schema. It passes the field's
// index, and the offset of the table that describes its type. The constants come from Message.fbs
// and Schema.fbs in apache/arrow.
func eachArrowType(
	note string, fields []field, kind int64, each func(i int, b flatBuffer, table int64),
) {
	const (
		messageHeader                   = 2
		schemaFields                    = 1
		fieldName, fieldKind, fieldType = 0, 2, 3
	)
	decoded, _ := base64.StdEncoding.DecodeString(note)
	// The message starts with its 4-byte length, which is followed by the offset of the root table.
	b, root := flatBuffer(decoded), int64(4)
	// Since Arrow 0.15, the message has a 4-byte continuation marker before its length.
	if b.number(0, 4) == 1<<32-1 {
		root = 8
	}
	list := b.child(b.follow(root), messageHeader, schemaFields)
	for i := range min(b.number(list, 4), int64(len(fields))) {
		f := b.follow(list + 4 + 4*i)
		if b.number(b.slot(f, fieldKind), 1) == kind &&
			string(b.text(b.child(f, fieldName))) == fields[i].name {
			each(int(i), b, b.child(f, fieldType))
		}
	}
}

// flatBuffer reads a FlatBuffers message by offset. Reads outside the buffer return zero or empty
// values. An absent field has a negative offset (`nowhere`), so it also reads as zero or empty.
type flatBuffer []byte

const nowhere = -1 << 40

// number reads an unsigned integer that starts at offset `at` and is `bytes` bytes long.
func (b flatBuffer) number(at, bytes int64) int64 {
	var n [8]byte
	if at >= 0 && at+bytes <= int64(len(b)) {
		copy(n[:], b[at:at+bytes])
	}
	return int64(binary.LittleEndian.Uint64(n[:]))
}

// follow dereferences the relative offset stored at the given position.
func (b flatBuffer) follow(at int64) int64 { return at + b.number(at, 4) }

// slot returns the offset of a field in a FlatBuffers table. If the field is absent, it returns a
// negative offset (`nowhere`).
func (b flatBuffer) slot(table, field int64) int64 {
	slots := table - int64(int32(b.number(table, 4)))
	offset := b.number(slots+4+2*field, 2)
	if 4+2*field >= b.number(slots, 2) || offset == 0 {
		return nowhere
	}
	return table + offset
}

// child descends through nested FlatBuffers tables, following one of the given fields at each
// level. It returns the offset of the object that the last field points to.
func (b flatBuffer) child(table int64, fields ...int64) int64 {
	for _, field := range fields {
		table = b.follow(b.slot(table, field))
	}
	return table
}

func (b flatBuffer) text(at int64) []byte {
	end := at + 4 + b.number(at, 4)
	if at < 0 || end > int64(len(b)) {
		return nil
	}
	return b[at+4 : end]
}

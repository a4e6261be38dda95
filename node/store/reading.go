package store

import (
	"cmp"
	"fmt"
	"path/filepath"

	"choir.example/internal/data/schemas"
	"choir.example/model/data"
)

// readRows reads the rows of a source. What a Parquet file or a workbook needs of the disk lies
// beside the store, because a router's temporary directory is in its memory.
func (s *Store) readRows(in *input, g *data.Growth, add rowAdder) (data.Skipped, error) {
	schema := g.Schema()
	release, served := "", false
	st := s.state.Load()
	if !in.src.batch && hasParts(schema) && (st.isEmpty() || !st.hasFile()) {
		release, served = s.tables.servedZone(schema.Name)
	}
	how, err := s.recall(in.src, served)
	if err != nil {
		return data.Skipped{}, err
	}
	how.Growth = g
	if how.Room == nil {
		how.Room = &data.Room{Dir: filepath.Dir(s.path), Reserve: s.checkSpace}
	}
	each := func(line int, row schemas.Row) error {
		if err := in.ctx.Err(); err != nil { // such files are copied before their first row
			return err
		}
		return add(line, row)
	}
	read, err := in.src.Format.Read(in, in.src.Name, schema, how, each)
	switch zone := cmp.Or(read.Zone, schema.Zone()); {
	case in.src.batch: // one sender must not change how the nightly files are read
		read.Dialect, read.Notes = nil, nil
	case served && zone != release:
		read.Notes = append([]string{otherThanServed(zone, release)}, read.Notes...)
	default:
		read.Notes = append(zoneNotes(schema, how, read), read.Notes...)
	}
	return read, err
}

// twoLines names two lines of a file, or of the parts of a folder.
func twoLines(place *func(line int) (part string, own int), lines [2]uint64) string {
	if place == nil || *place == nil {
		return fmt.Sprintf("lines %d and %d", lines[0], lines[1])
	}
	a, inA := (*place)(int(lines[0]))
	b, inB := (*place)(int(lines[1]))
	return fmt.Sprintf("%s:%d and %s:%d", a, inA, b, inB)
}

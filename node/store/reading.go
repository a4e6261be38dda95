package store

import (
	"path/filepath"

	"choir.example/model/data"
)

// readRows reads the rows of a source. What a Parquet file or a workbook needs of the disk lies
// beside the store, because a router's temporary directory is in its memory.
func (s *Store) readRows(in *input, schema *data.Schema, add rowAdder) (data.Skipped, error) {
	how := in.src.CSV
	if how.Room == nil {
		how.Room = &data.Room{Dir: filepath.Dir(s.path), Reserve: s.checkSpace}
	}
	return in.src.Format.Read(in, in.src.Name, schema, how, func(line int, row data.Row) error {
		if err := in.ctx.Err(); err != nil { // such files are copied before their first row
			return err
		}
		return add(line, row)
	})
}

package readers

import (
	"choir.example/internal/data/readers/grid"
	"choir.example/internal/data/readers/parquet"
	"choir.example/internal/data/readers/parse"
	"choir.example/internal/data/readers/xlsx"
)

// decoder opens Parquet files and Excel workbooks on behalf of a parse.Parser.
type decoder struct{}

func (decoder) Detects(head []byte) bool { return parquet.Is(head) || xlsx.Is(head) }

func (decoder) Open(file grid.File, o parse.DecodeOptions) (*parse.TypedFile, error) {
	head := make([]byte, 8)
	// This read cannot fail, because the same bytes were already read to detect the format.
	_, _ = file.ReadAt(head, 0)
	if xlsx.Is(head) {
		return openWorkbook(file, o)
	}
	return openParquet(file, o)
}

func openWorkbook(file grid.File, o parse.DecodeOptions) (*parse.TypedFile, error) {
	r, err := xlsx.Open(file, o.Sheet)
	if err != nil {
		return nil, err
	}
	f := &parse.TypedFile{Next: r.Next, Close: r.Close, Workbook: true}
	f.Sheet, f.OnlySheet = r.Sheet()
	return f, nil
}

func openParquet(file grid.File, o parse.DecodeOptions) (*parse.TypedFile, error) {
	r, err := parquet.OpenTable(file, parquet.Zones{In: o.Zone, Arrow: o.ArrowZones}, o.ColumnKey)
	if err != nil {
		return nil, err
	}
	f := &parse.TypedFile{Next: r.Next, Close: func() {}, Columns: r.Columns}
	if r.Folder {
		f.Folder = r
	}
	return f, nil
}

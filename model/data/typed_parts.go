package data

import (
	"strings"

	"choir.example/model/internal/parquet"
)

// parts tells a person where a line is. In a folder of Parquet parts, lines count on through all
// parts, so that each names one row. The zero value is for a single file.
type parts struct{ folder *parquet.Table }

func (t *table) parts() parts {
	if t.typed == nil {
		return parts{}
	}
	return parts{t.typed.parts}
}

// place returns the file that holds a line of the table, and the line in it.
func (t *table) place(line int) (name string, own int) { return t.parts().place(t.name, line) }

func (p parts) place(name string, line int) (file string, own int) {
	if p.folder == nil {
		return name, line
	}
	part, own := p.folder.Place(line)
	if part == "" {
		return name, own
	}
	return strings.TrimRight(name, `/\`) + "/" + part, own
}

func (p parts) badRow(name string, line int, faults []Fault) *BadRow {
	file, own := p.place(name, line)
	bad := newBadRow(file, own, faults...)
	if p.folder != nil {
		bad.Part, _ = p.folder.Place(line)
	}
	return bad
}

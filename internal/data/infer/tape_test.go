package infer

import (
	"strings"
	"testing"

	"choir.example/internal/data/readers"
	"choir.example/internal/testutil/tier"
)

func TestSingleFileRecordsOnlyItsFirstRows(t *testing.T) {
	tier.Long.Require(t)
	const rows, size = 2048, maxLogBytes / 1024
	d := &drafter{byName: map[string]int{}, how: readers.CSV{}, keepsValues: true}
	p := d.add("text", 1)
	for range rows {
		p.recorded.add(d.rows, strings.Repeat("x", size))
		d.finishRow()
	}
	cells := d.cells(p)
	if d.rows != rows || len(cells) >= rows*3/4 || len(cells[len(cells)-1]) != size ||
		d.loggedBytes() > maxLogBytes*3/2 {
		t.Errorf("%d of %d rows in %d bytes", len(cells), d.rows, d.loggedBytes())
	}
}

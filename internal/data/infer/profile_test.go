package infer

import (
	"bytes"
	"fmt"
	"testing"

	"choir.example/internal/data/readers"
	"choir.example/internal/testutil/tier"
)

// Drafting keeps only a bounded part of a file in memory, however long the file is.
func TestDraftIsBounded(t *testing.T) {
	tier.Long.Require(t)
	d := &drafter{name: "long.csv", byName: map[string]int{}}
	text := bytes.NewBufferString("code,customer,price,bought\n")
	for i := range 200_000 {
		fmt.Fprintf(text, "%d-%d,customer-%d-of-many,%d.25,yes\n", i, i*7, i, i%9999)
	}
	err := d.read(readers.FormatCSV, text)
	if err != nil || d.rows != 200_000 {
		t.Fatalf("%d rows: %v", d.rows, err)
	}
	for _, p := range d.columns {
		bytes := 0
		for word := range p.words {
			bytes += len(word) + wordOverhead
		}
		if bytes > maxWordBytes || len(p.sample) > sampleRows {
			t.Errorf("column %s holds %d bytes", p.name, bytes)
		}
	}
	if d.columns[1].words != nil {
		t.Error("200,000 customers are held, want none")
	}
}

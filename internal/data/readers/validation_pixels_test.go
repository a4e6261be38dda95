package readers_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
)

// pixelFile returns images of which half have a nearly black first pixel, as at an object's edge.
func pixelFile(scale float64) string {
	r := rand.New(rand.NewPCG(1, 2))
	var text strings.Builder
	text.WriteString("p0,p1,p2,p3,p4,p5,ok\n")
	for i := range 400 {
		for p := range 6 {
			x := 150 + r.IntN(100)
			if p == 0 && i >= 200 {
				x = 1 + r.IntN(6)
			}
			fmt.Fprintf(&text, "%g,", scale*float64(x))
		}
		fmt.Fprintln(&text, i%2)
	}
	return text.String()
}

func TestOnlyTheScaleOfMostPixelsIsChecked(t *testing.T) {
	s := &schemas.Schema{Name: "images", Unit: "image", Label: "ok", Image: []int{2, 3},
		Columns: []schemas.Column{{Name: "ok", Kind: schemas.Boolean}}}
	s.Complete()
	past := map[string]*validate.History{}
	for _, c := range s.Columns[:6] {
		past[c.Name] = &validate.History{}
		past[c.Name].StartImport(validate.Note{})
	}
	read := func(file string, r *validate.Review, each func(schemas.Row)) (validate.Skipped,
		error) {
		return readers.FormatCSV.Read(strings.NewReader(file), "f", s, readers.CSV{Review: r},
			func(_ int, row schemas.Row) error { each(row); return nil })
	}
	first := &validate.Review{}
	skipped, err := read(pixelFile(1), first, func(row schemas.Row) {
		for k, c := range s.Columns[:6] {
			past[c.Name].Number(row[k], 1)
		}
	})
	if err != nil || len(skipped.Warnings) > 0 || len(first.Notes) > 0 {
		t.Errorf("a dark edge: %v, warnings %q, notes %v", err, skipped.Warnings, first.Notes)
	}
	_, err = read(pixelFile(1./255), &validate.Review{Past: past},
		func(schemas.Row) {})
	if !errors.Is(err, validate.ErrRejected) {
		t.Errorf("pixels from 0 to 1 after ones from 0 to 255: %v", err)
	}
}

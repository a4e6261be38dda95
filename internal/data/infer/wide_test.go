package infer_test

import (
	"archive/zip"
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"

	"choir.example/internal/data/datatest"
	"choir.example/internal/data/infer"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/readers/parse"
	"choir.example/internal/data/schemas"
)

// None of the files has a valid row, so a draft that read past the header would fail with a
// different error.
func TestADraftRefusesTooManyColumnsFromTheHeader(t *testing.T) {
	each := func(pattern, between string) string {
		names := make([]string, schemas.MaxColumns+1)
		for i := range names {
			names[i] = fmt.Sprintf(pattern, i)
		}
		return strings.Join(names, between)
	}
	cells := each(`<c t="inlineStr"><is><t>x%d</t></is></c>`, "")
	for name, file := range map[string][]byte{
		"wide.csv":   []byte(each("x%d", ",") + "\n"),
		"wide.jsonl": []byte("{" + each(`"x%d":1`, ",") + "}\n"),
		"wide.xlsx":  datatest.Workbook(t, zip.Store, "<row>"+cells+"</row>", "", ""),
	} {
		_, err := infer.FromReader(readers.Format(""), bytes.NewReader(file), name,
			readers.CSV{SkipBad: 10})
		if !errors.Is(err, parse.ErrTooWide) || !strings.HasPrefix(err.Error(), name+":1: ") {
			t.Errorf("%s: %.200v", name, err)
		}
	}

	// The error suggests a schema that picks some columns.
	s := datatest.SchemaOf(t, `{"name":"w","unit":"row","label":"x1","grow":true,"columns":[
		{"name":"x7","kind":"numeric","max":9999},{"name":"x1","kind":"boolean"}]}`)
	rows, err := datatest.RowsOf(strings.NewReader(each("x%d", ",")+"\n"+each("%d", ",")+"\n"), s,
		readers.CSV{})
	if err != nil || fmt.Sprint(rows) != "[[7 1]]" {
		t.Errorf("got %v, %v", rows, err)
	}
}
